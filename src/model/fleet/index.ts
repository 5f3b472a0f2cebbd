/**
 * Pure decisions for fleets (warm pools). The fleet pipeline carries them out.
 *
 * - **Ready** boxes are unleased and can be leased now. **Coming** boxes are being created, ready, or being wiped.
 * - A leased box returns to the pool only after its wipe is verified.
 * - **Churn** means boxes that ended early without ever being leased. After three in half an hour, the fleet is suspended (held): it
 * creates only one trial box at a time (`retry.ts`), until one works or an operator resumes it.
 * - A box that is outdated or named by an operator (`replace.ts`) counts towards the size until its replacement is ready.
 */
import { capSeconds, retainSeconds } from '../lease/clocks.ts'
import type { FleetBoxView, InstanceState } from '../wire/index.ts'
import { replacementQueue, type ReplaceCause } from './replace.ts'
import { retryAt, type Suspension } from './retry.ts'

/** How often an idle box is checked and its backstop extended, and how long such a check stays valid. */
export const upkeepMs = 300_000
export const checkValidMs = 2 * upkeepMs
/** How long an unleased box may live after the coordinator last extended its backstop. */
export const idleLifeMs = retainSeconds * 1000
/** A fleet's TTL is shorter than a box's lifetime, because some of that passes before the box is leased. */
export const longestFleetTtlSeconds = capSeconds - 7200
export const largestFleet = 1000
/** Per reconciliation, so that a large fleet is not created in one transaction. */
const mostAtOnce = 20
/** How long a surplus of returned boxes is kept, since they may be leased again soon. */
export const surplusRestMs = 600_000
/** How many unleased boxes that signs keep are replaced. A job that labels every machine would otherwise grow the pool for ever. */
export const keptLimit = 3
const churnLimit = 3
const churnMs = 1_800_000
/** The delay after a box ended early: a provider that just failed is likely to fail again at once. */
const pauseAfterEarlyEndMs = 60_000

export interface FleetFacts extends Suspension {
  size: number
  ttlSeconds: number
  /** When a user last changed the fleet, in ms. */
  changedAt: number
  /** Its project has reached the monthly cap, so no replacement or trial box is created. */
  atCap?: boolean
}

export interface MemberFacts {
  id: string
  state: InstanceState
  /** The box is leased. */
  taken: boolean
  wiping: boolean
  createdAt: number
  changedAt: number
  deadAt: number | null
  /** Set if the provider's maximum lifespan fixes `deadAt`: when half of that lifespan is over. */
  halfLifeAt?: number | undefined
  /** When it was last seen alive. */
  checkedAt: number | null
  served: number
  /** The box is idle or being wiped, and must not be leased (`set-aside.ts`). */
  aside: boolean
  /** It left the pool unleased, and a sign at the provider keeps its machine (`kept`), or its removal has not read it yet (`unread`). */
  keeping?: 'kept' | 'unread' | undefined
  /** Why the box is to be replaced, or was. */
  replace?: ReplaceCause | undefined
}

export type FleetRemovalCause = 'fleet-surplus' | 'fleet-deleted' | 'fleet-old' | ReplaceCause

export interface FleetDecision {
  create: number
  remove: { id: string; cause: FleetRemovalCause }[]
  /** Boxes that are being created and no longer needed. The provision pipeline is notified. */
  settle: string[]
  /** Why the fleet is suspended now; null if it is not. */
  hold: string | null
  /** The fleet's suspension ends. */
  resume: boolean
  /** The longest delay until the next check, in ms; null once a deleted fleet has no boxes left. */
  recheckMs: number | null
}

/** Whether the box's backstop leaves a full TTL. An unknown `deadAt` counts as no. */
const livesLongEnough = (deadAt: number | null, ttlSeconds: number, now: number): boolean =>
  deadAt !== null && deadAt - now >= ttlSeconds * 1000

/** A box stays in the pool while a full TTL remains, or half its lifespan, in which it can still serve shorter leases. */
const isYoungEnough = ({ deadAt, halfLifeAt }: Pick<MemberFacts, 'deadAt' | 'halfLifeAt'>, ttlSeconds: number, now: number): boolean =>
  livesLongEnough(deadAt, ttlSeconds, now) || (halfLifeAt !== undefined && now <= halfLifeAt && halfLifeAt < (deadAt ?? 0))

