/** Postpones the backstops that would destroy held or retained machines, before the request that protects them returns. */
import { counted } from '../lib/counted.ts'
import { iso } from '../lib/iso-time.ts'
import { hardEnd, retainSeconds } from '../model/clocks.ts'
import { holdAmong, type HoldFacts } from '../model/removal/blocks.ts'
import { resourceKey } from '../model/removal/identity.ts'
import type { HoldView, LeaseView } from '../model/wire/index.ts'
import type { Config, Provider } from '../providers/contract.ts'
import { attemptsOf, companionsOf, identityOf, type AttemptRow } from '../store/attempts.ts'
import { findBackend } from '../store/backends.ts'
import { instancesByIds } from '../store/instances.ts'
import { leasesByIds, type LeaseRow } from '../store/leases.ts'
import { readObstacles } from '../store/obstacles.ts'
import type { Session } from '../store/store.ts'
import { providerOf, type EngineContext } from './context.ts'
import { leaseFacts } from './facts.ts'
import { backstopSeconds, rearm } from './rearm.ts'

const atOnce = 16
const timeoutMs = 20_000

interface Machine {
  lease: LeaseRow
  attempt: AttemptRow
}

/** The margin keeps this later than the backstop of a lease with the longest TTL. */
export const holdBackstopSeconds = (provider: Provider): number => retainSeconds + backstopSeconds(provider)

const isCovered = (holds: readonly HoldFacts[], { lease, attempt }: Machine): boolean => {
  const members = [identityOf(attempt) ?? [], companionsOf(attempt)].flat()
  const resourceKeys = members.map(({ location, nativeId }) => resourceKey(lease.provider, location, nativeId))
  const target = { resourceKeys, instanceId: lease.instance_id, leaseId: lease.id, project: lease.project, scope: attempt.scope }
  return holdAmong(holds, target) !== undefined
}

export const isOnHold = async (session: Session, machine: Machine, now: number): Promise<boolean> =>
  isCovered((await readObstacles(session, now)).holds, machine)

const existsOrMayAppear = ({ lease, attempt }: Machine): boolean =>
  attempt.outcome === 'bound' || lease.state === 'provisioning' || (attempt.outcome === 'open' && attempt.called_at !== null)

const machinesOf = async ({ store }: EngineContext, leases: readonly LeaseRow[]): Promise<Machine[]> => {
  const byInstance = new Map(leases.map((lease) => [lease.instance_id, lease]))
  const newest = new Map((await store.read((session) => attemptsOf(session, [...byInstance.keys()]))).map((row) => [row.instance_id, row]))
  return [...newest.values()].flatMap((attempt) => {
    const lease = byInstance.get(attempt.instance_id)
    return lease && existsOrMayAppear({ lease, attempt }) ? [{ lease, attempt }] : []
  })
}

const postpone = async (context: EngineContext, provider: Provider, { lease, attempt }: Machine, signal: AbortSignal): Promise<boolean> => {
  // The pipelines postpone it once its create has finished.
  if (attempt.outcome !== 'bound') return provider.rearm !== undefined
  const backend = await context.store.read((session) => findBackend(session, lease.project, lease.backend))
  const identity = identityOf(attempt)
  if (!backend || !identity) return false
  const box = { provider, identity, config: JSON.parse(backend.config) as Config, instanceId: lease.instance_id, madeAt: attempt.opened_at }
  const lock = { id: lease.id, fence: lease.lock_fence, signal }
  return (await rearm(context, { ...box, lock, table: 'leases' }, holdBackstopSeconds(provider))) === 'moved'
}

/** Without `rearm`, a fleet's box keeps the backstop that it was created with, whichever lease has it. */
const destroyedAt = async ({ store }: EngineContext, provider: Provider, lease: LeaseRow): Promise<number> => {
  const [instance] = provider.rearm === undefined ? await store.read((session) => instancesByIds(session, [lease.instance_id])) : []
  return (instance?.dead_at ?? hardEnd(leaseFacts(lease))) + backstopSeconds(provider) * 1000
}

