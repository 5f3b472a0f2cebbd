/** Explains a removal from its stored state: what blocks it, and when it ends. */
import { waitText } from '../../model/budget.ts'
import type { Blocker } from '../../model/explain.ts'
import { enableDeleteMode, reportOnly, stamp, step, whileBlocked, type Outlook } from '../../model/explain-outlook.ts'
import type { SweepMode } from '../../model/settings/sweep.ts'
import { baselineOf, identitiesOf, progressOf, remainingTexts, stoppedOf } from '../../model/removal/record.ts'
import { canWithdraw, isOrphanCause } from '../../model/removal/state.ts'
import { awaitsAcknowledgement } from '../../model/removal/stopped.ts'
import { stopText } from '../../model/stop.ts'
import { waitsUntil } from '../../store/due.ts'
import type { FreezeRow, HoldRow } from '../../store/holds.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { StopRow } from '../../store/stops.ts'
import type { Conclusion } from './types.ts'

/** Stops, freezes and holds block every removal, whatever ordered it. */
export const obstacles = (holds: readonly HoldRow[], freezes: readonly FreezeRow[], stops: readonly StopRow[] = []): Blocker[] => [
  ...stops.map((one) => ({
    what: stopText(one.code, one.scope),
    until: null,
    lift: step(
      'admin installation adopt --original-is-stopped --reason TEXT',
      'resume deletions, once no coordinator uses the other database',
    ),
  })),
  ...freezes.map((one) => ({
    what: `freeze of ${one.scope === '*' ? 'all scopes' : one.scope}: ${one.reason}`,
    until: null,
    lift: step(`freeze --lift${one.scope === '*' ? '' : ` --scope ${one.scope}`}`, 'resume deletions'),
  })),
  ...holds.map((one) => ({
    what: `hold ${one.id} on ${one.target_type} ${one.target_id}: ${one.reason}`,
    until: one.until_at,
    lift: step(`hold remove ${one.id}`, 'allow deletion'),
  })),
]

/** @param key names the receipt */
export const deleted = (key: string, at: number | null): Outlook => ({
  result: `Already deleted. Deletion was verified${at === null ? '' : ` at ${stamp(at)}`}.`,
  next: [step(`receipt ${key}`, 'show the audit trail; no action is needed')],
})

const inspect = (removal: RemovalRow): string => step(`admin removals show ${removal.id}`, 'show the remaining resources and the next step')

const underWay = (removal: RemovalRow, result: string): Outlook => ({ result, next: [inspect(removal)] })

const fixCause = 'First fix the cause of the deletion error above.'

const givenUpOutlook = (removal: RemovalRow, mode: SweepMode): Outlook => {
  const retry = removal.lease_id === null ? inspect(removal) : step(`stop ${removal.lease_id}`, 'retry the deletion now')
  const next = isOrphanCause(removal.cause) ? [retry] : [fixCause, retry]
  return mode === 'delete'
    ? { result: 'Will be deleted once sweeps have found it as an orphan and its quarantine has ended.', next }
    : { ...reportOnly(mode), next: [...next, enableDeleteMode] }
}

export const final = 'nothing: this state is final. If a resource with this ref appears later, a sweep will evaluate it'

/** The call is waiting for its account's rate limit. */
export const waiting = (until: number): Blocker => ({ what: waitText(until), until })

const lastFailure = (removal: RemovalRow): Blocker => ({
  what: `failed deletion (consecutive failures: ${removal.failures}): ${removal.error ?? 'no reason recorded'}${removal.retry_at === null ? '' : '; backing off'}`,
  until: removal.retry_at,
})

/** Once retries are exhausted, the records alone make the resource an orphan, whether or not a sweep has seen it. */
const concludeGivenUp = (removal: RemovalRow, stops: readonly Blocker[], mode: SweepMode): Conclusion => ({
  verdict: 'orphan',
  reason: 'orphan.gave-up',
  text: isOrphanCause(removal.cause)
    ? 'The instance has ended. Its removal was dropped because the resource changed after the sweep.'
    : 'The instance has ended, and deletion retries are exhausted.',
  heldBack: [
    ...stops,
    ...(mode === 'delete' ? [] : [{ what: `sweep mode "${mode}", which deletes nothing`, until: null }]),
    { what: `last deletion error: ${removal.error ?? 'no reason recorded'}`, until: null },
  ],
  change:
    mode === 'delete'
      ? 'deletion by a sweep, or manual deletion, which is detected automatically'
      : `manual deletion, which is detected automatically${removal.lease_id === null ? '' : `; or a retry with leasehold stop ${removal.lease_id}`}`,
  outlook: givenUpOutlook(removal, mode),
})

/** The progress of a partly deleted group. The count includes members that Leasehold did not delete. */
const progressText = (removal: RemovalRow): string => {
  const gone = progressOf(removal).length
  if (gone === 0) return ''
  return ` partway: ${gone} of ${identitiesOf(removal).length} resources are gone; remaining: ${remainingTexts(removal, null).join(', ')}`
}

/** @param byMode the outlook if the sweep mode forbids the deletion */
const blockedRemoval = (removal: RemovalRow, stops: readonly Blocker[], byMode: Outlook | null): Outlook => {
  const resumes: Outlook = { result: 'Deletion resumes automatically.', next: [] }
  if (stops.length > 0) return whileBlocked(stops, byMode ?? resumes)
  return byMode ?? whileBlocked([{ what: '', until: null, lift: inspect(removal) }], resumes)
}

