/** Manual review of a stopped removal: acknowledge its missing resources, or close it. */
import { LeaseholdError } from '../../../model/errors.ts'
import { contradictedRemovals, resolveReviews } from '../../remove/findings.ts'
import { readRemaining } from '../../remove/remaining.ts'
import { isContradicted } from '../../../model/removal/advice.ts'
import {
  fingerprintOf,
  refusalOf,
  isInOtherAccount,
  objectIn,
  remainingOf,
  remainingTexts,
  resourcesOf,
  stoppedOf,
} from '../../../model/removal/record.ts'
import { canWithdraw, isOpenRemoval, isOrphanCause, isOverRemoval } from '../../../model/removal/state.ts'
import { awaitsAcknowledgement, missingText, type Acknowledged, type Seen } from '../../../model/removal/stopped.ts'
import { isLeftByFork } from '../../../model/installation/stop.ts'
import type { RemovalView } from '../../../model/wire/removals.ts'
import { attemptById, recordedMachine, type AttemptRow } from '../../../store/attempts.ts'
import { appendEvents } from '../../../store/events.ts'
import { restartQuarantine } from '../../../store/findings.ts'
import { leftByFork, readInstallation } from '../../../store/installation.ts'
import { lockInstances, instancesByIds, terminateInstances } from '../../../store/instances.ts'
import { lockLeases, type LeaseRow } from '../../../store/leases.ts'
import { markAcknowledged, markClosed } from '../../../store/removal-writes.ts'
import { lockRemoval, removalsByIds, unfinishedRemovals, type RemovalRow } from '../../../store/removals.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { requireApprover, seesProject, type Actor } from '../../actor.ts'
import { whyOutOfReach } from '../../backends/account.ts'
import type { EngineContext } from '../../context.ts'
import { event, instanceTarget, leaseTarget, resourceTargets } from '../../record.ts'
import { loadRemovals } from '../../remove/load.ts'
import { auditOperator, requireReason } from '../../operator-audit.ts'
import { failLease } from '../../fail-lease.ts'
import { getRemoval, removalNotFound } from './removals.ts'
import { removalOfStrandedBox } from './stranded-box.ts'
import type { RemovalEvidence } from '../../../model/removal/evidence.ts'

/** Audit fields besides the removal, fingerprint and reason. */
type AuditDetails = { action: string } & Record<string, unknown>

interface Locked {
  row: RemovalRow
  lease: LeaseRow | undefined
  targets: Parameters<typeof event>[3]['targets']
  /** Throws if the removal no longer matches the given fingerprint. Does nothing without one. */
  requireSame: () => void
}

/** Locks in the order that all transactions use: lease, instance, removal. */
const lockAll = async (tx: Tx, actor: Actor, id: string): Promise<Omit<Locked, 'requireSame'>> => {
  const [known] = await removalsByIds(tx, [id])
  if (!known || !seesProject(actor, known.project)) throw removalNotFound(id)
  const [lease] = known.lease_id === null ? [] : await lockLeases(tx, [known.lease_id])
  await lockInstances(tx, [known.instance_id])
  const row = await lockRemoval(tx, id)
  if (!row) throw removalNotFound(id)
  const attempt = await attemptById(tx, row.attempt_id)
  const about = resourceTargets(row.provider, resourcesOf(row, attempt))
  const targets = [...(lease ? [leaseTarget(lease)] : []), instanceTarget({ id: row.instance_id, name: row.name }), ...about]
  return { row, lease, targets }
}

/** Long enough to rule out accidental matches. */
const shortestFingerprint = 12

const requireSame = (row: RemovalRow, fingerprint: string): void => {
  if (!/^[0-9a-f]{1,64}$/.test(fingerprint) || fingerprint.length < shortestFingerprint)
    throw new LeaseholdError(
      'bad_request',
      `fingerprint: give at least ${shortestFingerprint} hex digits of the fingerprint from "leasehold admin removals show"`,
    )
  if (!fingerprintOf(row).startsWith(fingerprint))
    throw new LeaseholdError('removal_changed', `removal ${row.id} has changed since that fingerprint was shown; review it again`)
}

