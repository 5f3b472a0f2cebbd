/** Explains an instance, its lease or one of its attempts from their stored state, without a sweep's verdict. */
import { stuckAt } from '../../model/sweep/evidence.ts'
import { outlooks, stamp, step, whileBlocked, type Outlook } from '../../model/explain/outlook.ts'
import { capSeconds } from '../../model/lease/clocks.ts'
import { isLive } from '../../model/lease/index.ts'
import { abandonedByForkText } from '../../model/installation/stop.ts'
import { verdictReasons } from '../../model/sweep/verdict-reasons.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { waitsUntil } from '../../store/due.ts'
import type { CompactedRow } from '../../store/compacted.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { isOpenRemoval, isOverRemoval } from '../../model/removal/state.ts'
import { concludeRemoval, deleted, final, waiting } from './conclude-removal.ts'
import type { Owner } from './owner.ts'
import { absentText, endOfLife } from './owner-tree.ts'
import { blocksOfAttempt, boundAttemptOf, withBackstopOf, type Scene } from './scene.ts'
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

/** The original has no record of a box that the copy created before it was forked. */
export const concludeAbandoned = (leftTo: string): Conclusion => ({
  ...concludeForked(leftTo),
  text: `The box is tagged for installation ${leftTo}, but was created by this copy of its database.`,
  heldBack: [{ what: 'database fork: neither installation manages the box', until: null }],
  change: `nothing here: ${abandonedByForkText}`,
  outlook: { ...outlooks.foreign, next: [`Unless installation ${leftTo} lists the box, delete it at the provider.`] },
})

const canExtend = (lease: LeaseRow, provider: Scene['provider']): boolean =>
  lease.ttl_seconds < capSeconds && (provider?.rearm !== undefined || provider?.backstop === 'none')

