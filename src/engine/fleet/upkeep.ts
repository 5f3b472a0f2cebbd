/**
 * Maintains created fleet boxes. An idle box is checked and its backstop postponed, a newly leased one gets its lease's backstop, and a
 * returned one is wiped.
 */
import { redact } from '../../lib/redact.ts'
import { retainSeconds } from '../../model/lease/clocks.ts'
import { idleLifeMs, upkeepMs } from '../../model/fleet/index.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { attemptById, identityOf, updateAttempt, type AttemptRow } from '../../store/attempts.ts'
import { unlocked } from '../../store/due.ts'
import { updateInstance } from '../../store/instances.ts'
import { watchNow } from '../../store/watch.ts'
import type { EngineContext } from '../context.ts'
import { openRemovals } from '../remove/open.ts'
import type { RowLock } from '../pipeline/index.ts'
import { backstopOf, lifetimeMs, reload, type ProvisionWork } from '../provision/load.ts'
import { backstopSeconds, rearm } from '../backends/rearm.ts'
import { callProvider } from '../backends/call.ts'
import { recordLifespan } from '../provision/lifespan.ts'
import { reportOwnershipConflict, resolveOwnershipConflict } from './ownership.ts'
import { checkPoolBox } from './verify.ts'
import { reschedule } from '../provision/reschedule.ts'
import { wakeFleet } from './wake.ts'
import { wipeBox } from './wipe.ts'
import { expiryTime } from '../../store/expiry-time.ts'

const retryMs = 30_000
const grantRetryMs = 3000

const died = async (context: EngineContext, lock: RowLock, work: ProvisionWork, why: string): Promise<void> => {
  const ended = await context.store.write(async (tx) => {
    const fresh = await reload(tx, lock, work)
    const attempt =
      fresh?.instance.state === 'idle' && fresh.instance.attempt_id ? await attemptById(tx, fresh.instance.attempt_id) : undefined
    if (!fresh || !attempt) return false
    await updateInstance(tx, fresh.instance.id, unlocked(null))
    await updateAttempt(tx, attempt.id, { error: redact(`the box left its pool: ${why}`) })
    // A box that has ended may still exist, so a removal must verify its deletion.
    await openRemovals(tx, [{ instance: fresh.instance, lease: null, attempt, cause: 'fleet-died' }])
    return true
  })
  // The box was leased or ended during the check, so only release the lock.
  if (!ended) return reschedule(context, lock, work, { dueIn: 0 })
  context.signals.wake('remove')
}

const tendIdle = async (
  context: EngineContext,
  lock: RowLock,
  work: ProvisionWork,
  provider: Provider,
  attempt: AttemptRow,
  identity: ResourceIdentity,
): Promise<void> => {
  const now = await context.store.now()
  const check = await checkPoolBox(context, { attempt, provider, config: work.config, identity }, 'machine', lock.signal)
  if (check.kind === 'ended') return died(context, lock, work, check.why)
  if (check.kind === 'contradiction') return reportOwnershipConflict(context, lock, work, identity, check.why)
  // Leave the box unchanged. It stops being leased once its last successful check is too old.
  if (check.kind === 'unknown') return reschedule(context, lock, work, { dueIn: retryMs })
  await resolveOwnershipConflict(context, work, identity)
  // Unless the write succeeds, the deadline is the one that was read, or the limit that the write met.
  let endsAt = provider.hasMaximumLifespan ? check.found.backstopAt : undefined
  const onLimit = (at: number): void => {
    endsAt = at
  }
  const moved = await rearm(context, { ...backstopOf(lock, work, provider, identity), onLimit }, retainSeconds)
  const isEarlier = endsAt !== undefined && endsAt < (work.instance.dead_at ?? 0)
  if (moved === 'limited' || (moved === 'failed' && isEarlier))
    await context.store.write(async (tx) => {
      if (endsAt !== undefined && (await reload(tx, lock, work)))
        await recordLifespan(tx, { attempt, provider, found: check.found }, endsAt)
    })
  return reschedule(context, lock, work, { dueIn: upkeepMs, checked_at: now, ...(moved === 'moved' ? { dead_at: now + idleLifeMs } : {}) })
}

/** Authorizes the holder's SSH key. @returns false if it must be retried */
const grant = async (
  context: EngineContext,
  lock: RowLock,
  { lease, config }: ProvisionWork,
  provider: Provider,
  identity: ResourceIdentity,
): Promise<boolean> => {
  const key = lease?.ssh_key ?? null
  if (key === null) return true
  const failed = (error: string): boolean => {
    context.log.warn({ box: identity.nativeId, error }, "could not authorize the holder's SSH key")
    return false
  }
  return callProvider(
    provider,
    `authorizing a key on ${identity.nativeId}`,
    { signal: lock.signal, ifThrottled: 'defer', failed },
    async (call) => {
      const outcome = await provider.grant?.(identity, key, config, call)
      return outcome?.rate?.throttled !== true
    },
  )
}

/** Prepares a box that a lease has just taken: authorizes the holder's key, and moves the backstop to the end of the lease. */
const arm = async (
  context: EngineContext,
  lock: RowLock,
  work: ProvisionWork,
  provider: Provider,
  identity: ResourceIdentity,
): Promise<void> => {
  const { lease } = work
  if (lease?.state !== 'active') return reschedule(context, lock, work, { dueIn: null })
  if (!(await grant(context, lock, work, provider, identity))) return reschedule(context, lock, work, { dueIn: grantRetryMs })
  if (provider.rearm === undefined) return reschedule(context, lock, work, { dueIn: null })
  const now = await context.store.now()
  const remainingMs = lifetimeMs(lease, expiryTime(context.store, now, lease.created_at))
  // The lease has expired, so its removal follows.
  if (remainingMs <= 0) return reschedule(context, lock, work, { dueIn: null })
  const seconds = Math.max(1, Math.ceil(remainingMs / 1000)) + backstopSeconds(provider)
  const moved = await rearm(context, backstopOf(lock, work, provider, identity), seconds)
  // The backstop's loop learns the new deadline, and postpones it under a hold.
  await context.store.write((tx) => watchNow(tx, [work.instance.attempt_id ?? '']))
  context.signals.wake('backstop')
  if (moved === 'limited') return reschedule(context, lock, work, { dueIn: null })
  return reschedule(context, lock, work, moved === 'moved' ? { dueIn: null, dead_at: now + seconds * 1000 } : { dueIn: retryMs })
}

export const tendFleetBox = async (context: EngineContext, lock: RowLock, work: ProvisionWork, provider: Provider): Promise<void> => {
  const { instance } = work
  const attempt =
    instance.attempt_id === null ? undefined : await context.store.read((session) => attemptById(session, instance.attempt_id as string))
  const identity = attempt ? identityOf(attempt) : null
  if (!attempt || !identity) return reschedule(context, lock, work, { dueIn: null })
  if (instance.state === 'idle') await tendIdle(context, lock, work, provider, attempt, identity)
  else if (instance.wiping_since !== null) await wipeBox(context, lock, work, provider, attempt, identity)
  else return arm(context, lock, work, provider, identity)
  await wakeFleet(context, instance.project, instance.fleet as string)
}
