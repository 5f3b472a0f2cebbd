/** A create's response can arrive during a removal, and record a machine that the removal does not cover. Finishing must not lose that machine. */
import { isSameMember, type Member, type MemberId } from '../../model/removal/identity.ts'
import { goneOf } from '../../model/removal/record.ts'
import { identityOf, type AttemptRow } from '../../store/attempts.ts'
import { recordsOfRemovals } from '../../store/audit.ts'
import { appendEvents } from '../../store/events.ts'
import { instancesByIds } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { markLeftToSweeps, markSuperseded, type Verification } from '../../store/removal-writes.ts'
import { markGaveUp, removalsOfAttempt } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { event, systemActor } from '../record.ts'
import { openRemovals } from './open.ts'
import { about, type Pass } from './pass.ts'
import type { RemovalCause } from './request.ts'

/** @param attempt as it is now; the caller has the instance's lock, under which a late response is written too */
export const hasLateMachine = async (tx: Tx, attempt: AttemptRow, gone: readonly Member[]): Promise<boolean> => {
  const machine = attempt.outcome === 'open' || attempt.outcome === 'bound' ? identityOf(attempt) : null
  const isMachine = (one: MemberId | undefined): boolean => machine !== null && one !== undefined && isSameMember(one, machine)
  if (machine === null || gone.some(isMachine)) return false
  const removals = await removalsOfAttempt(tx, attempt.id)
  if (removals.flatMap(goneOf).some(isMachine)) return false
  // A machine that was gone before its group was bound may have only an audit record.
  const records = await recordsOfRemovals(
    tx,
    removals.map((row) => row.id),
  )
  return !records.some(({ kind, body }) => kind === 'proof' && isMachine((JSON.parse(body) as { absent?: MemberId }).absent))
}

/**
 * The machine gets a removal of its own, with the same cause. If a sweep ordered this removal, that sweep never evaluated the machine, so a
 * later sweep must, with its labels, quarantine, plan and limits. It then resumes the same row.
 */
export const passOnLateMachine = async (
  tx: Tx,
  pass: Pass,
  lease: LeaseRow | undefined,
  attempt: AttemptRow,
  verified: Verification,
): Promise<void> => {
  const { removal } = pass
  const { kind, evidence } = pass.facts.removal
  const cloudId = attempt.native_id ?? removal.ref
  if (kind === 'orphan') {
    await markLeftToSweeps(tx, removal, verified, cloudId)
    await markGaveUp(tx, [removal.instance_id])
    if (removal.state !== 'gave-up') await appendEvents(tx, [event(tx, 'removal.left-to-sweeps', { cloudId }, about(pass, lease))])
    return
  }
  await markSuperseded(tx, removal, verified, cloudId)
  await appendEvents(tx, [event(tx, 'removal.overtaken', { cloudId }, about(pass, lease))])
  const [instance] = await instancesByIds(tx, [removal.instance_id])
  const actor = evidence?.orderedBy ?? systemActor
  if (instance) await openRemovals(tx, [{ instance, lease: lease ?? null, attempt, cause: removal.cause as RemovalCause, actor }])
}