const concludeLive = (lease: LeaseRow, provider: Scene['provider']): Pick<Conclusion, 'heldBack' | 'change' | 'outlook'> => {
  const end = endOfLife(lease)
  const heldBack = [{ what: `active lease ${lease.id} of ${lease.owner_name ?? lease.owner}`, until: lease.expires_at }]
  const renewable = lease.expires_at < end
  const outlook: Outlook = {
    result: `Will be deleted when the lease expires at ${stamp(lease.expires_at)}. ${renewable ? `Heartbeats can postpone this until ${stamp(end)}` : 'This is its TTL, which heartbeats cannot extend'}.`,
    next: [
      renewable ? step(`heartbeat ${lease.id}`, 'renew the lease') : step(`hold add ${lease.id} --reason TEXT`, 'block the deletion'),
      ...(!renewable && canExtend(lease, provider) ? [step(`extend ${lease.id} --by 1h`, 'or extend the TTL')] : []),
      step(`stop ${lease.id}`, 'delete the box now'),
      ...(lease.keep === 1 ? [step(`stop ${lease.id} --retain`, 'keep the box indefinitely; --keep does not prevent expiry')] : []),
    ],
    at: lease.expires_at,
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

const concludeActive = ({ owner, provider }: Scene): Conclusion => {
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
      change: 'the end of its use',
      outlook: { result: 'Will not be deleted while it is in use.', next: [] },
    }
  const kept = lease.keep === 1 ? ' Its lease was created with --keep.' : ''
  if (isLive(lease.state)) return { ...tracked, text: `${tracked.text}${kept}`, ...concludeLive(lease, provider) }
  return {
    ...tracked,
    heldBack: [],
    change: `the deletion that follows the end of lease ${lease.id}`,
    outlook: {
      result: 'Will be deleted shortly: its lease has ended.',
      at: owner.readAt,
      next: [step(`status ${lease.id} --wait`, 'wait for the deletion')],
    },
  }
}

/** A check or a complete sweep has missed the machine, and a second check decides. */
const withAbsence = ({ owner: { instance, lease, findings } }: Scene, active: Conclusion): Conclusion => {
  const since = instance?.not_found_since ?? findings.find((row) => row.code === 'not-seen')?.first_seen_at
  if (since === undefined) return active
  const then = lease === null ? 'its' : 'the lease fails and its'
  return {
    ...active,
    text: `The provider did not show the machine at ${stamp(since)}. It was probably deleted outside Leasehold.`,
    outlook: {
      result: `Probably gone already. Once another check confirms that, ${then} remaining resources are cleaned up.`,
      next: [step('sweep', 'check again now'), ...(lease ? [step(`stop ${lease.id}`, 'or end the lease now')] : [])],
    },
  }
}

/** Adds what would block or fail the deletion of a box that is in use, and its backstop. */
const withObstacles = (scene: Scene, active: Conclusion): Conclusion => {
  const { owner, now } = scene
  const attempt = boundAttemptOf(owner)
  const blocks = blocksOfAttempt(scene, attempt)
  let { outlook } = active
  const known = scene.problems.length > 0 ? scene.problems : scene.otherFailure ? [scene.otherFailure] : []
  const problems = outlook?.at === undefined ? [] : known
  if (outlook && problems[0]?.lift)
    outlook = {
      ...outlook,
      result: `${outlook.result} If the account problem below persists, the deletion will fail and be retried.`,
      next: [problems[0].lift, ...outlook.next],
      mayFail: true,
    }
  if (outlook && blocks.length > 0) {
    const blocked = whileBlocked(blocks, outlook, now)
    const expiry =
      owner.lease && isLive(owner.lease.state) && !blocked.result.includes(stamp(owner.lease.expires_at)) ? owner.lease.expires_at : null
    outlook =
      expiry === null ? blocked : { ...blocked, result: `${blocked.result} This assumes that the lease expires at ${stamp(expiry)}.` }
  }
  const concluded = { ...active, outlook, heldBack: [...blocks, ...problems, ...active.heldBack] }
  if (owner.lease === null || owner.instance?.wiping_since != null) return concluded
  return withBackstopOf(scene, concluded, { attempt, isPostponed: blocks.length > 0 || active.reason === 'held.retained' })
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
const concludeCompacted = (row: CompactedRow & { ownerName?: string }): Conclusion => {
  const what =
    row.lease_id === null
      ? `box ${row.instance_id}`
      : `lease ${row.lease_id} (${row.slug}) of ${row.ownerName ?? row.owner ?? 'an unknown owner'}`
  return {
    verdict: 'gone',
    reason: null,
    text: `The ${what} ended at ${stamp(row.ended_at)}, and its deletion was verified. Its records were compacted at ${stamp(row.compacted_at)}; the ref, removals and audit records are kept.`,
    heldBack: [],
    change: final,
    outlook: deleted(row.ref, null),
  }
}

export const concludeOwner = (scene: Scene): Conclusion => {
  const { owner, now } = scene
  const { instance, lease } = owner
  // The box's own removal comes before those of earlier attempts.
  const unfinished = owner.removals.filter((one) => !isOverRemoval(one.state))
  const own = unfinished.filter((one) => one.attempt_id === instance?.attempt_id)
  const open = [own, unfinished].flatMap((some) => some.findLast((one) => isOpenRemoval(one.state)) ?? some.at(-1) ?? [])[0]
  const closed = owner.removals.findLast((one) => one.state === 'closed' && one.closed_at !== null)
  if (instance === null && owner.compacted !== null && !open) return concludeCompacted(owner.compacted)
  if (instance === null)
    return {
      verdict: 'unknown',
      reason: null,
      text: 'The box record is missing, and no sweep has evaluated any remaining resources.',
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
      return withAbsence(scene, withObstacles(scene, { ...concludeActive(scene), ...booting }))
    }
    case 'terminating':
      if (open) return concludeRemoval(scene, open)
      return {
        verdict: 'inFlight',
        reason: 'inFlight.terminating',
        text: 'The box is no longer wanted. Leasehold is checking for resources that its create attempts may have left.',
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
      if (open) return concludeRemoval(scene, open)
      if (closed && owner.attempts.some((one) => one.outcome === 'abandoned')) return concludeRemoval(scene, closed)
      if (lease !== null && isLive(lease.state))
        return {
          verdict: 'held',
          reason: 'held.live-lease',
          text: 'The lease is still live, although its box is recorded as ended.',
          ...concludeLive(lease, scene.provider),
        }
      return {
        verdict: 'gone',
        reason: null,
        text: 'The provider confirmed that the box and its resources are gone.',
        heldBack: [],
        change: final,
        outlook: deleted(lease?.id ?? owner.ref, instance.terminated_at),
      }
  }
}

/** Explains one attempt. Null: the attempt is bound, so the instance's conclusion applies. */
export const concludeAttempt = (scene: Scene, attempt: AttemptRow): Conclusion | null => {
  const { owner, now } = scene
  const removal = owner.removals.findLast((one) => one.attempt_id === attempt.id)
  if (removal) return concludeRemoval(scene, removal)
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
