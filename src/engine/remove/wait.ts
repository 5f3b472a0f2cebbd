/** Performs a wait step: unlocks the row until it is due again, and reports why. */
import { redact } from '../../lib/redact.ts'
import { notVisibleYetText } from '../../model/provision/absence.ts'
import { blockingHold } from '../../model/removal/blocks.ts'
import { hasFailedLong, longFailingMs, nextTryMs } from '../../model/removal/retry.ts'
import type { WaitStep } from '../../model/removal/steps.ts'
import { appendEvents } from '../../store/events.ts'
import { holdById } from '../../store/holds.ts'
import type { LeaseRow } from '../../store/leases.ts'
import * as writes from '../../store/removal-writes.ts'
import type { Tx } from '../../store/store.ts'
import { missingProvider } from '../context.ts'
import { outOfReachMs } from '../backends/reachability.ts'
import { event, reportFinding } from '../record.ts'
import { checkLater } from './give-up.ts'
import { reportKept } from './kept.ts'
import { about, expireLive, ifLocked, lockAll, notifyLease, reportOnInstance, type Pass } from './pass.ts'
import { reportReappeared } from './progress.ts'
import { isExpiryPaused } from '../../store/expiry-time.ts'

/** How soon an invisible resource is read again, in case it shows before its consistency window ends. */
const invisibleRecheckMs = 15_000

const withLease = (pass: Pass, write: (tx: Tx, lease: LeaseRow | undefined) => Promise<void>): Promise<void> =>
  pass.context.store.write(async (tx) => {
    const locked = await lockAll(tx, [pass])
    if (locked.has(pass)) await write(tx, locked.get(pass))
  })

/** The lease keeps its state and shows the error. A finding opens after an hour of failures, or at once if only a person can help. */
const writeFailure = async (tx: Tx, pass: Pass, lease: LeaseRow | undefined, step: WaitStep & { reason: 'failed' }): Promise<void> => {
  const [{ removal }, { contradiction }, error] = [pass, step, redact(step.why)]
  const failures = removal.failures + 1
  const retryAt = tx.now + nextTryMs(pass.facts.removal.kind, failures)
  const firstFailedAt = await writes.markFailed(tx, removal, { ...step, why: error }, retryAt)
  if (pass.facts.reads.account) await writes.markAccountUnread(tx, removal)
  await appendEvents(tx, [event(tx, 'removal.failed', { failures, error, retryAt: new Date(retryAt).toISOString() }, about(pass, lease))])
  if (hasFailedLong({ failures, failedAt: tx.now, firstFailedAt }))
    await reportOnInstance(
      tx,
      removal,
      'removal-stuck',
      `the removal has been failing since ${new Date(firstFailedAt).toISOString()}: ${error}`,
    )
  if (contradiction === null && step.refusal === 'blocked') {
    const message = `the deletion of ${removal.name} is ${error}. It is retried, and succeeds once that is lifted`
    await reportOnInstance(tx, removal, 'removal-needs-person', message, { error, refusal: step.refusal })
  }
  if (contradiction === null) return
  await reportFinding(tx, {
    code: 'contradiction',
    project: removal.project,
    scope: removal.scope,
    target: { type: 'resource', id: contradiction, name: contradiction },
    message: error,
    evidence: { ref: removal.ref, removal: removal.id, instance: removal.instance_id, why: error },
  })
}

/** Another replica may have the provider, so a finding opens only after an hour, and not for a removal that would wait anyway. */
const writeNoProvider = async (tx: Tx, { removal, facts }: Pass): Promise<void> => {
  const why = missingProvider(removal.provider)
  await writes.unlockRemoval(tx, removal.id, tx.now + outOfReachMs, why)
  const isKept = facts.block !== null || removal.refusal === 'protected'
  if (isKept || tx.now - removal.opened_at < longFailingMs) return
  await reportOnInstance(tx, removal, 'removal-stuck', `the deletion of ${removal.name} is waiting, because ${why}`)
}

export const wait = async (pass: Pass, step: WaitStep): Promise<void> => {
  const { context, removal } = pass
  const unreachable = (why: string): void => context.log.debug({ removal: removal.id, why }, 'the account of a removal is unreachable')
  switch (step.reason) {
    case 'blocked':
      return withLease(pass, async (tx, lease) => {
        // Checked again when the hold expires, so that no view names a hold that has ended.
        const hold = blockingHold(pass.target, pass.holds, pass.frozenScopes)
        const by = redact(step.why)
        const endsAt = hold && !isExpiryPaused(tx, tx.now) ? (await holdById(tx, hold.id))?.until_at : null
        const row = await writes.markBlocked(tx, removal, { ...step, why: by }, endsAt ?? null)
        if (removal.held_by !== by) await appendEvents(tx, [event(tx, 'removal.held', { by }, about(pass, lease))])
        await reportKept(tx, pass, row, lease, step.signs ?? [])
      })
    case 'no-provider':
      unreachable(missingProvider(removal.provider))
      return withLease(pass, (tx) => writeNoProvider(tx, pass))
    case 'other-account':
      unreachable(step.why)
      await ifLocked(pass, (tx) => writes.markInOtherAccount(tx, removal, step, tx.now + outOfReachMs))
      return notifyLease(pass)
    case 'invisible':
      return ifLocked(pass, (tx) =>
        writes.markWaiting(tx, removal, notVisibleYetText(step.until), Math.max(tx.now, Math.min(step.until, tx.now + invisibleRecheckMs))),
      )
    case 'postponed':
      await withLease(pass, async (tx, lease) => {
        await writes.markPostponed(tx, removal, redact(step.why), step.until)
        await appendEvents(tx, await expireLive(tx, [[pass, lease]]))
      })
      return notifyLease(pass)
    case 'verifying':
    case 'quick-retry':
      if (step.reason === 'verifying') context.log.debug({ removal: removal.id }, 'deletion accepted, not verified yet')
      await ifLocked(pass, (tx) =>
        'why' in step ? writes.markQuickRetry(tx, removal, redact(step.why), step.afterMs) : writes.markPolled(tx, removal, step.afterMs),
      )
      return step.afterMs === 0 ? context.signals.wake('remove') : undefined
    case 'throttled':
      return ifLocked(pass, (tx) => writes.markThrottled(tx, removal, pass.facts.removal.kind === 'unleased'))
    case 'failed':
      if (step.reappeared) await reportReappeared(pass, step.reappeared)
      await withLease(pass, (tx, lease) => writeFailure(tx, pass, lease, step))
      return notifyLease(pass)
    case 'exhausted':
      return checkLater(pass, step.readsRemaining)
  }
}
