/** When a machine's backstop is postponed, and when the coordinator looks for a reason to do that. */
import { sha256 } from '../../lib/sha256.ts'
import type { ReadMember } from './member.ts'
import type { KeepingRecord } from './record.ts'
import { findSigns, type KeepingFacts } from './rule.ts'
import { signsWith, signKey, type Sign } from './signs.ts'

export const keepsMachine = (signs: readonly Sign[]): boolean => signsWith(signs, 'group', 'approval').length > 0

/**
 * An outage or a missing permission postpones nothing, because the backstop exists for those. Nor does a doubt, or a saved member, which
 * survives the machine. A stopped orphan is postponed in advance: starting it is a sign, and its old deadline would end it minutes later.
 * @param isUnderReview the provider refused its deletion, its ownership is in dispute, or its removal waits for an operator
 */
export const postponesBackstop = (
  signs: readonly Sign[],
  { members, standing, isUnderReview }: Pick<KeepingFacts, 'members' | 'standing'> & { isUnderReview: boolean },
): boolean => isUnderReview || keepsMachine(signs) || (standing !== 'own' && members.some(({ power }) => power === 'stopped'))

/** A hash of the signs that a listing shows on a leased machine; null without any. When it changes, the whole group is read. */
export const listedSigns = (machine: ReadMember, record: KeepingRecord, now: number): string | null => {
  const goneIds = record.companions.map(({ resource }) => resource.nativeId)
  const facts = { ...record, members: [machine], goneIds, ownerKind: machine.resource.kind, now }
  const signs = findSigns({ ...facts, block: null, isRetained: false, standing: 'own' })
  return signs.length === 0 ? null : sha256(signs.map(signKey).toSorted().join())
}

/** Half of the usual time between a lease's TTL and its backstop, so that a box that is deleted on time costs no read. */
export const lookAheadMs = 150_000
/** For a machine whose removal is running without failures. That reads the group itself, and will probably delete it first. */
export const lastLookMs = 30_000
/** A machine acts on its backstop a few minutes late. One that is seen after that has none. */
export const firesWithinMs = 600_000
export const retryLookMs = 30_000
export const keptLookMs = 3_600_000

/**
 * The backstop of a machine whose last sign was lifted. If the original one is past or near, it is set an hour ahead, so that the removal
 * comes first and a sign that is only being replaced is seen.
 */
export const restoredDeadline = (original: number, now: number): number => (original > now + 2 * lookAheadMs ? original : now + keptLookMs)

/** The furthest that a backstop is postponed. */
export const longestLifetimeSeconds = 365 * 86_400
/** A freeze covers every machine of an account, so a coordinator that is lost under one must not leave them all billed for a year. */
const frozenLifetimeSeconds = 7 * 86_400

/** In `approve` mode, a person gets this long to decide about an orphan before its backstop destroys it. It covers a weekend. */
export const reviewMs = 3 * 86_400_000

/** How long an orphan's backstop must still run for its review, in seconds. */
export const reviewSeconds = (reviewUntil: number | null, now: number): number => Math.max(0, Math.ceil(((reviewUntil ?? 0) - now) / 1000))

/** How long a held machine's backstop runs: until an hour after the hold's end, and at most a year. */
export const heldLifetimeSeconds = (holdEnd: number, now: number): number =>
  Math.min(Math.ceil((holdEnd + keptLookMs - now) / 1000), longestLifetimeSeconds)

/** What people have told Leasehold about keeping a machine. */
export interface KeepOrders {
  /** The `heldLifetimeSeconds` of each hold. */
  heldSeconds: readonly number[]
  isRetained: boolean
  isFrozen: boolean
}

/** How long the machine's backstop must run, in seconds; 0 without an order. */
export const keptLifetimeSeconds = ({ heldSeconds, isRetained, isFrozen }: KeepOrders): number => {
  if (isRetained) return longestLifetimeSeconds
  return Math.max(isFrozen ? frozenLifetimeSeconds : 0, ...heldSeconds)
}

/** A failed postponement is retried sooner as the deadline nears. */
export const retryLookAt = (deadline: number, now: number): number =>
  now + (deadline > now ? Math.min(retryLookMs, Math.max(1000, Math.floor((deadline - now) / 32))) : retryLookMs)

/** When to read a machine without a sign again: every minute around its deadline, and after that hourly. */
export const nextLookAt = (deadline: number, now: number): number => {
  if (now < deadline - lookAheadMs) return deadline - lookAheadMs
  return now + (now < deadline + firesWithinMs ? 60_000 : keptLookMs)
}

/**
 * Whether a read after the write shows a postponed deadline. The machine's tags carry the writer's wall clock, which may differ from the
 * database's, so any later deadline counts.
 */
export const hasMoved = (deadlines: { before: number; after: number | undefined; wanted: number }): boolean =>
  deadlines.after !== undefined && (deadlines.after > deadlines.before || deadlines.after >= deadlines.wanted - firesWithinMs)

/** After a restore: someone retained, held or extended the box since the backup, if its deadline is later than the recorded one. */
export const isLaterThanRecorded = (deadline: number | undefined, recorded: number): boolean =>
  deadline !== undefined && deadline > recorded + lookAheadMs

/** A cloud that enforces the backstop itself restarts it with the machine, which the records do not show. */
export const restartedDeadline = (recorded: number, read: number | undefined): number =>
  read !== undefined && isLaterThanRecorded(read, recorded) ? read : recorded

/** How every view announces a backstop that nothing postpones. A stopped machine does not reach its backstop. */
export const backstopText = (machine: string, at: string): string =>
  `the backstop is not being postponed: ${machine} and its disk will be destroyed at ${at}, if it keeps running`

export const stopsText = (machine: string, at: string): string =>
  `the backstop of ${machine} cannot be postponed, and stops it at ${at}; its disk stays, and you can start it again at the provider`

/** The fact that a create records if the provider reported no deadline for the machine, although it was asked for one. */
export const noBackstopFact = 'noBackstop'

export const noBackstopText = (cloudId: string): string =>
  `the provider reported no deadline for ${cloudId}, so it may have no backstop: while the coordinator is down, it keeps running and is billed`

/** Why a leased machine's backstop cannot destroy it; undefined if it can, or was never meant to. */
export const whyBackstopLost = (
  provider: { backstop: 'none' | 'stops' | 'destroys'; backstopEndsStopped?: true },
  machine: { backstopLost?: string; power?: 'running' | 'stopped' },
): string | undefined => {
  const needsPower = provider.backstop === 'destroys' && !provider.backstopEndsStopped
  return machine.backstopLost ?? (needsPower && machine.power === 'stopped' ? 'it is stopped' : undefined)
}