/** The pool replaced the box for its age. That is no early end, however short the lifespan is, unless no lease could ever fit. */
const hasAgedOut = (box: MemberFacts, ttlSeconds: number): boolean =>
  box.halfLifeAt !== undefined && box.halfLifeAt < (box.deadAt ?? 0) && !isYoungEnough(box, ttlSeconds, box.changedAt)

/** A box is leased only if it will outlive the lease and was recently seen alive. */
export const isReady = (member: Pick<MemberFacts, 'state' | 'deadAt' | 'halfLifeAt' | 'checkedAt'>, ttlSeconds: number, now: number) =>
  member.state === 'idle' && isYoungEnough(member, ttlSeconds, now) && (member.checkedAt ?? 0) > now - checkValidMs

const isEnded = (member: MemberFacts): boolean => member.state === 'terminating' || member.state === 'terminated'

/** A box's state as users see it. */
export const boxState = (member: MemberFacts, ttlSeconds: number, now: number): FleetBoxView['state'] => {
  if (member.aside) return 'set-aside'
  if (isEnded(member)) return 'deleting'
  if (member.taken && !member.wiping) return 'leased'
  if (member.state === 'idle' && member.replace !== undefined) return member.replace === 'fleet-outdated' ? 'outdated' : 'replacing'
  return isReady(member, ttlSeconds, now) ? 'ready' : 'pending'
}

/** Boxes that were created after the fleet's last change or retry and ended early, unleased, and not because they were replaced. */
export const earlyEnds = (fleet: FleetFacts, members: readonly MemberFacts[], now: number): MemberFacts[] =>
  members.filter(
    (one) =>
      isEnded(one) &&
      one.served === 0 &&
      one.replace === undefined &&
      !hasAgedOut(one, fleet.ttlSeconds) &&
      one.createdAt >= Math.max(fleet.changedAt, fleet.retriedAt ?? 0) &&
      one.changedAt - one.createdAt < churnMs &&
      now - one.changedAt < churnMs,
  )

export const recheckMs = 15_000

/** Whether the box was created since the current suspension's last retry. */
const isTrial = ({ heldAt, retriedAt }: FleetFacts, box: MemberFacts): boolean =>
  heldAt !== null && retriedAt !== null && retriedAt > heldAt && box.createdAt >= retriedAt

/** A successful create is not enough, because boxes that die right afterwards also suspend a fleet. */
const hasWorked = (box: MemberFacts): boolean => box.state === 'busy' || (box.state === 'idle' && (box.checkedAt ?? 0) > box.changedAt)

