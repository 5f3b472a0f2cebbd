/**
 * Ends the retries of a removal. That proves nothing: the instance stays `terminating`, and sweeps now evaluate it as an orphan. Its resources
 * are still read now and then, because an operator may have deleted them.
 */
import { redact } from '../../lib/redact.ts'
import { keepLabelsOfLease } from '../../model/labels/keep.ts'
import { keepOfLease } from '../../model/labels/policy.ts'
import { nextPowerHistory } from '../../model/keeping/record.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { memberText, type Member } from '../../model/removal/identity.ts'
import { remainingOf, unlistedOf } from '../../model/removal/record.ts'
import { giveUpCode } from '../../model/removal/retry.ts'
import type { GiveUpStep, Step } from '../../model/removal/steps.ts'
import { identityOf, updateAttempt } from '../../store/attempts.ts'
import { appendEvents } from '../../store/events.ts'
import { findingsAbout, restartQuarantine } from '../../store/findings.ts'
import { instancesByIds } from '../../store/instances.ts'
import { leaseById } from '../../store/leases.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { markChecked, markDropped, markExhausted } from '../../store/removal-writes.ts'
import { markGaveUp } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { event } from '../record.ts'
import { resolveFailures } from './findings.ts'
import { about, ifLocked, lockAll, reportOnInstance, type Pass } from './pass.ts'
import { reportReappeared } from './progress.ts'
import { manualSteps, readRemaining } from './remaining.ts'

/** What would block a sweep's removal: a hold, a freeze, or `keep` on the lease, which counts as a keep label on its box. */
const protectedBy = async (tx: Tx, { context, removal, target }: Pass): Promise<string | null> => {
  const { holds, frozenScopes } = await readObstacles(tx, tx.now)
  const block = blockedBy(target, holds, frozenScopes)
  if (block !== null) return block
  const leaseId = removal.lease_id ?? (await instancesByIds(tx, [removal.instance_id]))[0]?.lease_id
  const lease = leaseId ? await leaseById(tx, leaseId) : undefined
  return lease ? keepOfLease(keepLabelsOfLease(lease), context.sweepSettings(removal.provider).policyLabels) : null
}

const howToDelete = ({ removal, provider, config }: Pass, remaining: readonly Member[]): string =>
  remaining.length > 0
    ? manualSteps(remaining, provider, config)
    : `resources with ref ${removal.ref} in ${removal.location} of ${removal.scope}`

/** The finding stays open until the deletion is verified. */
const requestManualDeletion = (
  tx: Tx,
  { removal, attempt }: Pass,
  message: string,
  error: string | null,
  remaining: readonly Member[],
): Promise<void> =>
  reportOnInstance(tx, removal, 'removal-needs-person', message, { attempt: attempt.id, error, left: remaining.map((one) => one.nativeId) })

export const giveUp = async (pass: Pass, step: GiveUpStep): Promise<void> => {
  const { context, removal, provider, backendMissing } = pass
  const error = redact(step.why)
  if (step.reappeared) await reportReappeared(pass, step.reappeared)
  // Of a group that was never bound, only the machine is recorded, but an operator must delete all of it.
  const seen = provider?.inspect !== undefined && removal.identity === null ? await readRemaining(context, pass, pass.lock.signal) : null
  await context.store.write(async (tx) => {
    const locked = await lockAll(tx, [pass])
    if (!locked.has(pass)) return
    const row = await markExhausted(tx, removal, { ...step, why: error }, step.isUnverified ? 0 : 1, seen)
    await markGaveUp(tx, [removal.instance_id])
    const lists = provider?.list !== undefined && !backendMissing && unlistedOf(removal).length === 0
    const code = giveUpCode({ mode: pass.facts.mode, lists, protectedBy: await protectedBy(tx, pass), contradiction: step.isContradicted })
    const payload = { name: removal.name, id: removal.instance_id, backend: removal.backend, minutes: backendMissing ? 0 : 15, error }
    if (code === 'terminate.gave-up.cleanup-retries') return appendEvents(tx, [event(tx, code, payload, about(pass, locked.get(pass)))])
    const remaining = remainingOf(row, identityOf(pass.attempt))
    const manual = event(tx, code, { ...payload, how: howToDelete(pass, remaining) }, about(pass, locked.get(pass)))
    await appendEvents(tx, [manual])
    await requestManualDeletion(tx, pass, manual.message, error, remaining)
  })
}

/** Schedules the next check of an exhausted removal. If an operator has deleted some members, the finding is updated to list the rest. */
export const checkLater = async (pass: Pass, readsRemaining: boolean): Promise<void> => {
  const { removal } = pass
  const seen = readsRemaining ? await readRemaining(pass.context, pass, pass.lock.signal) : null
  await ifLocked(pass, async (tx) => {
    const machine = identityOf(pass.attempt)
    const remaining = remainingOf(await markChecked(tx, removal, seen), machine)
    if (remaining.length === remainingOf(removal, machine).length) return
    const findings = await findingsAbout(tx, 'instance', removal.instance_id)
    if (!findings.some((one) => one.code === 'removal-needs-person' && one.state === 'open')) return
    const message = `Retries for box ${removal.name} (${removal.instance_id}) are exhausted: ${removal.error ?? 'no reason recorded'}. Still to be terminated manually: ${howToDelete(pass, remaining)}`
    await requestManualDeletion(tx, pass, message, removal.error, remaining)
  })
}

/** Returns a changed orphan to the sweeps, with a new quarantine. */
export const writeDropped = async (tx: Tx, pass: Pass, { why, seenPower }: Step & { kind: 'drop' }): Promise<void> => {
  const locked = await lockAll(tx, [pass])
  if (!locked.has(pass)) return
  const { removal } = pass
  await markDropped(tx, removal, why)
  await updateAttempt(tx, removal.attempt_id, { power: nextPowerHistory(pass.attempt.power, seenPower) })
  await restartQuarantine(tx, removal.attempt_id, removal.scope)
  await resolveFailures(tx, removal)
  await appendEvents(tx, [event(tx, 'removal.dropped', { why }, about(pass, locked.get(pass)))])
  const unlisted = unlistedOf(removal).map(memberText)
  if (unlisted.length === 0) return
  const message = `the removal was dropped (${why}), and no sweep can find ${unlisted.join(', ')}, which has no tags`
  await reportOnInstance(tx, removal, 'removal-needs-person', message, { attempt: pass.attempt.id, error: why })
}
