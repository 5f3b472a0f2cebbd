/** Performs a record step: the binding, the progress, and what a pass has learned about the members. */
import type { Identity } from '../../model/removal/identity.ts'
import { parseRemoval } from '../../model/removal/parse.ts'
import { mergeProgress } from '../../model/removal/progress.ts'
import { acknowledgedOf, goneOf, identitiesOf, namesIn, progressOf } from '../../model/removal/record.ts'
import { holdCommand, type Proof, type RecordStep } from '../../model/removal/steps.ts'
import { isLapsed, missingText } from '../../model/removal/stopped.ts'
import { identityColumns, recordMembers, updateAttempt } from '../../store/attempts.ts'
import { appendEvents } from '../../store/events.ts'
import * as writes from '../../store/removal-writes.ts'
import { removalsByIds, type RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { event } from '../record.ts'
import { recordProofs } from './audit.ts'
import { resolveFailures } from './findings.ts'
import { resourceKeysOf } from './load.ts'
import { about, ifLocked, notifyLease, type Pass } from './pass.ts'

/**
 * Withdraws an operator's acknowledgement that members are gone, because a read shows them.
 * @returns a message that says so; null if none was withdrawn
 */
const lapse = async (tx: Tx, pass: Pass, present: readonly Identity[]): Promise<string | null> => {
  const all = (await removalsByIds(tx, [pass.removal.id])).flatMap(acknowledgedOf)
  const lapsed = all.filter((one) => isLapsed(one, present))
  if (lapsed.length === 0) return null
  await writes.setAcknowledged(
    tx,
    pass.removal,
    all.filter((one) => !lapsed.includes(one)),
  )
  const [missing, by] = [lapsed.map(missingText).join(', '), [...new Set(lapsed.map((one) => one.by))].join(', ')]
  await appendEvents(tx, [event(tx, 'removal.acknowledgement-lapsed', { missing, by }, about(pass))])
  const [exist, their] = lapsed.length === 1 ? ['exists', 'its'] : ['exist', 'their']
  return `${missing} ${exist} although ${by} acknowledged ${their} absence, so the acknowledgement no longer applies`
}

export const reportReappeared = async (pass: Pass, member: Identity): Promise<void> => {
  pass.context.log.warn(
    { removal: pass.removal.id, member: member.nativeId },
    'a resource that was verified gone has reappeared; the removal stays open',
  )
  await ifLocked(pass, (tx) => lapse(tx, pass, [member]))
}

const writeBinding = async (tx: Tx, pass: Pass, step: RecordStep & { what: 'binding' }): Promise<RemovalRow | undefined> => {
  const { context, removal, attempt } = pass
  const { waitingDisks } = step
  await recordProofs(
    tx,
    step.absent.map((proof) => [removal, proof]),
  )
  await lapse(tx, pass, step.members)
  const disksUntil = waitingDisks?.length ? tx.now + context.sweepSettings(removal.provider).graceMs.value : null
  await writes.markBound(tx, removal, step.gone, step.members, { ...step.baseline, ...(waitingDisks ? { vanished: { disksUntil } } : {}) })
  const [bound] = await removalsByIds(tx, [removal.id])
  if (!bound || !waitingDisks || disksUntil === null) return bound
  // Announced now, so that the hold command is shown for the whole grace period.
  const until = new Date(disksUntil).toISOString()
  const events = waitingDisks.map((disk) =>
    event(
      tx,
      'removal.disk-waits',
      { cloudId: disk.nativeId, until, command: holdCommand(removal.provider, disk) },
      about({ removal: bound, attempt }),
    ),
  )
  await appendEvents(tx, events)
  return bound
}

/** @throws if the stored progress belongs to another sequence of deletions */
const writeProgress = async (tx: Tx, pass: Pass, { identity, proof }: Proof): Promise<void> => {
  const { removal } = pass
  const [stored] = await removalsByIds(tx, [removal.id])
  if (!stored) return
  if (stored.identity !== removal.identity) throw new Error(`removal ${removal.id} is now bound to different resources`)
  const merged = mergeProgress(progressOf(stored), [...progressOf(removal), namesIn(stored)(identity)])
  if (merged.kind === 'diverged') throw new Error(`removal ${removal.id}: ${merged.why}`)
  await writes.markProgress(tx, stored, merged.progress)
  if (stored.failures > 0) await resolveFailures(tx, stored)
  await recordProofs(tx, [[removal, { identity, proof }]])
  const left = identitiesOf(stored).length - goneOf({ ...stored, progress: JSON.stringify(merged.progress) }).length
  await appendEvents(tx, [event(tx, 'removal.member-gone', { cloudId: identity.nativeId, proof, left }, about(pass))])
}

const continueWith = (pass: Pass, row: RemovalRow | undefined): boolean => {
  if (row === undefined) return false
  pass.removal = row
  pass.facts.removal = parseRemoval(row, pass.config, pass.facts.removal.attempt)
  // A hold on any bound member now blocks the intent, also in this pass.
  pass.target = { ...pass.target, resourceKeys: resourceKeysOf(row, pass.attempt) }
  return true
}

/** @returns whether the pass continues */
export const record = async (pass: Pass, step: RecordStep): Promise<boolean> => {
  const { context, removal, facts } = pass
  switch (step.what) {
    case 'account-reached':
      return continueWith(pass, await ifLocked(pass, (tx) => writes.markAccountReached(tx, removal)))
    case 'machine':
      await context.store.write((tx) => updateAttempt(tx, pass.attempt.id, identityColumns(step.machine)))
      facts.reads.machine = step.machine
      return true
    case 'binding':
      // The members are read again, now against their baseline.
      facts.reads = { account: null }
      return continueWith(pass, await ifLocked(pass, (tx) => writeBinding(tx, pass, step)))
    case 'progress':
      await ifLocked(pass, (tx) => writeProgress(tx, pass, step))
      break
    case 'cascades':
      await ifLocked(pass, (tx) => writes.markCascades(tx, removal, step.cascades))
      break
    case 'labelled':
      await ifLocked(pass, async (tx) => {
        await recordMembers(tx, pass.attempt.id, step.members, { cascade: true, isSaved: true, labelledAt: tx.now })
        await writes.markWaiting(tx, removal, null, tx.now)
      })
      break
    case 'lapsed':
      await ifLocked(pass, async (tx) => writes.markWaiting(tx, removal, (await lapse(tx, pass, step.members)) ?? removal.error, tx.now))
  }
  context.signals.wake('remove')
  if (step.what === 'progress') notifyLease(pass)
  return false
}
