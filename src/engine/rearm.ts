/** Moves the dead-man clock of a box: one that stays although its lease is over, and one of a fleet. No other file calls a provider's `rearm`. */
import { withDeadline } from '../lib/deadline.ts'
import { errorText } from '../lib/redact.ts'
import { retainSeconds } from '../model/clocks.ts'
import { anotherMayHave, type Stop } from '../model/stop.ts'
import type { Provider, ResourceIdentity, UpdateOutcome } from '../providers/contract.ts'
import { lockedNow, type QueueTable } from '../store/due.ts'
import { recheckBox } from '../store/fleets.ts'
import { readInstallation } from '../store/installation.ts'
import { instancesByIds } from '../store/instances.ts'
import { readObstacles, stopsAmong } from '../store/obstacles.ts'
import type { Session } from '../store/store.ts'
import type { EngineContext } from './context.ts'
import { isLockValid, type RowLock } from './pipeline.ts'

/** How long after its lease's TTL a box ends itself, so that the coordinator's removal comes first. */
export const backstopSeconds = (provider: Pick<Provider, 'backstopSeconds'>): number => provider.backstopSeconds ?? 300

export interface Backstop {
  provider: Provider
  identity: ResourceIdentity
  config: Record<string, unknown>
  instanceId: string
  /** ms, when the box's record was made. */
  madeAt: number
  /** Whose row says that it is to be moved, and under which lock. */
  lock: RowLock
  table: QueueTable
}

/**
 * - `stopped`: another database may have the box since (decisions 6). Its clock is left as that one set it.
 * - `none`: the provider has no clock to move.
 */
export type Moved = 'moved' | 'failed' | 'stopped' | 'none'

/**
 * `order` goes by the fence of the instance, which grows with each holder; null: the lock is not ours any more. It counts from the last adoption, because a
 * restore rewinds the fences, and the boxes remember the greater ones.
 */
const readStopsAndOrder = async (
  session: Session,
  { lock, table, instanceId }: Backstop,
): Promise<{ stops: Stop[]; order: number | null }> => {
  // Holds are asked for by whoever wants to remove: none of them bars a clock.
  const stops = stopsAmong(await readObstacles(session, 0))
  const base = (await readInstallation(session))?.adopted_at ?? 0
  if (table === 'instances') return { stops, order: (await lockedNow(session, table, [lock])).size === 0 ? null : base + lock.fence }
  const [instance] = await instancesByIds(session, [instanceId])
  // What stays outranks whoever has the instance just now: that one may still be setting the clock of the lease.
  return { stops, order: instance ? base + instance.lock_fence + 1 : null }
}

/** A call that nobody waited for any more has ended: it may have landed behind that of a later holder, so a fleet's box is looked at afresh. */
const afterLate = async ({ store, signals, log }: EngineContext, { instanceId, identity }: Backstop): Promise<void> => {
  try {
    await store.write((tx) => recheckBox(tx, instanceId))
    signals.wake('provision')
  } catch (error) {
    log.debug({ box: identity.nativeId, error: errorText(error) }, 'could not recheck a box after a late TTL update')
  }
}

/**
 * To 24 h from now: the coordinator's last word (leases R37). A failure is logged; the next look tries again.
 */
export const rearm = async (context: EngineContext, backstop: Backstop, lifetimeSeconds = retainSeconds): Promise<Moved> => {
  const { provider, identity, config, lock } = backstop
  const move = provider.rearm?.bind(provider)
  if (!move) return 'none'
  const { stops, order } = await context.store.read((session) => readStopsAndOrder(session, backstop))
  if (anotherMayHave({ scope: identity.scope, at: backstop.madeAt }, stops) !== null) return 'stopped'
  const isValid = (): boolean => isLockValid(lock)
  if (order === null || !isValid()) return 'failed'
  let moving: Promise<UpdateOutcome> | undefined
  let answered = false
  try {
    const outcome = await withDeadline(`re-arming ${identity.nativeId}`, provider.callDeadlineSeconds * 1000, lock.signal, (signal) => {
      const context = { signal, stands: () => !signal.aborted && isValid(), order }
      return (moving = move(identity, lifetimeSeconds, config, context).finally(() => (answered = true)))
    })
    if (outcome?.rate?.throttled === true) return 'failed'
    return 'moved'
  } catch (error) {
    if (!answered) void moving?.catch(() => {}).then(() => afterLate(context, backstop))
    context.log.warn({ box: identity.nativeId, error: errorText(error) }, 'could not extend the backstop TTL of a box')
    return 'failed'
  }
}
