/** Releases a lease, which deletes, retains or returns its box, and cancels creates. */
import { redact } from '../../lib/redact.ts'
import { retainSeconds } from '../../model/lease/clocks.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseId, isRequestKey, type LeaseId } from '../../model/ids.ts'
import { decideRelease, isLive, retainRefusal } from '../../model/lease/index.ts'
import type { RemovalCause, RemovalRequest } from '../remove/request.ts'
import { isOverRemoval } from '../../model/removal/state.ts'
import { retryGivenUp } from '../../store/removal-writes.ts'
import { removalsOfInstances, type RemovalRow } from '../../store/removals.ts'
import { abandonedByForkText, isAbandonedByFork } from '../../model/installation/stop.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { attemptsOf } from '../../store/attempts.ts'
import { wakeRow } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { recheckBox } from '../../store/fleets.ts'
import { leftByFork, readInstallation } from '../../store/installation.ts'
import { instancesByIds, lockInstances } from '../../store/instances.ts'
import { cancelCreateRequest, createRequest, leaseById, lockLeases, updateLease, type LeaseRow } from '../../store/leases.ts'
import { findProject } from '../../store/projects.ts'
import type { LeasesTable } from '../../store/schema/index.ts'
import type { Tx } from '../../store/store.ts'
import { watchInstance } from '../../store/watch.ts'
import { maySeeLease, projectFor, requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { beginReturn, stopReturn, wouldReturn } from '../fleet/return.ts'
import { wakeFleet } from '../fleet/wake.ts'
import { requireReason } from '../operator-audit.ts'
import { openRemovals } from '../remove/open.ts'
import { event, instanceTarget, leaseTarget, resolveAbout } from '../record.ts'
import { leaseNotFound, resolveLease } from './name.ts'
import { reopenKept } from './reopen.ts'
import { leaseViews, unfinishedOf } from './views.ts'
import { requireManage } from './find.ts'

const locked = async (tx: Tx, id: LeaseId): Promise<LeaseRow> => {
  const [lease] = await lockLeases(tx, [id])
  if (!lease) throw leaseNotFound(id)
  return lease
}

type LeaseChange = Partial<
  Pick<LeasesTable, 'state' | 'released_at' | 'ended_at' | 'release_deletes' | 'retained_at' | 'retain_until' | 'cancelled_at' | 'due_at'>
>

/** Increments the fence, so that the holder's request wins over any worker that has locked the row. */
const change = async (tx: Tx, lease: LeaseRow, values: LeaseChange): Promise<void> => {
  await updateLease(tx, lease.id, { ...values, updated_at: tx.now, lock_owner: null, lock_until: null, lock_fence: lease.lock_fence + 1 })
}

/** Orders the removal of the lease's box. If the create is still in progress, wakes the provision pipeline to settle it. */
const orderRemoval = async (tx: Tx, lease: LeaseRow, order: Pick<RemovalRequest, 'cause' | 'actor' | 'reason'>): Promise<void> => {
  const [instance] = await lockInstances(tx, [lease.instance_id])
  // The box now belongs to another lease (I10).
  if (!instance || (instance.lease_id !== null && instance.lease_id !== lease.id)) return
  const attempt = (await attemptsOf(tx, [instance.id])).find((one) => one.id === instance.attempt_id)
  if (attempt && instance.state !== 'provisioning') return openRemovals(tx, [{ instance, lease, attempt, ...order }])
  await wakeRow(tx, 'instances', instance.id)
}

const tryNow = async (tx: Tx, removal: RemovalRow): Promise<void> => {
  if (removal.state !== 'gave-up') return wakeRow(tx, 'removals', removal.id)
  await lockInstances(tx, [removal.instance_id])
  await retryGivenUp(tx, removal)
}

/** Retries the removals of what the lease's earlier create attempts left. */
const retryLeftovers = async (tx: Tx, lease: LeaseRow, removals: readonly RemovalRow[]): Promise<void> => {
  if (removals.length === 0) return
  const [instance] = await instancesByIds(tx, [lease.instance_id])
  for (const removal of unfinishedOf(lease, instance, removals)) await tryNow(tx, removal)
}

export interface ReleaseInput {
  delete?: boolean
  expectedProvider?: string
  /** Shown in the event and the receipt. */
  reason?: string | undefined
}

/** Rejects a lease that a fork left to another installation: its removal would be blocked forever. */
const requireOwn = async (tx: Tx, lease: LeaseRow): Promise<void> => {
  const to = leftByFork(await readInstallation(tx), lease.created_at)
  if (to === null) return
  const [view] = await leaseViews(tx, [lease], tx.now)
  if (isAbandonedByFork(view?.cleanup)) throw new LeaseholdError('lease_ended', `${lease.id} was not released: ${abandonedByForkText}`)
  // A lease whose deletion was verified before the fork needs no error.
  if (!isLive(lease.state) && view?.cleanup.leftTo === null) return
  throw new LeaseholdError(
    'lease_ended',
    `${lease.id} belongs to installation ${to} since this database was forked: release it through that installation's coordinator`,
  )
}

const release = async (
  context: EngineContext,
  tx: Tx,
  actor: Actor,
  lease: LeaseRow,
  { delete: remove, reason }: ReleaseInput,
  cause: RemovalCause,
): Promise<void> => {
  const given = reason === undefined ? {} : { reason: redact(requireReason(reason)) }
  const all = await removalsOfInstances(tx, [lease.instance_id])
  const removals = all.filter((row) => row.lease_id === lease.id)
  const open = removals.find((row) => !isOverRemoval(row.state))
  const others = all.filter((row) => row !== open)
  const fleetTakes = remove === undefined && lease.fleet !== null && (await wouldReturn(context, tx, lease))
  const isReopened = remove === false && (await reopenKept(tx, actor, lease, open))
  const stage = open ? 'open' : removals.length > 0 ? 'gone' : 'none'
  const decision = isReopened ? ({ kind: 'retain' } as const) : decideRelease(leaseFacts(lease), stage, remove, fleetTakes)
  const about = {
    project: lease.project,
    actor: actor.name,
    targets: [leaseTarget(lease), instanceTarget({ id: lease.instance_id, name: lease.slug })],
  }
  switch (decision.kind) {
    case 'refused':
      throw new LeaseholdError(decision.code, `${lease.id}: ${decision.message}`)
    case 'unchanged':
      // An explicit delete retries a removal that is backing off or waiting for review.
      if (remove === true) {
        await requireOwn(tx, lease)
        if (open) await tryNow(tx, open)
        else await stopReturn(tx, lease, actor.name)
        await retryLeftovers(tx, lease, others)
      }
      return
    case 'return':
      await change(tx, lease, { state: 'released', released_at: tx.now, ended_at: tx.now, due_at: null })
      await beginReturn(tx, lease)
      return appendEvents(tx, [event(tx, 'lease.released', { retained: false, returned: true, ...given }, about)])
    case 'retain':
      if (!isReopened && (await findProject(tx, lease.project))?.allow_retain === 0)
        throw new LeaseholdError('forbidden', retainRefusal(lease.project, `"leasehold stop ${lease.id}" deletes the box`))
      await change(tx, lease, {
        state: 'released',
        released_at: lease.released_at ?? tx.now,
        ended_at: lease.ended_at ?? tx.now,
        release_deletes: 0,
        retained_at: tx.now,
        retain_until: tx.now + retainSeconds * 1000,
        due_at: tx.now,
      })
      await wakeRow(tx, 'instances', lease.instance_id)
      await watchInstance(tx, lease.instance_id)
      // An update of the backstop to the lease's TTL may be in flight, and must not overwrite the one that retains the box.
      if (lease.fleet !== null) await recheckBox(tx, lease.instance_id)
      return appendEvents(tx, [
        isLive(lease.state) ? event(tx, 'lease.released', { retained: true, ...given }, about) : event(tx, 'lease.retained', {}, about),
      ])
    case 'remove':
      await requireOwn(tx, lease)
      await change(tx, lease, {
        ...(decision.endsNow ? { state: 'released' as const, released_at: tx.now, ended_at: tx.now } : {}),
        release_deletes: 1,
        retain_until: null,
        due_at: null,
      })
      // Retry an earlier, failed removal at once.
      if (open) await tryNow(tx, open)
      else await orderRemoval(tx, lease, { cause, actor: actor.name, ...given })
      await retryLeftovers(tx, lease, others)
      await resolveAbout(tx, 'lease', [lease.id], 'retained-overdue')
      // A lease ends only once, so that consumers of the feed do not count it twice.
      return appendEvents(tx, [
        decision.endsNow ? event(tx, 'lease.released', { retained: false, ...given }, about) : event(tx, 'lease.unretained', {}, about),
      ])
  }
}

/** The writes of a stop, without its check of the actor's role. Only a transaction that is rolled back may use it. */
export const writeStop = async (context: EngineContext, tx: Tx, actor: Actor, key: string, input: ReleaseInput): Promise<void> => {
  const { id } = await resolveLease(tx, actor, key, tx.now, 'stop')
  await release(context, tx, actor, await locked(tx, id), input, 'released')
}

const wakeAll = (context: EngineContext, leaseId: string): void => {
  context.signals.wake('provision')
  context.signals.wake('expire')
  context.signals.wake('remove')
  context.signals.changed(leaseId)
}

/**
 * Idempotent: an ended lease is returned as it is.
 * @throws LeaseholdError not_found, forbidden, provider_mismatch, cleanup_in_progress, lease_ended for a lease that a fork left to another
 * installation
 */
export const releaseLease = async (context: EngineContext, actor: Actor, key: string, input: ReleaseInput): Promise<LeaseView> => {
  const now = await context.store.now()
  const { id } = await context.store.read((session) => resolveLease(session, actor, key, now, 'stop'))
  const view = await context.store.write(async (tx) => {
    const lease = await locked(tx, id)
    requireManage(actor, lease)
    if (input.expectedProvider !== undefined && input.expectedProvider !== lease.provider)
      throw new LeaseholdError(
        'provider_mismatch',
        `${lease.id} was not released: its provider is ${lease.provider}, not ${input.expectedProvider}. Correct or omit the provider`,
      )
    await release(context, tx, actor, lease, input, 'released')
    return (await leaseViews(tx, [(await leaseById(tx, id)) as LeaseRow], tx.now))[0] as LeaseView
  })
  wakeAll(context, id)
  if (view.releaseDeletesServer === false) context.signals.wake('backstop')
  if (view.fleet !== null) await wakeFleet(context, view.project, view.fleet)
  return view
}

export interface CanceledCreate {
  canceledCreate: { version: 1; requestedLeaseID: string; createAttemptID: string; state: 'canceled' }
  lease?: LeaseView
}

/**
 * Cancels a create before, during or after it. The tombstone rejects a create that arrives late, and the same transaction orders the
 * removal of any box.
 * @throws LeaseholdError bad_request, not_found, forbidden, lease_id_conflict
 */
export const cancelCreate = async (context: EngineContext, actor: Actor, id: string, createAttemptID: string): Promise<CanceledCreate> => {
  requireFull(actor)
  if (!isLeaseId(id)) throw new LeaseholdError('bad_request', `"${id}" is not a lease id: expected lh_ and 12 lower-case hex digits`)
  if (!isRequestKey(createAttemptID)) throw new LeaseholdError('bad_request', 'createAttemptID: must be cat_ and 32 lower-case hex digits')
  const lease = await context.store.write(async (tx) => {
    const project = projectFor(actor, undefined)
    await cancelCreateRequest(tx, { project, request_key: createAttemptID, lease_id: id })
    const known = await createRequest(tx, createAttemptID)
    if (known?.lease_id !== id)
      throw new LeaseholdError(
        'lease_id_conflict',
        `createAttemptID ${createAttemptID} belongs to a different lease than ${id}; use the id of the lease that it created`,
      )
    const existing = await leaseById(tx, id)
    if (existing && !maySeeLease(actor, existing)) throw leaseNotFound(id)
    if (existing && existing.request_key !== createAttemptID)
      throw new LeaseholdError('lease_id_conflict', `${id} was created by a different request`)
    if (existing) {
      const row = await locked(tx, id)
      requireManage(actor, row)
      // A cancel also deletes a retained box.
      if (isLive(row.state) || row.release_deletes === 0) {
        await release(context, tx, actor, row, { delete: true }, 'cancelled')
        await updateLease(tx, id, { cancelled_at: tx.now, updated_at: tx.now })
        await appendEvents(tx, [event(tx, 'lease.cancelled', {}, { project: row.project, actor: actor.name, targets: [leaseTarget(row)] })])
      }
    }
    return existing ? ((await leaseViews(tx, [(await leaseById(tx, id)) as LeaseRow], tx.now))[0] as LeaseView) : undefined
  })
  wakeAll(context, id)
  return { canceledCreate: { version: 1, requestedLeaseID: id, createAttemptID, state: 'canceled' }, ...(lease ? { lease } : {}) }
}
