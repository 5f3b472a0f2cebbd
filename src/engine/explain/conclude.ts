/** Explains an instance, its lease or one of its attempts from their stored state, without a sweep's verdict. */
import { iso } from '../../lib/iso-time.ts'
import { closeCommand } from '../../model/account.ts'
import { stuckAt } from '../../model/sweep/evidence.ts'
import { withBlocks, withNotes, type Cause, type Outlook } from '../../model/explain/forecast.ts'
import { advice, holdStep, noAction, step, stopStep } from '../../model/explain/next-step.ts'
import { outlooks, undecided } from '../../model/explain/sweep-outlook.ts'
import { capSeconds } from '../../model/lease/clocks.ts'
import { isLive } from '../../model/lease/index.ts'
import { verdictReasons } from '../../model/sweep/verdict-reasons.ts'
import { isNewerThanBackup, type AttemptRow } from '../../store/attempts.ts'
import { waitsUntil } from '../../store/due.ts'
import type { CompactedRow } from '../../store/compacted.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { isOpenRemoval, isOverRemoval } from '../../model/removal/state.ts'
import { concludeRemoval, deleted, waiting } from './conclude-removal.ts'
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
  outlook: { ...outlooks.foreign, next: [advice(`Manage the resource through the coordinator of installation ${leftTo}.`)] },
})

/** The original has no record of a box that the copy created before it was forked. */
export const concludeAbandoned = (leftTo: string): Conclusion => ({
  ...concludeForked(leftTo),
  text: `The box is tagged for installation ${leftTo}, but was created by this copy of its database.`,
  heldBack: [{ what: 'database fork: neither installation manages the box', until: null }],
  outlook: { ...outlooks.foreign, next: [advice(`Unless installation ${leftTo} lists the box, delete it at the provider.`)] },
})

const canExtend = (lease: LeaseRow, provider: Scene['provider']): boolean =>
  lease.ttl_seconds < capSeconds && (provider?.rearm !== undefined || provider?.backstop === 'none')

const expiryOf = (lease: LeaseRow): Cause => ({
  condition: 'not-renewed',
  dueAt: lease.expires_at,
  latest: lease.expires_at,
  renewableUntil: Math.max(lease.expires_at, endOfLife(lease)),
})

export const liveOutlook = (lease: LeaseRow, provider: Scene['provider']): Outlook => {
  const renewable = lease.expires_at < endOfLife(lease)
  return {
    causes: [expiryOf(lease)],
    next: [
      renewable ? step(`heartbeat ${lease.id}`, 'renew the lease') : holdStep(lease.id, 'block the deletion'),
      ...(!renewable && canExtend(lease, provider) ? [step(`extend ${lease.id} --by 1h`, 'extend the TTL')] : []),
      stopStep(lease.id, 'delete the box now'),
      ...(lease.keep === 1 ? [step(`stop ${lease.id} --retain`, 'keep the box indefinitely; --keep does not prevent expiry')] : []),
    ],
  }
}

const concludeLive = (lease: LeaseRow, provider: Scene['provider']): Pick<Conclusion, 'heldBack' | 'outlook'> => ({
  heldBack: [{ what: `active lease ${lease.id} of ${lease.owner_name ?? lease.owner}`, until: lease.expires_at }],
  outlook: liveOutlook(lease, provider),
})

const retained = (lease: LeaseRow): Conclusion => ({
  verdict: 'held',
  reason: 'held.retained',
  text: `The lease was released, and its box was retained${lease.keep === 1 ? ' because of --keep or --retain' : ''}.`,
  heldBack: [{ what: `retention by lease ${lease.id}, which has no time limit`, until: null }],
  outlook: {
    standing: 'retained',
    notes: lease.retain_until === null ? [] : [`A reminder is due at ${iso(lease.retain_until)}, which deletes nothing.`],
    next: [stopStep(lease.id, 'delete the box')],
  },
})

