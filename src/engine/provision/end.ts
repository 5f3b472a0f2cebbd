/** Ends or retries a create that produced no usable box. */
import { redact } from '../../lib/redact.ts'
import type { EventCode, EventPayload } from '../../model/codes.ts'
import { isLive } from '../../model/lease/index.ts'
import { mostAttempts } from '../../model/provision/index.ts'
import type { Provider } from '../../providers/contract.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import { attemptsOf, companionsOf, insertOpenAttempt, updateAttempt, type AttemptRow } from '../../store/attempts.ts'
import { unlocked } from '../../store/due.ts'
import { updateLease } from '../../store/leases.ts'
import { markGaveUp } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import type { RowLock } from '../pipeline/index.ts'
import { outOfReachMs } from '../backends/reachability.ts'
import { recordedDeadline } from '../keeping/deadline.ts'
import { terminateInstances, updateInstance } from '../../store/instances.ts'
import { failLease } from '../fail-lease.ts'
import { reload, type ProvisionWork } from './load.ts'
import { event, leaseTarget, instanceTarget } from '../record.ts'
import { openRemovals } from '../remove/open.ts'
import { rejectedPlacements } from './placement.ts'

/** An event about an instance and its lease. */
export const attemptEvent = <Code extends EventCode>(
  tx: Tx,
  { instance, lease }: ProvisionWork,
  code: Code,
  payload: EventPayload<Code>,
): NewEvent =>
  event(tx, code, payload, { project: instance.project, targets: [...(lease ? [leaseTarget(lease)] : []), instanceTarget(instance)] })

/**
 * The instance is `terminated` only if every attempt is absent. Otherwise it is `terminating` until the removal of the leftovers is
 * verified.
 */
const terminate = async (tx: Tx, work: ProvisionWork): Promise<void> => {
  const unresolved = (await attemptsOf(tx, [work.instance.id])).filter((one) => one.outcome !== 'absent')
  if (unresolved.length > 0) {
    await updateInstance(tx, work.instance.id, { ...unlocked(null), state: 'terminating', changed_at: tx.now })
    return markGaveUp(tx, [work.instance.id])
  }
  await updateInstance(tx, work.instance.id, unlocked(null))
  await terminateInstances(tx, [work.instance])
}

/** Fails the lease of an unsuccessful create. If a release asked to retain the box, its reminder is cleared, because no box exists. */
export const failWithoutBox = async (tx: Tx, { lease, instance }: ProvisionWork, code: string, error: string): Promise<void> => {
  if (!lease) return
  const noBox = { may_exist: 0, due_at: null, retained_at: null, retain_until: null }
  await updateLease(tx, lease.id, noBox)
  await failLease(tx, lease, { code, error }, { targets: [leaseTarget(lease), instanceTarget(instance)] })
}

/** Ends an unwanted instance whose open attempt was never called, or only throttled. Companions that a throttled call recorded are deleted. */
export const closeUncalled = async (tx: Tx, lock: RowLock, work: ProvisionWork): Promise<void> => {
  const fresh = await reload(tx, lock, work)
  if (!fresh) return
  // A worker may have begun the call before this lock was taken, so the attempt must be looked up first.
  if (fresh.attempt?.outcome === 'open' && fresh.attempt.called_at !== null) {
    await updateInstance(tx, fresh.instance.id, unlocked(tx.now))
    return
  }
  if (fresh.attempt?.outcome === 'open') {
    const { instance, attempt } = fresh
    const members = companionsOf(attempt)
    await updateAttempt(tx, attempt.id, { outcome: members.length > 0 ? 'bound' : 'absent', ended_at: tx.now })
    if (members.length > 0) await openRemovals(tx, [{ instance, lease: null, attempt, cause: 'leftover', members }])
  }
  await terminate(tx, fresh)
  const status = fresh.lease?.progress ? ` (last status: ${fresh.lease.progress})` : ''
  await failWithoutBox(tx, fresh, 'lease_expired', `the lease expired before its box was created${status}`)
}

/** The account is unreachable, so the attempt stays open and is looked up later. A lease that has expired fails now. */
export const applyOutOfReach = async (tx: Tx, lock: RowLock, work: ProvisionWork, why: string): Promise<void> => {
  const fresh = await reload(tx, lock, work)
  if (!fresh) return
  await updateInstance(tx, fresh.instance.id, unlocked(tx.now + outOfReachMs))
  const uncalled = fresh.attempt?.outcome === 'open' && fresh.attempt.called_at === null ? fresh.attempt : null
  if (uncalled && fresh.fleet) await updateAttempt(tx, uncalled.id, { error: redact(why) })
  const isUnknown = fresh.attempt?.outcome === 'open' && fresh.attempt.called_at !== null
  if (!isUnknown || fresh.wanted.kind !== 'ended' || fresh.lease === null || !isLive(fresh.lease.state)) return
  const error = `the lease expired before the result of its create could be looked up: ${why}`
  await failWithoutBox(tx, fresh, 'lease_expired', error)
  await updateLease(tx, fresh.lease.id, { may_exist: 1 })
}

/** Every attempt is verified as absent, and no further one is made. */
export const failCreate = async (tx: Tx, lock: RowLock, work: ProvisionWork, code: string, error: string): Promise<void> => {
  const fresh = await reload(tx, lock, work)
  if (!fresh) return
  await terminate(tx, fresh)
  await failWithoutBox(tx, fresh, code, error)
}

/** Opens another attempt for the same ref. All earlier ones are absent, so no duplicate can result. */
export const openNextAttempt = async (tx: Tx, lock: RowLock, work: ProvisionWork, provider: Provider): Promise<void> => {
  const fresh = await reload(tx, lock, work)
  if (fresh?.attempt?.outcome !== 'absent') return
  // A machine that appears late keeps this deadline, even if the lease is extended or the box returns to its pool.
  await updateAttempt(tx, fresh.attempt.id, { backstop_at: recordedDeadline(provider, fresh) })
  await insertNextAttempt(tx, { ...fresh, attempt: fresh.attempt })
}

/** The caller holds the instance's lock, and knows that the previous attempt has no usable box. */
export const insertNextAttempt = async (tx: Tx, fresh: ProvisionWork & { attempt: AttemptRow }, delayMs = 0): Promise<void> => {
  const last = fresh.attempt
  await insertOpenAttempt(tx, { ...last, number: last.number + 1 }, last.deadline_at - last.opened_at)
  await updateInstance(tx, fresh.instance.id, unlocked(tx.now + delayMs))
}

/** Deletes a box that cannot be used. If `retry` is set and attempts remain, another is created under the same ref; otherwise the lease fails. */
export const replaceBox = async (
  tx: Tx,
  fresh: ProvisionWork & { attempt: AttemptRow },
  retry: boolean,
  code: string,
  error: string,
): Promise<void> => {
  const { instance, lease, attempt } = fresh
  const update = tx.db.updateTable('instances').where('id', '=', instance.id)
  if (retry && attempt.number - rejectedPlacements(fresh).length < mostAttempts) {
    if (instance.attempt_id !== null) await update.set({ state: 'pending', attempt_id: null, changed_at: tx.now }).execute()
    await openRemovals(tx, [{ instance, lease: null, attempt, cause: 'leftover' }])
    return insertNextAttempt(tx, fresh)
  }
  await update
    .set({ ...unlocked(null), attempt_id: attempt.id, scope: attempt.scope, location: attempt.location, changed_at: tx.now })
    .execute()
  await failWithoutBox(tx, fresh, code, error)
  await openRemovals(tx, [{ instance, lease, attempt, cause: 'create-interrupted' }])
}