/** @param members the boxes that are not terminated, and those that ended within the last half hour */
export const decideFleet = (fleet: FleetFacts, members: readonly MemberFacts[], now: number): FleetDecision => {
  const living = members.filter((one) => !isEnded(one))
  const idle = living.filter((one) => one.state === 'idle' && !one.taken).toSorted((a, b) => a.createdAt - b.createdAt)
  const underWay = living.filter((one) => !one.taken && (one.state === 'pending' || one.state === 'provisioning'))
  const nothing: FleetDecision = { create: 0, remove: [], settle: [], hold: null, resume: false, recheckMs }
  if (fleet.deleted)
    return {
      ...nothing,
      remove: idle.map(({ id }) => ({ id, cause: 'fleet-deleted' })),
      settle: underWay.map(({ id }) => id),
      recheckMs: living.length === 0 ? null : recheckMs,
    }
  const quiet = fleet.paused || fleet.heldAt !== null
  // A box that is set aside does not count towards the size, and is not deleted as surplus or old.
  const usable = idle.filter((one) => !one.aside)
  // The backstop of a just-returned box may not be extended yet. Its first check retries that, and only then can it count as too old.
  const isChecked = (one: MemberFacts): boolean => one.served === 0 || (one.checkedAt ?? 0) > one.changedAt
  const old = quiet ? [] : usable.filter((one) => one.deadAt !== null && isChecked(one) && !isYoungEnough(one, fleet.ttlSeconds, now))
  const lasting = usable.filter((one) => !old.includes(one))
  const fresh = lasting.filter((one) => one.replace === undefined)
  const queue = replacementQueue(lasting)
  const ready = fresh.filter((one) => isReady(one, fleet.ttlSeconds, now)).length
  // At most `size` set-aside boxes are replaced. Replacements may be set aside too, which must not cause endless creates.
  const excess = Math.max(0, living.filter((one) => one.aside).length - fleet.size)
  const unreplaced = Math.max(0, members.filter((one) => one.keeping !== undefined).length - keptLimit)
  const coming = excess + unreplaced + lasting.length + underWay.length + living.filter((one) => one.wiping && !one.aside).length
  // A scale-down by a user takes effect at once. Any other surplus is kept for a while first.
  const isScaledDown = (one: MemberFacts): boolean =>
    one.changedAt < fleet.changedAt || (one.served === 0 && one.createdAt < fleet.changedAt)
  const restedAt = (one: MemberFacts): number => (isScaledDown(one) ? 0 : one.changedAt + surplusRestMs)
  // The box that has been idle longest is deleted first, so the choice does not depend on how late this decision is made.
  const rested = fresh.filter((one) => restedAt(one) <= now).toSorted((a, b) => restedAt(a) - restedAt(b))
  // A wipe may fail, so a box being wiped does not make another one surplus.
  const surplus = rested.slice(0, Math.max(0, fresh.length + underWay.length - fleet.size))
  const remove: FleetDecision['remove'] = [
    ...surplus.map(({ id }) => ({ id, cause: 'fleet-surplus' as const })),
    ...old.map(({ id }) => ({ id, cause: 'fleet-old' as const })),
    ...queue.slice(0, Math.max(0, ready + queue.length - fleet.size)),
  ]
  // A replacement is one box above the size. The next starts once the previous old box is gone or kept, unless an operator asked for it.
  const isLeaving = members.some((one) => one.state === 'terminating' && !one.taken && one.replace && one.keeping !== 'kept')
  const isNextDue = queue[0]?.cause === 'fleet-replaced' || (queue.length > 0 && !isLeaving)
  const mayReplace = isNextDue && underWay.length + unreplaced === 0 && !fleet.atCap
  const missing = fleet.size - coming + (mayReplace && coming === fleet.size ? 1 : 0)
  const retry = retryAt(fleet)
  if (retry !== null) {
    const trials = living.filter((one) => isTrial(fleet, one))
    if (ready >= fleet.size || trials.some(hasWorked)) return { ...nothing, remove, resume: true, recheckMs: 0 }
    const isTrying = underWay.length > 0 || trials.some((one) => !one.aside)
    const tries = missing > 0 && now >= retry && !isTrying && !fleet.atCap
    return { ...nothing, remove, create: tries ? 1 : 0 }
  }
  if (quiet || missing <= 0) return { ...nothing, remove }
  const endedEarly = earlyEnds(fleet, members, now)
  if (endedEarly.length >= churnLimit)
    return { ...nothing, remove, hold: `${endedEarly.length} of its boxes ended within 30 min of creation without being leased` }
  const last = Math.max(0, ...endedEarly.map((one) => one.changedAt))
  if (endedEarly.length > 0 && now < last + endedEarly.length * pauseAfterEarlyEndMs) return { ...nothing, remove }
  return { ...nothing, remove, create: Math.min(missing, mostAtOnce), recheckMs: missing > mostAtOnce ? 0 : recheckMs }
}

export type AfterRelease = 'wipe' | 'remove'

/**
 * Decides what a fleet does with a box whose release does not say whether to delete it. The box is wiped and reused if its provider can
 * wipe and it would live long enough for another lease. Otherwise it is deleted and replaced.
 */
export const decideReturned = (
  fleet: Pick<FleetFacts, 'deleted' | 'ttlSeconds'> | null,
  provider: { wipes: boolean; rearms: boolean },
  deadAt: number | null,
  now: number,
): AfterRelease =>
  fleet !== null && !fleet.deleted && provider.wipes && (provider.rearms || livesLongEnough(deadAt, fleet.ttlSeconds, now))
    ? 'wipe'
    : 'remove'