const concludeActive = (scene: Scene): Conclusion => {
  const { owner, provider, fleetCause, now } = scene
  const { lease, instance } = owner
  if (lease !== null && lease.state === 'released' && lease.release_deletes === 0) return retained(lease)
  const tracked = { verdict: 'tracked', reason: 'tracked.bound', text: 'The box is recorded as in use.' }
  if (instance !== null && instance.wiping_since !== null)
    return {
      ...tracked,
      text: blocksOfAttempt(scene, owner.attempts.at(-1)).some(({ kind }) => kind === 'hold')
        ? `The box will be wiped for fleet ${instance.fleet} once its hold ends.`
        : `The box is being wiped for fleet ${instance.fleet}.`,
      heldBack: [],
      outlook: {
        causes: [{ condition: 'wipe-fails', dueAt: now }],
        next: [step(`explain ${instance.project}/${instance.fleet}`, 'check the fleet')],
      },
    }
  if (lease === null && instance?.fleet != null)
    return {
      ...tracked,
      text: `The box is ready in the warm pool of fleet ${instance.fleet}.`,
      heldBack: [],
      outlook: {
        ...(fleetCause ? { causes: [fleetCause] } : { standing: 'in-pool' }),
        next: [step(`explain ${instance.project}/${instance.fleet}`, 'check the fleet')],
      },
    }
  if (instance?.host_zone != null)
    return {
      ...tracked,
      text: 'This is a dedicated host.',
      heldBack: [],
      outlook: {
        causes: [{ condition: 'host-idle', dueAt: now }],
        next: [step('admin hosts list', 'see when it will be released')],
      },
    }
  if (lease === null)
    return {
      ...tracked,
      heldBack: [],
      outlook: { standing: 'in-use', next: [] },
    }
  const kept = lease.keep === 1 ? ' Its lease was created with --keep.' : ''
  if (isLive(lease.state)) return { ...tracked, text: `The box has an active lease.${kept}`, ...concludeLive(lease, provider) }
  return {
    ...tracked,
    text: 'The lease has ended.',
    heldBack: [],
    outlook: {
      causes: [{ condition: 'under-way', dueAt: now }],
      next: [step(`status ${lease.id} --wait`, 'wait for the deletion')],
    },
  }
}

/** A check or a complete sweep has missed the machine, and a second check decides. */
const withAbsence = ({ owner: { instance, lease, findings }, now }: Scene, active: Conclusion): Conclusion => {
  const since = instance?.not_found_since ?? findings.find((row) => row.code === 'not-seen')?.first_seen_at
  if (since === undefined) return active
  return {
    ...active,
    text: `The provider did not show the machine at ${iso(since)}. It was probably deleted outside Leasehold.`,
    outlook: {
      ...active.outlook,
      causes: [{ condition: 'machine-missing', dueAt: now }, ...(active.outlook?.causes ?? [])],
      next: [step('sweep', 'check again now'), ...(lease ? [step(`stop ${lease.id}`, 'or end the lease now')] : [])],
    },
  }
}

/** Until its box is ready, a failed boot deletes it too. */
const whileCreating = ({ owner: { lease }, now }: Scene): Cause[] => [
  { condition: lease && !isLive(lease.state) && lease.release_deletes !== 0 ? 'if-found' : 'create-fails', dueAt: now },
  ...(lease && isLive(lease.state) ? [{ ...expiryOf(lease), latest: null }] : []),
]

/** Adds what would block or fail the deletion of a box that is in use, and its backstop. */
const withObstacles = (scene: Scene, active: Conclusion): Conclusion => {
  const { owner } = scene
  const attempt = boundAttemptOf(owner)
  const blocks = blocksOfAttempt(scene, attempt)
  let outlook = withBlocks(active.outlook ?? { next: [] }, blocks)
  if (owner.instance?.state === 'provisioning') outlook = { ...outlook, causes: whileCreating(scene) }
  const known = scene.problems.length > 0 ? scene.problems : scene.otherFailure ? [scene.otherFailure] : []
  const problems = outlook.causes ? known : []
  if (problems[0]?.lift)
    outlook = {
      ...withNotes(outlook, 'If the account problem below persists, the deletion will fail and be retried.'),
      causes: (outlook.causes ?? []).map((cause) => ({ ...cause, latest: null })),
      next: [problems[0].lift, ...outlook.next],
    }
  const concluded = { ...active, outlook, heldBack: [...blocks, ...problems, ...active.heldBack] }
  const isIdle = owner.lease === null && owner.instance?.fleet != null
  return withBackstopOf(scene, concluded, { attempt, isPostponed: isIdle || active.reason === 'held.retained' })
}

/** Adds what would block the deletion of an unbound attempt's machine, and its backstop. */
const whileUnbound = (scene: Scene, conclusion: Conclusion, attempt = scene.owner.attempts.at(-1)): Conclusion => {
  const blocks = blocksOfAttempt(scene, attempt)
  const outlook = withBlocks(conclusion.outlook ?? { next: [] }, blocks)
  return withBackstopOf(scene, { ...conclusion, outlook, heldBack: [...blocks, ...conclusion.heldBack] }, { attempt, isPostponed: false })
}

const newestOpen = (owner: Owner): AttemptRow | undefined => owner.attempts.filter((one) => one.outcome === 'open').at(-1)

const stuckAtOf = (attempt: AttemptRow): number => stuckAt({ openedAt: attempt.opened_at, deadlineAt: attempt.deadline_at })