/** Checks the role and reason, locks the rows, runs `write`, audits the action, and returns the updated removal. */
const applyReview = async (
  context: EngineContext,
  actor: Actor,
  { id, reason, fingerprint }: { id: string; reason: string; fingerprint?: string },
  write: (tx: Tx, locked: Locked, reason: string) => Promise<AuditDetails>,
): Promise<RemovalView> => {
  requireApprover(actor)
  const why = requireReason(reason)
  const row = await context.store.write(async (tx) => {
    const locked = await lockAll(tx, actor, id)
    const { row: removal } = locked
    const details = await write(
      tx,
      {
        ...locked,
        requireSame: () => {
          if (fingerprint !== undefined) requireSame(removal, fingerprint)
        },
      },
      why,
    )
    const about = { project: removal.project, scope: removal.scope, ref: removal.ref, removalId: removal.id }
    await auditOperator(tx, actor, about, { removal: removal.id, fingerprint: fingerprintOf(removal), ...details, reason: why })
    await resolveReviews(tx, [removal])
    return removal
  })
  context.signals.wake('remove')
  if (row.lease_id) context.signals.changed(row.lease_id)
  return getRemoval(context, actor, row.id)
}

/**
 * Acknowledges the missing resources. The removal resumes once an exact read has verified each absence again. The request is refused if the
 * removal no longer matches the fingerprint.
 * @throws LeaseholdError forbidden, not_found, bad_request, removal_changed, removal_not_stopped
 */
export const acknowledgeAbsence = (
  context: EngineContext,
  actor: Actor,
  id: string,
  input: { fingerprint: string; reason: string },
): Promise<RemovalView> =>
  applyReview(context, actor, { id, ...input }, async (tx, { row: removal, targets, requireSame: same }, reason) => {
    const stopped = stoppedOf(removal)
    if (!awaitsAcknowledgement(stopped) || isOverRemoval(removal.state))
      throw new LeaseholdError(
        'removal_not_stopped',
        `removal ${id} has no missing resource to acknowledge; "leasehold admin removals show ${id}" shows its next step`,
      )
    same()
    const added = stopped.missing.map((one): Acknowledged => ({ ...one, by: actor.name, reason, at: tx.now }))
    await markAcknowledged(tx, removal, added)
    const missing = stopped.missing.map(missingText).join(', ')
    await appendEvents(tx, [
      event(tx, 'removal.absence-acknowledged', { missing, reason }, { project: removal.project, actor: actor.name, targets }),
    ])
    return { action: 'acknowledge-absence', code: stopped.code, missing: stopped.missing }
  })

/** A sweep ordered the removal, and it has made no delete call. */
export const isUntouched = (row: Pick<RemovalRow, 'cause' | 'state' | 'started_at'>): boolean =>
  canWithdraw({ cause: row.cause, state: row.state, startedAt: row.started_at, heldBy: null })

/** A removal that is still being retried cannot be closed, unless its account is out of reach. */
const requireIdle = async (tx: Tx, row: RemovalRow, account: 'reached' | 'out-of-reach'): Promise<void> => {
  if (account === 'out-of-reach' && !isOverRemoval(row.state)) return
  const left = isLeftByFork(row.held_by ?? '')
  const contradicted = (await contradictedRemovals(tx, [row])).has(row.id)
  if (!isOverRemoval(row.state) && isContradicted({ failures: row.failures, contradicted })) return
  if (canWithdraw({ cause: row.cause, state: row.state, startedAt: row.started_at, heldBy: row.held_by })) return
  if (refusalOf(row) === 'protected') return
  if (row.state === 'gave-up' || isInOtherAccount(row) || (!isOverRemoval(row.state) && (row.due_at === null || left))) return
  const whyOpen = row.held_by === null ? 'is still being retried' : `resumes once it is no longer blocked by ${row.held_by}`
  const why = isOverRemoval(row.state) ? `is ${row.state}` : whyOpen
  throw new LeaseholdError(
    'removal_not_stopped',
    `removal ${row.id} ${why}. A removal can be closed if its retries are exhausted, its ownership evidence conflicts, its account cannot be read, its credentials reach another account, something at the provider keeps it or it needs manual review; a sweep's removal also while it is blocked or has made no call`,
  )
}

/** Abandons the attempt, and terminates the instance if no other attempt is open. Deletion is not verified. */
const endInstance = async (tx: Tx, removal: RemovalRow): Promise<void> => {
  await tx.db
    .updateTable('attempts')
    .set({ outcome: 'abandoned', ended_at: tx.now })
    .where('id', '=', removal.attempt_id)
    .where('outcome', '<>', 'absent')
    .execute()
  const open = await tx.db
    .selectFrom('attempts')
    .select('id')
    .where('instance_id', '=', removal.instance_id)
    .where('outcome', 'not in', ['absent', 'abandoned'])
    .executeTakeFirst()
  if (open) return
  const [instance] = await instancesByIds(tx, [removal.instance_id])
  if (instance?.state === 'terminating') await terminateInstances(tx, [instance])
}

