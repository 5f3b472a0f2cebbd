/** What follows from our own rows alone, where no sweep has judged: in the words of verdicts, with what holds it back and what would change it. */
import { waitText } from '../../model/budget.ts'
import { stuckAt } from '../../model/sweep/evidence.ts'
import type { HeldBack } from '../../model/explain.ts'
import { enableDeleteMode, outlooks, reportOnly, stamp, step, whileBlocked, type Outlook } from '../../model/explain-outlook.ts'
import { isLive } from '../../model/lease.ts'
import type { SweepMode } from '../../model/settings/sweep.ts'
import { asksWhy } from '../../model/removal/stopped.ts'
import { stopText } from '../../model/stop.ts'
import { verdictReasons } from '../../model/sweep/verdict-reasons.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { waitsUntil } from '../../store/due.ts'
import type { CompactedRow } from '../../store/compacted.ts'
import type { FreezeRow, HoldRow } from '../../store/holds.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { StopRow } from '../../store/stops.ts'
import { canWithdraw, isFound, isOpenRemoval } from '../../model/removal/index.ts'
import { baselineOf, identitiesOf, leftTexts, progressOf, stoppedOf } from '../remove/row.ts'
import type { Owner } from './owner.ts'
import { absentText, endOfLife } from './owner-tree.ts'
import type { Conclusion } from './told.ts'

/** Stops, freezes and holds block every removal, whatever ordered it. */
export const obstacles = (holds: readonly HoldRow[], freezes: readonly FreezeRow[], stops: readonly StopRow[] = []): HeldBack[] => [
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
  const next = isFound(removal.cause) ? [retry] : [fixCause, retry]
  return mode === 'delete'
    ? { result: 'Will be deleted once sweeps have found it as an orphan and its quarantine has ended.', next }
    : { ...reportOnly(mode), next: [...next, enableDeleteMode] }
}

const final = 'nothing: this state is final. If a resource with this ref appears later, a sweep will evaluate it'

/** The rate of its account has no room for its call. */
const waiting = (until: number): HeldBack => ({ what: waitText(until), until })

const lastFailure = (removal: RemovalRow): HeldBack => ({
  what: `failed deletion (consecutive failures: ${removal.failures}): ${removal.error ?? 'no reason recorded'}${removal.retry_at === null ? '' : '; backing off'}`,
  until: removal.retry_at,
})