/** What an open removal waits for, and until when. */
export const concludeRemoval = (removal: RemovalRow, stops: readonly Blocker[], mode: SweepMode): Conclusion => {
  const base = { verdict: 'inFlight', reason: 'inFlight.removal-open' }
  if (removal.state === 'gone')
    return {
      verdict: 'gone',
      reason: null,
      text: 'The resource was deleted, and the deletion was verified.',
      heldBack: [],
      change: final,
      outlook: deleted(removal.id, removal.gone_at),
    }
  if (removal.state === 'closed')
    return {
      verdict: 'ended',
      reason: null,
      text: `${removal.closed_by ?? 'An unknown user'} closed the removal without verifying deletion: ${removal.closed_reason ?? 'no reason recorded'}.`,
      heldBack: [],
      change: 'manual deletion, or a sweep that finds the remaining resources as a complete group',
      outlook: underWay(removal, 'Deletion will not be retried. Delete any remaining resources manually.'),
    }
  if (removal.state === 'gave-up') return concludeGivenUp(removal, stops, mode)
  const forbidden =
    isOrphanCause(removal.cause) && mode !== 'delete' ? [{ what: `sweep mode "${mode}", which deletes nothing`, until: null }] : []
  // A protecting label from the removal's last read is recorded only in `held_by`.
  const label = removal.held_by !== null && stops.length === 0 && forbidden.length === 0 ? [{ what: removal.held_by, until: null }] : []
  const heldBack = [...stops, ...label, ...forbidden, ...(removal.failures > 0 && removal.error !== null ? [lastFailure(removal)] : [])]
  if (stops.length > 0 || label.length > 0 || forbidden.length > 0) {
    const withdraw = canWithdraw({ cause: removal.cause, state: removal.state, startedAt: removal.started_at, heldBy: removal.held_by })
    return {
      ...base,
      verdict: 'held',
      text: `Deletion was requested, but is blocked${progressText(removal)}.`,
      heldBack,
      change: `lifting the block, which resumes deletion immediately${withdraw ? `; or leasehold admin removals close ${removal.id}` : ''}`,
      outlook: blockedRemoval(removal, stops, forbidden.length > 0 ? reportOnly(mode) : null),
    }
  }
  if (removal.due_at === null)
    return {
      ...base,
      text: 'The removal needs manual review.',
      heldBack,
      change: !awaitsAcknowledgement(stoppedOf(removal))
        ? 'manual review: the removal-needs-person finding gives the cause'
        : `acknowledging the missing resources: leasehold admin removals show ${removal.id}`,
      outlook: underWay(removal, 'Will not be deleted until the removal has had a manual review.'),
    }
  const waits = waitsUntil(removal)
  if (waits !== null)
    return {
      ...base,
      text: "Deletion is waiting for the provider's rate limit.",
      heldBack: [waiting(waits), ...heldBack],
      change: `the rate limit allowing the call at ${stamp(waits)}`,
      outlook: underWay(removal, `Will be deleted at ${stamp(waits)}, when the provider's rate limit allows it.`),
    }
  if (removal.failures > 0 && removal.retry_at !== null)
    return {
      ...base,
      text: 'Deletion failed and will be retried.',
      heldBack,
      change: `the retry at ${stamp(removal.retry_at)}`,
      outlook: { result: `Will be deleted if the retry at ${stamp(removal.retry_at)} succeeds.`, next: [fixCause, inspect(removal)] },
    }
  if (removal.retry_at !== null && removal.retry_at === baselineOf(removal)?.vanished?.disksUntil)
    return {
      ...base,
      text: 'The machine vanished for an unknown cause, so its disks wait one grace period.',
      heldBack: [{ what: 'the grace period of the disks', until: removal.retry_at }],
      change: 'the end of the grace period, or a hold',
      outlook: {
        result: `The remaining resources will be deleted at ${stamp(removal.retry_at)}: ${remainingTexts(removal, null).join(', ')}.`,
        next: [step(`hold add ${removal.lease_id ?? removal.instance_id} --reason TEXT`, 'keep them')],
      },
    }
  if (removal.state !== 'verifying' && removal.failures === 0 && removal.error !== null)
    return {
      ...base,
      text: 'Deletion is waiting, and resumes automatically.',
      heldBack: [{ what: removal.error, until: null }],
      change: 'the end of the wait',
      outlook: underWay(removal, `Will be deleted ${removal.retry_at === null ? 'when the wait ends' : `at ${stamp(removal.retry_at)}`}.`),
    }
  if (removal.state === 'verifying') {
    const what = 'verification of the deletion'
    const next = removal.lock_owner === null ? `; next check at ${stamp(removal.due_at)}` : ''
    return {
      ...base,
      text: 'The provider accepted the deletion.',
      heldBack: [{ what, until: null }],
      change: `verification of the deletion${next}`,
      outlook: underWay(removal, 'Is being deleted now. Verification is pending.'),
    }
  }
  return {
    ...base,
    text: 'Deletion is in progress.',
    heldBack,
    change: 'verification of the deletion, or failure of this attempt',
    outlook: underWay(removal, 'Is being deleted now.'),
  }
}