/** Reads what the operator must delete manually. Runs before the write, with a short time limit. */
const readBeforeClosing = async (context: EngineContext, actor: Actor, id: string): Promise<Seen | null> => {
  const [work] = await loadRemovals(context.store, [id])
  // The request will be refused whatever the provider says.
  if (!work || !seesProject(actor, work.removal.project) || isOverRemoval(work.removal.state)) return null
  const own = await context.store.read(readInstallation)
  // The resources belong to another installation, which may be using them.
  if (leftByFork(own, work.removal.opened_at) !== null) return null
  return readRemaining(context, work, new AbortController().signal)
}

const accountOf = async (context: EngineContext, actor: Actor, id: string): Promise<'reached' | 'out-of-reach'> => {
  const [row] = await context.store.read((session) => removalsByIds(session, [id]))
  if (!row || !seesProject(actor, row.project) || isOverRemoval(row.state)) return 'reached'
  return (await whyOutOfReach(context, row, row.scope)) === null ? 'reached' : 'out-of-reach'
}

const remainingText = (removal: RemovalRow, attempt: AttemptRow | undefined): string => {
  const left = remainingTexts(removal, recordedMachine(attempt))
  if (left.length > 0) return left.join(', ')
  return stoppedOf(removal)?.seen === undefined ? 'unknown' : 'nothing that the provider shows'
}

const close = async (tx: Tx, actor: Actor, locked: Locked, reason: string, seen: Seen | null): Promise<AuditDetails> => {
  const { row: before, lease, targets } = locked
  const removal = await markClosed(tx, before, actor.name, reason, seen)
  await endInstance(tx, removal)
  // If a sweep finds the orphan again, its quarantine starts from zero.
  if (isOrphanCause(removal.cause)) await restartQuarantine(tx, removal.attempt_id, removal.scope)
  if (lease) await failLease(tx, lease, { code: 'removal_closed', error: reason }, { actor: actor.name, targets })
  const attempt = await attemptById(tx, removal.attempt_id)
  const payload = { reason, left: remainingText(removal, attempt) }
  await appendEvents(tx, [event(tx, 'removal.closed', payload, { project: removal.project, actor: actor.name, targets })])
  return {
    action: 'close-removal',
    was: removal.state,
    error: removal.error,
    left: remainingOf(removal, recordedMachine(attempt)).map(({ kind, nativeId, immutableId }) => ({ kind, nativeId, immutableId })),
  }
}

/**
 * Closes a removal that is blocked, needs review, is out of retries or cannot reach its account.
 * Records the operator, the reason and the remaining resources; it never counts as a verified deletion.
 * Sweeps classify whatever appears later, and report an incomplete group as `left-behind` until it is deleted manually.
 * @param id of a removal, or of a box record that has none because its account is out of reach
 * @throws LeaseholdError forbidden, not_found, bad_request, removal_not_stopped, removal_changed
 */
export const closeRemoval = async (
  context: EngineContext,
  actor: Actor,
  id: string,
  input: { reason: string; fingerprint?: string },
): Promise<RemovalView> => {
  requireApprover(actor)
  requireReason(input.reason)
  if (id.startsWith('in_')) return closeRemoval(context, actor, await removalOfStrandedBox(context, actor, id), input)
  const [seen, account] = await Promise.all([readBeforeClosing(context, actor, id), accountOf(context, actor, id)])
  return applyReview(context, actor, { id, ...input }, async (tx, locked, reason) => {
    await requireIdle(tx, locked.row, account)
    locked.requireSame()
    return close(tx, actor, locked, reason, seen)
  })
}

/**
 * Closes a removal of a cancelled plan. No read is needed: without a delete call, all its resources remain.
 * @throws LeaseholdError removal_not_stopped if it has called the provider or finished meanwhile
 */
export const withdrawRemoval = (context: EngineContext, actor: Actor, id: string, why: string): Promise<RemovalView> =>
  applyReview(context, actor, { id, reason: why }, async (tx, locked, reason) => {
    if (!isUntouched(locked.row))
      throw new LeaseholdError('removal_not_stopped', `removal ${id} has already called the provider, or has finished`)
    return close(tx, actor, locked, reason, null)
  })

const planOf = (row: RemovalRow): string | undefined => objectIn<RemovalEvidence>(row.evidence)?.found?.plan?.id

/** The removals that have made no delete call, by the id of the plan that started them. */
export const untouchedByPlan = async (session: Session, project: string | null): Promise<Map<string, RemovalRow[]>> =>
  Map.groupBy((await unfinishedRemovals(session, project)).filter(isUntouched), (row) => planOf(row) ?? '')

/** The ids of the plans that have started a removal which is not finished, such as a failing one. */
export const unfinishedPlanIds = async (session: Session, project: string | null): Promise<string[]> =>
  (await unfinishedRemovals(session, project)).flatMap((row) => (isOpenRemoval(row.state) ? (planOf(row) ?? []) : []))
