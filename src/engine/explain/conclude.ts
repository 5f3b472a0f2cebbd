/** Explains an instance, its lease or one of its attempts from their stored state, without a sweep's verdict. */
import { stuckAt } from '../../model/sweep/evidence.ts'
import type { Blocker } from '../../model/explain.ts'
import { outlooks, stamp, step, whileBlocked, type Outlook } from '../../model/explain-outlook.ts'
import { isLive } from '../../model/lease.ts'
import type { SweepMode } from '../../model/settings/sweep.ts'
import { verdictReasons } from '../../model/sweep/verdict-reasons.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { waitsUntil } from '../../store/due.ts'
import type { CompactedRow } from '../../store/compacted.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import { concludeRemoval, deleted, final, waiting } from './conclude-removal.ts'
import type { Owner } from './owner.ts'
import { absentText, endOfLife } from './owner-tree.ts'
import type { Conclusion } from './types.ts'

/** After a fork, the resource belongs to the other installation, and no record in this database justifies deleting it. */
export const concludeForked = (leftTo: string): Conclusion => ({
  verdict: 'foreign',
  reason: 'foreign.former-installation',
  text: verdictReasons['foreign.former-installation'].text,
  heldBack: [{ what: `database fork: the resource belongs to installation ${leftTo} and may be in use there`, until: null }],
  change: `nothing here: the coordinator of installation ${leftTo} manages the resource; check there before deleting it manually`,
  outlook: { ...outlooks.foreign, next: [`Manage the resource through the coordinator of installation ${leftTo}.`] },
})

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
  if (instance?.host_zone != null)
    return {
      ...tracked,
      text: 'This is a dedicated host.',
      heldBack: [],
      change: 'its release',
      outlook: {
        result: 'Will be released on request, or once it is idle if automatic release is on.',
        next: [step('admin hosts list', 'see when it will be released')],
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
      ...(owner.lease?.progress ? [{ what: owner.lease.progress, until: null }] : []),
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

/** Only instances whose deletion was verified are compacted. */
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

/** @param stops the holds, freezes and stops that block its removals */
export const concludeOwner = (owner: Owner, stops: readonly Blocker[], mode: SweepMode, now: number): Conclusion => {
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
      const booting = lease?.state === 'provisioning' && lease.progress !== null ? { text: `The box is booting: ${lease.progress}.` } : {}
      const active = { ...concludeActive(owner), ...booting }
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

/** Explains one attempt. Null: the attempt is bound, so the instance's conclusion applies. */
export const concludeAttempt = (
  owner: Owner,
  attempt: AttemptRow,
  stops: readonly Blocker[],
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