/** orphans R91: an orphan by our own rows, whatever a sweep has seen of it. */
const concludeGivenUp = (removal: RemovalRow, stops: readonly HeldBack[], mode: SweepMode): Conclusion => ({
  verdict: 'orphan',
  reason: 'orphan.gave-up',
  text: isFound(removal.cause)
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

/** After a fork its end is the other installation's matter, and no word of this database is a ground to touch it (decisions 6). */
export const concludeLeft = (leftTo: string): Conclusion => ({
  verdict: 'foreign',
  reason: 'foreign.former-installation',
  text: verdictReasons['foreign.former-installation'].text,
  heldBack: [{ what: `database fork: the resource belongs to installation ${leftTo} and may be in use there`, until: null }],
  change: `nothing here: the coordinator of installation ${leftTo} manages the resource; check there before deleting it manually`,
  outlook: { ...outlooks.foreign, next: [`Manage the resource through the coordinator of installation ${leftTo}.`] },
})

/** The progress of a partly deleted group. The count includes members that Leasehold did not delete. */
const standsText = (removal: RemovalRow): string => {
  const gone = progressOf(removal).length
  if (gone === 0) return ''
  return ` partway: ${gone} of ${identitiesOf(removal).length} resources are gone; remaining: ${leftTexts(removal, undefined).join(', ')}`
}

/** @param byMode the outlook if the sweep mode forbids the deletion */
const blockedRemoval = (removal: RemovalRow, stops: readonly HeldBack[], byMode: Outlook | null): Outlook => {
  const resumes: Outlook = { result: 'Deletion resumes automatically.', next: [] }
  if (stops.length > 0) return whileBlocked(stops, byMode ?? resumes)
  return byMode ?? whileBlocked([{ what: '', until: null, lift: inspect(removal) }], resumes)
}

/** What an open removal waits for, and until when. */
export const concludeRemoval = (removal: RemovalRow, stops: readonly HeldBack[], mode: SweepMode): Conclusion => {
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
    isFound(removal.cause) && mode !== 'delete' ? [{ what: `sweep mode "${mode}", which deletes nothing`, until: null }] : []
  // A label that its last read showed is known to nobody else.
  const label = removal.held_by !== null && stops.length === 0 && forbidden.length === 0 ? [{ what: removal.held_by, until: null }] : []
  const heldBack = [...stops, ...label, ...forbidden, ...(removal.failures > 0 && removal.error !== null ? [lastFailure(removal)] : [])]
  if (stops.length > 0 || label.length > 0 || forbidden.length > 0) {
    const withdraw = canWithdraw({ cause: removal.cause, state: removal.state, startedAt: removal.started_at, heldBy: removal.held_by })
    return {
      ...base,
      verdict: 'held',
      text: `Deletion was requested, but is blocked${standsText(removal)}.`,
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
      change: !asksWhy(stoppedOf(removal))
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
        result: `The remaining resources will be deleted at ${stamp(removal.retry_at)}: ${leftTexts(removal, undefined).join(', ')}.`,
        next: [step(`hold add ${removal.lease_id ?? removal.instance_id} --reason TEXT`, 'keep them')],
      },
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

const concludeLive = (lease: LeaseRow): Pick<Conclusion, 'heldBack' | 'change' | 'outlook'> => {
  const end = endOfLife(lease)
  const heldBack = [{ what: `active lease ${lease.id} of ${lease.owner}`, until: lease.expires_at }]
  const renewable = lease.expires_at < end
  const outlook: Outlook = {
    result: `Will be deleted when the lease expires at ${stamp(lease.expires_at)}. ${renewable ? `Heartbeats can postpone this until ${stamp(end)}` : 'This is its TTL, which heartbeats cannot extend'}.`,
    next: [
      renewable ? step(`heartbeat ${lease.id}`, 'renew the lease') : step(`hold add ${lease.id} --reason TEXT`, 'block the deletion'),
      step(`stop ${lease.id}`, 'delete the box now'),
      ...(lease.keep === 1 ? [step(`stop ${lease.id} --retain`, 'keep the box indefinitely; --keep does not prevent expiry')] : []),
    ],
  }
  if (!renewable) return { heldBack, outlook, change: `releasing the lease, or its TTL at ${stamp(end)}, which heartbeats cannot extend` }
  return {
    heldBack,
    outlook,
    change: `releasing the lease, a heartbeat before ${stamp(lease.expires_at)}, or expiry at that time; the TTL ends at ${stamp(end)}`,
  }
}

const retained = (lease: LeaseRow): Conclusion => ({
  verdict: 'held',
  reason: 'held.retained',
  text: `The lease was ${lease.keep === 1 ? 'created with --keep and later ' : ''}released, and its box was retained.`,
  heldBack: [
    {
      what: `retention by lease ${lease.id}, which has no time limit; no reminder is sent`,
      until: lease.retain_until,
    },
  ],
  change: `deleting the box: leasehold stop ${lease.id}`,
  outlook: {
    result: 'Will not be deleted automatically. The box is retained until you stop it.',
    next: [step(`stop ${lease.id}`, 'delete the box')],
  },
})

const concludeActive = (owner: Owner): Conclusion => {
  const { lease, instance } = owner
  if (lease !== null && lease.state === 'released' && lease.release_deletes === 0) return retained(lease)
  const tracked = { verdict: 'tracked', reason: 'tracked.bound', text: 'The box is in active use.' }
  if (instance !== null && instance.wiping_since !== null)
    return {
      ...tracked,
      text: `The box is being wiped for fleet ${instance.fleet}.`,
      heldBack: [],
      change: 'verification of the wipe, or deletion of the box',
      outlook: {
        result: 'Will return to its fleet if the wipe is verified, and be deleted otherwise.',
        next: [step(`explain ${instance.project}/${instance.fleet}`, 'check the fleet')],
      },
    }
  if (lease === null && instance?.fleet != null)
    return {
      ...tracked,
      text: `The box is ready in the warm pool of fleet ${instance.fleet}.`,
      heldBack: [],
      change: `a lease on the box, or a change to its fleet: leasehold explain ${instance.project}/${instance.fleet}`,
      outlook: {
        result: 'Will be deleted only when its fleet replaces it, shrinks or is deleted.',
        next: [step(`explain ${instance.project}/${instance.fleet}`, 'check the fleet')],
      },
    }
  if (lease === null)
    return {
      ...tracked,
      heldBack: [],
      change: 'the end of its instance',
      outlook: { result: 'Will not be deleted while its instance is active.', next: [] },
    }
  const kept = lease.keep === 1 ? ' Its lease was created with --keep.' : ''
  if (isLive(lease.state)) return { ...tracked, text: `${tracked.text}${kept}`, ...concludeLive(lease) }
  return {
    ...tracked,
    heldBack: [],
    change: `the deletion that follows the end of lease ${lease.id}`,
    outlook: {
      result: 'Will be deleted shortly: its lease has ended.',
      next: [step(`status ${lease.id} --wait`, 'wait for the deletion')],
    },
  }
}

const newestOpen = (owner: Owner): AttemptRow | undefined => owner.attempts.filter((one) => one.outcome === 'open').at(-1)

const stuckAtOf = (attempt: AttemptRow): number => stuckAt({ openedAt: attempt.opened_at, deadlineAt: attempt.deadline_at })

const concludePending = (owner: Owner, now: number): Conclusion => {
  const open = newestOpen(owner)
  const until = open ? stuckAtOf(open) : null
  const stuck = until !== null && now >= until
  const waits = owner.instance === null ? null : waitsUntil(owner.instance)
  const ends = owner.lease && isLive(owner.lease.state) ? `, or expiry of lease ${owner.lease.id} at ${stamp(owner.lease.expires_at)}` : ''
  return {
    verdict: 'inFlight',
    reason: stuck ? 'inFlight.stuck' : 'inFlight.pending',
    text: stuck ? 'Creation has taken more than twice the timeout of an attempt.' : 'The box is being created.',
    heldBack: [
      ...(waits === null ? [] : [waiting(waits)]),
      ...(open ? [{ what: `create attempt ${open.number} in progress`, until: stuck ? null : until }] : []),
    ],
    change: `${open ? `the end of attempt ${open.number}` : 'its first attempt'}${ends}`,
    outlook: {
      result: 'No deletion is scheduled: the box is still being created.',
      next: owner.lease
        ? [step(`status ${owner.lease.id} --wait`, 'wait until it is ready'), step(`stop ${owner.lease.id}`, 'cancel and delete it')]
        : [],
    },
  }
}

/** Its rows were let go of after their time, which is done only with what was proved gone. */
const concludeCompacted = (row: CompactedRow): Conclusion => {
  const what =
    row.lease_id === null ? `instance ${row.instance_id}` : `lease ${row.lease_id} (${row.slug}) of ${row.owner ?? 'an unknown owner'}`
  return {
    verdict: 'gone',
    reason: null,
    text: `The ${what} ended at ${stamp(row.ended_at)}, and its deletion was verified. Its records were compacted at ${stamp(row.compacted_at)}; the ref, removals and audit records are kept.`,
    heldBack: [],
    change: final,
    outlook: deleted(row.ref, null),
  }
}

/** @param stops what stops removals of it */
export const concludeOwner = (owner: Owner, stops: readonly HeldBack[], mode: SweepMode, now: number): Conclusion => {
  const { instance, lease } = owner
  const open = owner.removals.findLast((one) => isOpenRemoval(one.state)) ?? owner.removals.findLast((one) => one.state === 'gave-up')
  const closed = owner.removals.findLast((one) => one.state === 'closed' && one.closed_at !== null)
  if (instance === null && owner.compacted !== null && !open) return concludeCompacted(owner.compacted)
  if (instance === null)
    return {
      verdict: 'unknown',
      reason: null,
      text: 'The instance record is missing, and no sweep has evaluated any remaining resources.',
      heldBack: [],
      change: 'a sweep: leasehold sweep, or leasehold sweep --dry-run',
      outlook: outlooks.undecided,
    }
  switch (instance.state) {
    case 'pending':
      return concludePending(owner, now)
    case 'provisioning':
    case 'idle':
    case 'busy': {
      const active = concludeActive(owner)
      const outlook = active.outlook && stops.length > 0 ? whileBlocked(stops, active.outlook) : active.outlook
      return { ...active, outlook, heldBack: [...active.heldBack, ...stops] }
    }
    case 'terminating':
      if (open) return concludeRemoval(open, stops, mode)
      return {
        verdict: 'inFlight',
        reason: 'inFlight.terminating',
        text: 'The instance has ended. Leasehold is checking for resources that its create attempts may have left.',
        heldBack: owner.attempts
          .filter((one) => one.outcome !== 'absent')
          .map((one) => ({ what: `attempt ${one.number} is ${one.outcome} and may have created a resource`, until: instance.due_at })),
        change: 'verification that no resource exists, or deletion of any that is found',
        outlook: {
          result: 'Any resource that is found will be deleted.',
          next: [step(`events --follow --target ${instance.id}`, 'follow progress; no action is needed')],
        },
      }
    case 'terminated':
      if (open) return concludeRemoval(open, stops, mode)
      if (closed && owner.attempts.some((one) => one.outcome === 'abandoned')) return concludeRemoval(closed, stops, mode)
      if (lease !== null && isLive(lease.state))
        return {
          verdict: 'held',
          reason: 'held.live-lease',
          text: 'The lease is still live, although its instance has ended.',
          ...concludeLive(lease),
        }
      return {
        verdict: 'gone',
        reason: null,
        text: 'The instance has ended, and the provider confirmed that its resources are gone.',
        heldBack: [],
        change: final,
        outlook: deleted(lease?.id ?? owner.ref, instance.terminated_at),
      }
  }
}

/** One attempt by itself. Null: what its instance is, it is. */
export const concludeAttempt = (
  owner: Owner,
  attempt: AttemptRow,
  stops: readonly HeldBack[],
  mode: SweepMode,
  now: number,
): Conclusion | null => {
  const removal = owner.removals.findLast((one) => one.attempt_id === attempt.id)
  if (removal) return concludeRemoval(removal, stops, mode)
  switch (attempt.outcome) {
    case 'bound':
      return null
    case 'open': {
      const until = stuckAtOf(attempt)
      return {
        verdict: 'inFlight',
        reason: now >= until ? 'inFlight.stuck' : 'inFlight.attempt-open',
        text: 'The create attempt is in progress.',
        heldBack: [{ what: 'a create attempt that may still produce a resource', until: now >= until ? null : until }],
        change: 'the outcome of the attempt: bound, absent or abandoned',
        outlook: outlooks.undecided,
      }
    }
    case 'absent':
      return {
        verdict: 'gone',
        reason: null,
        text: `The attempt has ended: ${absentText(attempt)}.`,
        heldBack: [],
        change: 'nothing: if a resource appears later, a sweep will evaluate it',
        outlook: { result: 'Nothing to delete.', next: ['No action is needed.'] },
      }
    case 'abandoned':
      return {
        verdict: 'unknown',
        reason: null,
        text: 'The attempt was abandoned and may have created a resource.',
        heldBack: [],
        change: 'a sweep that finds the resource',
        outlook: outlooks.undecided,
      }
  }
}