const concludePending = (scene: Scene): Conclusion => {
  const { owner, now } = scene
  const open = newestOpen(owner)
  const until = open ? stuckAtOf(open) : null
  const stuck = until !== null && now >= until
  const waits = owner.instance === null ? null : waitsUntil(owner.instance)
  return {
    verdict: 'inFlight',
    reason: stuck ? 'inFlight.stuck' : 'inFlight.pending',
    text: stuck ? 'Creation has taken more than twice the timeout of an attempt.' : 'The box is being created.',
    heldBack: [
      ...(waits === null ? [] : [waiting(waits)]),
      ...(open ? [{ what: `create attempt ${open.number} in progress`, until: stuck ? null : until }] : []),
      ...(owner.lease?.progress ? [{ what: owner.lease.progress, until: null }] : []),
    ],
    outlook: {
      causes: whileCreating(scene),
      next:
        owner.lease && isLive(owner.lease.state)
          ? [step(`status ${owner.lease.id} --wait`, 'wait until it is ready'), step(`stop ${owner.lease.id}`, 'cancel and delete it')]
          : [
              advice(
                `No action is needed while its account can be read. If the account is gone for good, run "${closeCommand(owner.ledger.owner_id)}".`,
              ),
            ],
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
    text: `The ${what} ended at ${iso(row.ended_at)}, and its deletion was verified. Its records were compacted at ${iso(row.compacted_at)}; the ref, removals and audit records are kept.`,
    heldBack: [],
    outlook: deleted(row.ref, null),
  }
}

/** For an attempt that is newer than a restored backup, and has no open finding. */
const concludeNewer = (scene: Scene, attempt: AttemptRow): Conclusion => {
  const removal = scene.owner.removals.findLast((one) => one.attempt_id === attempt.id)
  if (removal) return concludeRemoval(scene, removal)
  return {
    verdict: 'unknown',
    reason: null,
    text: 'The box is newer than the restored backup. No sweep reports it now, so it may be gone.',
    heldBack: [],
    outlook: { standing: 'needs-review', next: [step('sweep', 'check whether anything of it remains')] },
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
  const newer = owner.attempts.find((one) => isNewerThanBackup(one))
  if (instance === null && newer) return open ? concludeRemoval(scene, open) : concludeNewer(scene, newer)
  if (instance === null)
    return {
      verdict: 'unknown',
      reason: null,
      text: 'The box record is missing, and no sweep has evaluated any remaining resources.',
      heldBack: [],
      outlook: undecided(scene),
    }
  switch (instance.state) {
    case 'pending':
      return whileUnbound(scene, concludePending(scene))
    case 'provisioning':
    case 'idle':
    case 'busy': {
      const booting =
        instance.state === 'provisioning' ? { text: `The box is booting${lease?.progress ? `: ${lease.progress}` : ''}.` } : {}
      return withAbsence(scene, withObstacles(scene, { ...concludeActive(scene), ...booting }))
    }
    case 'terminating':
      if (open) return concludeRemoval(scene, open)
      return whileUnbound(scene, {
        verdict: 'inFlight',
        reason: 'inFlight.terminating',
        text: 'The box is no longer wanted. Leasehold is checking for resources that its create attempts may have left.',
        heldBack: owner.attempts
          .filter((one) => one.outcome !== 'absent')
          .map((one) => ({ what: `attempt ${one.number} is ${one.outcome} and may have created a resource`, until: instance.due_at })),
        outlook: {
          causes: [{ condition: 'if-found', dueAt: now }],
          next: [step(`events --follow --target ${instance.id}`, 'follow progress; no action is needed')],
        },
      })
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
        text: 'The provider no longer shows the box or its resources. The receipt has the proof.',
        heldBack: [],
        outlook: deleted(lease?.id ?? owner.ref, instance.terminated_at),
      }
  }
}

/** Explains one attempt. Null: the attempt is bound, so the instance's conclusion applies. */
export const concludeAttempt = (scene: Scene, attempt: AttemptRow): Conclusion | null => {
  const { owner, now } = scene
  const removal = owner.removals.findLast((one) => one.attempt_id === attempt.id)
  if (removal) return concludeRemoval(scene, removal)
  if (isNewerThanBackup(attempt)) return concludeNewer(scene, attempt)
  switch (attempt.outcome) {
    case 'bound':
      return null
    case 'open': {
      const until = stuckAtOf(attempt)
      const creating: Conclusion = {
        verdict: 'inFlight',
        reason: now >= until ? 'inFlight.stuck' : 'inFlight.attempt-open',
        text: 'The create attempt is in progress.',
        heldBack: [{ what: 'a create attempt that may still produce a resource', until: now >= until ? null : until }],
        outlook: { causes: whileCreating(scene), next: [] },
      }
      return whileUnbound(scene, creating, attempt)
    }
    case 'absent':
      return {
        verdict: 'gone',
        reason: null,
        text: `The attempt has ended: ${absentText(attempt)}.`,
        heldBack: [],
        outlook: { standing: 'never-created', next: [noAction] },
      }
    case 'abandoned':
      return {
        verdict: 'unknown',
        reason: null,
        text: 'The attempt was abandoned and may have created a resource.',
        heldBack: [],
        outlook: { causes: [{ condition: 'if-found', dueAt: now }], next: [step('sweep', 'look for it now')] },
      }
  }
}
