/** Stops a removal for manual review. It stays open, and is never reported as gone. */
import { memberText } from '../../model/removal/identity.ts'
import { remainingOf } from '../../model/removal/record.ts'
import type { ReviewStep } from '../../model/removal/steps.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import { identityOf } from '../../store/attempts.ts'
import { appendEvents } from '../../store/events.ts'
import { findingsAbout } from '../../store/findings.ts'
import { markForReview } from '../../store/removal-writes.ts'
import type { Tx } from '../../store/store.ts'
import { event } from '../record.ts'
import { failLease } from '../fail-lease.ts'
import { about, endsLease, lockAll, reportOnInstance, type Pass } from './pass.ts'

/**
 * An earlier finding may have asked an operator to delete the members that are now missing. It is updated to list only the rest.
 * @returns the reason for the review, with that request if there was one
 */
const withManualRequest = async (tx: Tx, { removal, attempt }: Pass, { why, stopped }: ReviewStep): Promise<string> => {
  if (stopped?.code !== 'unexplained-absence') return why
  const findings = await findingsAbout(tx, 'instance', removal.instance_id)
  const finding = findings.findLast((one) => one.code === 'removal-needs-person' && one.state === 'open')
  const evidence = finding && readEvidenceOf('removal-needs-person', finding)
  const requested = evidence?.removal === removal.id ? (evidence.told ?? evidence.left ?? []) : []
  const missing = stopped.missing.filter((one) => one.nativeId !== null && requested.includes(one.nativeId))
  if (!finding || missing.length === 0) return why
  const remaining = remainingOf({ ...removal, stopped: JSON.stringify(stopped) }, identityOf(attempt))
  const gone = missing.map((one) => `${one.kind} ${one.nativeId}`).join(', ')
  const message = `The removal of box ${removal.name} (${removal.instance_id}) was retried: ${gone} is gone and no longer needs manual deletion. Remaining: ${remaining.map(memberText).join(', ')}. They are deleted once the absence is acknowledged`
  const left = remaining.map((one) => one.nativeId)
  await reportOnInstance(tx, removal, 'removal-needs-person', message, { attempt: attempt.id, error: why, left, told: requested })
  return `${why}; manual deletion of ${gone} was requested at ${new Date(finding.first_seen_at).toISOString()}. If that was done, confirm it with leasehold admin removals acknowledge ${removal.id}`
}

/** Each reason is announced once, however often the row is checked. */
export const writeReview = async (tx: Tx, pass: Pass, step: ReviewStep): Promise<void> => {
  const locked = await lockAll(tx, [pass])
  if (!locked.has(pass)) return
  const [{ removal }, lease, { stopped }] = [pass, locked.get(pass), step]
  const error = await withManualRequest(tx, pass, step)
  await markForReview(tx, removal, error, step)
  if (endsLease(pass, lease)) await failLease(tx, lease, { code: 'removal_needs_person', error }, about(pass, lease))
  if (removal.error !== error) await appendEvents(tx, [event(tx, 'removal.needs-person', { error }, about(pass, lease))])
  const code = stopped?.code === 'unexplained-absence' ? 'unexplained-absence' : 'removal-needs-person'
  await reportOnInstance(tx, removal, code, error, {
    attempt: pass.attempt.id,
    error,
    ...(stopped ? { missing: stopped.missing } : {}),
  })
}
