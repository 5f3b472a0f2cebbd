/** The simulated provider with the traits of a real cloud added, one test at a time. */
import { afterEach } from 'vitest'
import { createLease } from '../../../src/engine/leases/index.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import type { CreateContext, CreateOutcome, CreateRequest, FoundResource, Provider } from '../../../src/providers/contract.ts'
import { identityOf } from '../../../src/providers/simulated/found.ts'
import type { Store } from '../../../src/store/store.ts'
import { ann } from '../../support/engine.ts'
import { long, openCases, requestKey, type Case } from '../cases/support.ts'

export const publicKey = (byte = 1) => sshKeyPair(Buffer.alloc(32, byte)).publicKey

export const cloudCases = (open: () => Promise<Store>) => {
  const cases = openCases()
  afterEach(() => cases.close())
  return async (config = {}, traits: Partial<Provider> = {}) => {
    const one = await cases.open(await open(), { mode: 'report', config })
    give(one, traits)
    return one
  }
}

export const give = (one: Case, traits: Partial<Provider>) =>
  void Object.defineProperties(one.provider, Object.getOwnPropertyDescriptors(traits))

/** Requests a lease and runs what is due, without moving the clock. */
export const request = async (one: Case, input = {}, actor = ann) => {
  const { lease } = await createLease(one.engine.context, actor, { ...long, createAttemptID: requestKey(), ...input })
  await one.advance(0)
  return one.leaseView(lease.id)
}

export const settled = async (one: Case, { id }: { id: string }, stepSeconds = 5) => {
  await one.advanceUntil(async () => (await one.leaseView(id)).state !== 'provisioning', 'the lease is settled', stepSeconds)
  return one.leaseView(id)
}

export const machines = (one: Case) => one.running().filter((id) => id.startsWith('i-'))

/** Changes what reads, inspections and listings report of each resource. */
export const report = (one: Case, change: (found: FoundResource) => Partial<FoundResource>) => {
  const changed = <T extends FoundResource>(found: T): T => ({ ...found, ...change(found) })
  const inspect = one.provider.inspect?.bind(one.provider)
  one.hooks.read = async (_resource, real) => {
    const read = await real()
    return read.kind === 'present' ? { ...read, found: changed(read.found) } : read
  }
  one.hooks.list = (items) => items.map((item) => (item.type === 'page' ? { ...item, resources: item.resources.map(changed) } : item))
  give(one, {
    async inspect(...given) {
      const group = await inspect?.(...given)
      return group?.kind === 'complete' ? { ...group, members: group.members.map(changed) } : (group as never)
    },
  })
}

/** Each create first allocates an address that has the attempt's tags but no token, as an Elastic IP does. Returns their ids. */
export const allocating = (one: Case, rest: (real: () => Promise<CreateOutcome>) => Promise<CreateOutcome>, records = true) => {
  const addresses: string[] = []
  const create = one.provider.create.bind(one.provider)
  give(one, {
    async create(made: CreateRequest, context: CreateContext) {
      const tags = {
        ...made.labels,
        leasehold_ref: made.ref,
        leasehold_installation: made.installation,
        leasehold_attempt: made.attemptToken,
        leasehold_mac: made.mac ?? '',
      }
      const [address] = one.cloud.launch([{ kind: 'ip', location: made.location, name: 'address', tags, token: null }]).resources
      if (!address) throw new Error('no address was allocated')
      addresses.push(address.id)
      if (records) await context.record?.(identityOf(address, `simulated:${one.cloud.account()}` as never))
      return rest(() => create(made, context))
    },
  })
  return addresses
}