/** @returns a warning that says when the machines whose backstop did not move will be destroyed; null if all moved */
const postponeAll = async (context: EngineContext, machines: readonly Machine[]): Promise<string | null> => {
  const signal = AbortSignal.timeout(timeoutMs)
  const unmoved: { name: string; at: number; retried: boolean }[] = []
  const queue = machines.values()
  const work = async (): Promise<void> => {
    for (const machine of queue) {
      const provider = providerOf(context, machine.lease.provider)
      if (await postpone(context, provider, machine, signal)) continue
      const at = await destroyedAt(context, provider, machine.lease)
      unmoved.push({ name: machine.attempt.native_id ?? `the machine of ${machine.lease.id}`, at, retried: provider.rearm !== undefined })
    }
  }
  await Promise.all(Array.from({ length: atOnce }, work))
  const [first, ...others] = unmoved.toSorted((a, b) => a.at - b.at)
  if (first === undefined) return null
  const which = others.length === 0 ? first.name : `${first.name} and ${counted(others.length, 'other machine', 'other machines')}`
  const unless = first.retried ? ', unless a retry by the coordinator succeeds first' : ''
  return `the backstop of ${which} could not be postponed: ${first.name} and its disk will be destroyed at ${iso(first.at)}${unless}. Copy any data that you need before then`
}

/** The cloud's own limit on a direct machine, which neither a hold nor `keep` lifts. */
const limitWarning = (machines: readonly Machine[]): string | null => {
  const each = machines.flatMap(({ attempt }) => {
    const at = identityOf(attempt)?.facts['destroyedAt']
    return at === undefined ? [] : [`${attempt.native_id} and its disk will be destroyed at ${at}`]
  })
  if (each.length === 0) return null
  return `the cloud's lifetime limit cannot be lifted: ${each.join(', ')}. Copy any data that you need before then`
}

/** A guard obeys only its machine's labels, which a hold does not change. */
const guardWarning = (machines: readonly Machine[]): string | null => {
  const unkept = machines.filter(({ lease }) => lease.keep === 0)
  const each = unkept.map(({ lease, attempt }) => `${attempt.native_id ?? lease.slug} of ${lease.id} after ${iso(lease.expires_at)}`)
  if (each.length === 0) return null
  return `a hold does not stop the guard, which will destroy ${each.join(', ')}, with the disk. Keep a machine with "leasehold stop ID --retain"`
}

const destroying = ({ providers }: EngineContext): string[] =>
  [...providers.values()].filter(({ backstop }) => backstop === 'destroys').map(({ name }) => name)

/** Covers the machines of live leases. The pipelines keep postponing all other held machines. */
export const postponeForHold = async (context: EngineContext, hold: HoldView): Promise<string | null> => {
  const providers = destroying(context)
  if (providers.length === 0) return null
  const leases = await context.store.read(({ db }) =>
    db
      .selectFrom('leases')
      .selectAll()
      .where('state', 'in', ['provisioning', 'active'])
      .where('provider', 'in', providers)
      .$if(hold.targetType === 'lease', (query) => query.where('id', '=', hold.targetID as LeaseRow['id']))
      .execute(),
  )
  const holds = [{ id: hold.id, targetType: hold.targetType, targetId: hold.targetID }]
  const machines = (await machinesOf(context, leases)).filter((machine) => isCovered(holds, machine))
  if (!context.direct) return postponeAll(context, machines)
  return [guardWarning(machines), limitWarning(machines)].filter((warning) => warning !== null).join('; ') || null
}

export const postponeForRetention = async (
  context: EngineContext,
  { id, provider, releaseDeletesServer }: LeaseView,
): Promise<string | null> => {
  if (releaseDeletesServer !== false || !destroying(context).includes(provider)) return null
  const machines = await machinesOf(context, await context.store.read((session) => leasesByIds(session, [id])))
  return context.direct ? limitWarning(machines) : postponeAll(context, machines)
}
