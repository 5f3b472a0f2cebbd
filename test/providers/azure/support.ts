/** The `azure` provider on a new fake, by itself or in an engine. */
import { randomBytes, randomUUID } from 'node:crypto'
import { onTestFinished } from 'vitest'
import { addBackend, listFindings } from '../../../src/engine/admin/index.ts'
import { createLease, getLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { hex } from '../../../src/lib/ids.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { createAzureProvider } from '../../../src/providers/azure/index.ts'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { subscription } from '../../support/azure/fake.ts'
import { dummyToken, startAzure } from '../../support/azure/server.ts'
import { sqliteDatabase } from '../../support/databases.ts'
import { drain, runSweep } from '../../support/drain.ts'
import { elapse, elapseUntil } from '../../support/elapse.ts'
import { manualEngine, root } from '../../support/engine.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'

export const sshPublicKey = sshKeyPair(randomBytes(32)).publicKey
export const group = `/subscriptions/${subscription}/resourceGroups/leasehold-leases`

export const azureWorld = async (settings = {}, options = {}) => {
  const azure = await startAzure(options)
  const { fake } = azure
  onTestFinished(azure.stop)
  fake.groups.add('leasehold-leases')
  const provider = createAzureProvider(dummyToken)
  const config = provider.parseConfig({ subscription, ...azure.settings, ...settings })
  const request = (changes = {}) => createRequest(provider, config, changes)
  return Object.assign(azure, {
    provider,
    config,
    request,
    make: async (changes = {}) => created(await provider.create(request(changes), context())),
    /** A VM that someone else made. */
    launch: (tags, name = `web-${hex(4)}`) => {
      const id = `${group}/providers/Microsoft.Compute/virtualMachines/${name}`
      const vm = { id, name, type: 'vm', location: 'eastus', tags, properties: { vmId: randomUUID(), provisioningState: 'Succeeded' } }
      fake.resources.set(id.toLowerCase(), vm)
      return vm
    },
  })
}

export const azureEngine = async (settings = {}) => {
  const world = await azureWorld({ marginSeconds: 120, ...settings })
  const database = sqliteDatabase()
  const store = await database.open()
  onTestFinished(async () => {
    await store.close()
    await database.drop()
  })
  const engine = await manualEngine(store, world.provider, { sweeps: sweepsAs({ mode: 'delete', graceMs: 1000 }) })
  await store.write(({ db }) => db.deleteFrom('cleanups').execute())
  await store.write(({ db }) => db.deleteFrom('backends').execute())
  await addBackend(engine.context, root, { name: 'az', provider: 'azure', config: { ...settings, ...world.config } })
  const view = (id) => getLease(engine.context, root, id)
  const when = async (id, holds, stepMs = 5000) => {
    await elapseUntil(engine, stepMs, `lease ${id} reaches its state`, async () => holds(await view(id)))
    return view(id)
  }
  const start = async (input = {}) => {
    const clocks = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }
    return (await createLease(engine.context, root, { createAttemptID: `cat_${hex(16)}`, sshPublicKey, ...clocks, ...input })).lease
  }
  const end = (id) => releaseLease(engine.context, root, id, {})
  const holdsOnly = (names) => world.leftovers().join() === names.toSorted().join()
  return Object.assign(world, {
    engine,
    store,
    view,
    when,
    start,
    end,
    lease: async (input = {}) => when((await start(input)).id, ({ state }) => state !== 'provisioning'),
    release: async (id) => (await end(id), when(id, ({ cleanup }) => cleanup.state === 'gone')),
    /** Lets time pass until exactly these resources exist. */
    leaves: (names = []) => elapseUntil(engine, 30_000, `only [${names.join()}] exist`, async () => holdsOnly(names)),
    async sweep(times = 1) {
      for (let round = 1; ; round++) {
        await elapse(store, 1_000_000)
        const [report] = await runSweep(engine, root)
        await drain(engine)
        if (round === times) return report
      }
    },
    findings: async () => (await listFindings(engine.context, root, { limit: 100 })).filter(({ state }) => state === 'open'),
  })
}
