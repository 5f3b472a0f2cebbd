/** Decides what `cleanup` does with a lease that has a valid claim. Dry runs and real runs use the same function. */
import { iso } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import { hasAddedKeepLabel } from '../keeping/explicit-label.ts'
import { wasInCascade } from '../keeping/launch.ts'
import type { ReadMember } from '../keeping/member.ts'
import { findSigns } from '../keeping/rule.ts'
import { signsWith, signText, type SignCode } from '../keeping/signs.ts'
import { type Stay, stayReasons } from '../lease/stay.ts'
import { isReady, type Claim } from './claim-file.ts'
import { whyNotLabelled } from './claim.ts'
import { decideExpiry } from './expiry.ts'
import { floorOf, isHeldElsewhere, isHeldEndlessly } from './floor.ts'
import { labelTime } from '../labels/index.ts'
import { waitKey } from './labels.ts'
import { decideDirect, directReasons, graceMsOf } from './table.ts'
import type { GuardState } from './guard-files.ts'
import { isNearExpiry, keepsOrphanExplicitly } from '../reports/disposition.ts'
import { withCause } from '../removal/steps.ts'
import { amountText } from '../cost.ts'
import type { Price } from '../wire/index.ts'

/**
 * `forget`: the box is gone, so its claim and anything else created for it are deleted. `report`: nothing is done, and it needs manual
 * review.
 */
export type CleanupAction = 'delete' | 'forget' | 'skip' | 'report'

export const cleanupReasons = {
  ...directReasons,
  create_interrupted: { action: 'delete', text: 'the command creating it exited before it was ready' },
  removal_unfinished: { action: 'delete', text: 'an earlier removal has not finished' },
  gone: { action: 'forget', text: 'its box no longer exists' },
  remains: { action: 'delete', text: 'its machine no longer exists, and has left other resources' },
  never_made: { action: 'forget', text: 'its creation ended before any provider call' },
  engine_reset: { action: 'forget', text: 'its Docker Engine was reset or replaced, so its deletion cannot be verified' },
  account_left: { action: 'forget', text: 'its removal was closed without verification, and its backend has left that account' },
  busy: { action: 'skip', text: 'another command is operating on it' },
  claim_changed: { action: 'skip', text: 'its claim changed during cleanup' },
  unsaved: { action: 'skip', text: 'a run could not save its results, so its files stay for a week' },
  waiting: { action: 'skip', text: 'it has expired, but still waits' },
  held: { action: 'skip', text: 'its deletion is blocked' },
  absence_unproved: { action: 'skip', text: 'it was not found, but its deletion is not verified yet' },
  not_stopped: { action: 'report', text: 'it has expired, but has not stopped' },
  unclaimed: { action: 'report', text: 'it has no claim on this machine' },
  adoption_refused: { action: 'report', text: 'it has expired, but could not be adopted' },
  claim_unusable: { action: 'report', text: 'its claim file is invalid' },
  claim_disagrees: { action: 'report', text: 'its claim and the local database differ' },
  other_account: { action: 'report', text: 'the credentials are for another account' },
  unreadable: { action: 'report', text: 'it cannot be read' },
  not_ours: { action: 'report', text: 'the existing resource cannot be verified as the claimed one' },
  duplicate: { action: 'report', text: 'a failed create left it, and its lease does not use it' },
  kept_unready: { action: 'report', text: 'its creation was interrupted and it is marked keep, so only "leasehold stop" deletes it' },
  removal_closed: {
    action: 'report',
    text: 'its removal was closed without verification; delete the remaining resources and its claim file manually',
  },
} as const satisfies Record<string, { action: CleanupAction; text: string }>
export type CleanupReason = keyof typeof cleanupReasons

export interface CleanupVerdict {
  action: CleanupAction
  reason: CleanupReason
  why: string
  /** Of an expired box without a claim: the guessed label that keeps it, if that needs review. */
  guessedLabel?: string
  /** The ISO time until which an expired cloud machine stays for its results. */
  waitsUntil?: string
}

export const verdictOf = (reason: CleanupReason, detail?: string): CleanupVerdict => {
  const { action, text } = cleanupReasons[reason]
  return { action, reason, why: detail === undefined ? text : `${text}: ${detail}` }
}

const ofLabels: ReadonlySet<SignCode> = new Set([
  'keep-label',
  'keep-annotation',
  'used-elsewhere',
  'possible-keep-label',
  'expiry-label',
  'labels-unreadable',
  'protection',
])

export interface UnclaimedGroup {
  /** The machine or, if that is gone, one of its remains. */
  head: ReadMember
  others: readonly ReadMember[]
  ownerKind: string
  cascadeKinds: readonly string[]
  /** How long a create may take until its machine is listed, in ms. */
  creatingMs: number
  policyLabels?: readonly string[] | undefined
}

/** Only the machine's labels are renewed. Its remains show its first expiry, and no command can be running in them. */
const decideRemains = (labels: Readonly<Record<string, string>> | null, creatingMs: number, nowMs: number): CleanupVerdict => {
  const decision = decideDirect(labels && { ...labels, state: 'leased' }, nowMs)
  if (decision.action === 'skip') return decision
  return nowMs > Number(labels?.['created_at']) * 1000 + creatingMs ? verdictOf('remains') : verdictOf('not_expired')
}

/** The wait that a box has in its labels. The state `expired` means that its TTL has ended a command, which adds the grace period. */
const labelledStay = (labels: Readonly<Record<string, string>>, nowMs: number): Stay | null => {
  const { state = '', expires_at: expiry, [waitKey]: seconds } = labels
  if (seconds === undefined) return null
  const expiredAt = Number(expiry) * 1000 + graceMsOf(state === 'expired' ? 'running' : state)
  const until = expiredAt + Number(seconds) * 1000
  return until > nowMs ? { reason: 'waiting', until } : null
}

/** Continues "The box ...". */
export const waitText = ({ reason, until, guardAt }: Stay): string => {
  if (reason === 'waiting') return `waits until ${iso(until)}`
  const guard = guardAt === undefined ? '' : `, but its guard destroys it and its files as of ${iso(guardAt)}`
  return `${stayReasons[reason]}, and waits until ${iso(until)}${guard}`
}

/** For a dry run: adds the wait that a typed `cleanup` would cut short. */
export const withIgnoredWait = <V extends CleanupVerdict>(verdict: V, stay: Stay | null): V =>
  stay !== null && verdict.reason in directReasons
    ? { ...verdict, why: `${verdict.why}; without a typed cleanup it ${waitText(stay)}` }
    : verdict

/** The expiry rules, the wait and the keep rule for a box without a local claim. Its user was never asked, so it is kept like an orphan. */
export const decideUnclaimed = (group: UnclaimedGroup, nowMs: number): CleanupVerdict => {
  const { head, others, ownerKind, cascadeKinds, creatingMs, policyLabels } = group
  const labels = head.labels ?? null
  const hasMachine = head.resource.kind === ownerKind
  const decision = hasMachine ? decideExpiry(head, nowMs) : decideRemains(labels, creatingMs, nowMs)
  if (decision.action === 'skip') return decision
  const stay = labelledStay(labels ?? {}, nowMs)
  if (stay !== null) return { ...verdictOf('waiting'), why: `it has expired, but ${waitText(stay)}` }
  const members = [head, ...others]
  const signs = findSigns({
    members,
    goneIds: [],
    ownerKind,
    requested: { keepLabels: [], cascadeKinds },
    policyLabels,
    companions: members.map((member) => ({ resource: member.resource, cascade: wasInCascade(member, cascadeKinds, hasMachine) })),
    power: null,
    discard: null,
    block: null,
    isRetained: false,
    standing: 'orphan',
    now: nowMs,
  })
  const saved = signsWith(signs, 'member')
  // A listing may lack members, so the removal's own read decides about attachments and the group's shape.
  const [sign] = saved.length === members.length ? saved : signs.filter(({ code }) => ofLabels.has(code))
  if (sign === undefined) return decision
  const guess = signs.find(({ guessedLabel, until }) => guessedLabel !== undefined && !isNearExpiry(until, nowMs))?.guessedLabel
  const hasAddedLabel = members.some((member) => hasAddedKeepLabel(member.labels ?? {}))
  const codes = signs.map(({ code }) => code).filter((code) => code !== 'keep-label' || hasAddedLabel)
  const needsReview = guess !== undefined && !keepsOrphanExplicitly(codes)
  return { ...verdictOf('keep', signText(sign)), ...(needsReview ? { guessedLabel: redact(guess) } : {}) }
}

/** What a fresh read of a lease's box shows. */
export type BoxRead =
  | { kind: 'present'; labels: Record<string, string> | null; guard: GuardState | null; isGoing?: boolean }
  /** `cause` is missing if it is unknown. */
  | { kind: 'absent'; proof: string; cause?: string }
  /** Its machine was gone when it was adopted. */
  | { kind: 'remains' }
  /** Its create recorded no identity, and no box is found by its ref. */
  | { kind: 'unbound' }
  | { kind: 'other_account' | 'unreadable' | 'not_ours' | 'absence_unproved'; why: string }

export interface CleanupFacts {
  claim: Claim
  /**
   * `ordered`: the lease was released, or its create failed. `expiring`: an earlier cleanup ordered the removal. `begun`: the provider has
   * accepted part of that removal. `closed`: it ended without verification.
   */
  removal: 'none' | 'ordered' | 'expiring' | 'begun' | 'closed'
  sight: BoxRead
  /** Why the listing of its account was incomplete; null if it was complete. */
  listingGap: string | null
  blockedBy: string | null
  /** By the ledger. */
  isKept: boolean
  /** The reason to stay that stops this cleanup now. */
  stay: Stay | null
  nowMs: number
}

const verdictOfStay = (stay: Stay, { leaseID }: Claim): CleanupVerdict => {
  const stop = `"leasehold stop ${leaseID}" deletes it now, with any services' data`
  if (stay.reason === 'kept') return verdictOf('keep')
  if (stay.reason === 'in_use') return verdictOf('busy', 'a "leasehold run" on this machine is still running a command in it')
  if (stay.reason === 'open') return verdictOf('busy', 'a program on this machine has it open')
  if (stay.reason === 'unsaved_results') return verdictOf('unsaved', stop)
  if (stay.reason === 'results')
    return { ...verdictOf('waiting'), why: `it has expired, but ${waitText(stay)}`, waitsUntil: iso(stay.until) }
  return { ...verdictOf('waiting'), why: `it has expired, but ${waitText(stay)}; ${stop}` }
}

/** A stopped VM keeps its disk, but a stopped pod has lost its files. */
const hasFiles = ({ guard, isGoing }: BoxRead & { kind: 'present' }, { provider }: Claim): boolean =>
  isGoing !== true && !(provider === 'kubernetes' && guard?.kind === 'ended')

/** The lease itself may have expired long ago. */
const withFloorText = (verdict: CleanupVerdict, labels: Readonly<Record<string, string>>, claim: Claim): CleanupVerdict => {
  if (isHeldElsewhere(labels, claim.labels))
    return { ...verdict, why: 'another data folder holds it without an end, so it is billed until that hold or freeze is lifted there' }
  const floorAt = floorOf(claim.labels)
  if (labels['expires_at'] !== labelTime(floorAt)) return verdict
  const moved = isHeldEndlessly(labels) ? 'removed its deadline' : `moved its deadline to ${iso(floorAt)}`
  return { ...verdict, why: `a hold or freeze has ${moved}` }
}

const byLabels = (sight: BoxRead & { kind: 'present' }, { claim, isKept, stay, nowMs }: CleanupFacts): CleanupVerdict => {
  const { labels, guard } = sight
  const decision = decideExpiry({ labels, guard, isKept }, nowMs)
  // The creating command keeps the lock until the claim is ready. This process has the lock, so that command has exited without handing out
  // the box. The exception is `running`, which no create writes: then the claim is outdated, or the box was adopted elsewhere.
  if (!isReady(claim) && labels?.['state'] !== 'running')
    return verdictOf(decision.reason === 'keep' ? 'kept_unready' : 'create_interrupted')
  if (labels === null) return decision
  if (decision.action === 'skip') return decision.reason === 'not_expired' ? withFloorText(decision, labels, claim) : decision
  const wrong = whyNotLabelled(labels, claim)
  if (wrong !== null) return verdictOf('not_ours', wrong)
  const stays = stay !== null && (stay.reason !== 'results' || hasFiles(sight, claim))
  if (stays) return verdictOfStay(guard?.kind === 'armed' ? stay : { ...stay, guardAt: undefined }, claim)
  return verdictOf(decision.reason, `state=${labels['state'] ?? ''}, expires_at=${labels['expires_at'] ?? ''}`)
}

const unblockedVerdict = (facts: CleanupFacts): CleanupVerdict => {
  const { claim, removal, sight, listingGap } = facts
  if (removal === 'closed') return verdictOf('removal_closed')
  if ('why' in sight && sight.kind !== 'absence_unproved') return verdictOf(sight.kind, sight.why)
  if (removal === 'ordered' || removal === 'begun') return verdictOf('removal_unfinished')
  if (sight.kind === 'remains') return verdictOf('remains')
  if (sight.kind === 'present') return byLabels(sight, facts)
  if (!isReady(claim)) return verdictOf('create_interrupted')
  if (sight.kind !== 'absent') return verdictOf('absence_unproved', 'why' in sight ? sight.why : undefined)
  // A box counts as gone only with both a not-found by id and a complete listing.
  return listingGap === null ? verdictOf('gone', withCause(sight.proof, sight.cause ?? null)) : verdictOf('absence_unproved', listingGap)
}

export const changesSomething = ({ action }: CleanupVerdict): boolean => action === 'delete' || action === 'forget'

/** Call this while the claim is locked. */
export const decideCleanup = (facts: CleanupFacts): CleanupVerdict => {
  const verdict = unblockedVerdict(facts)
  // Neither the end of a wait nor `stop` deletes a blocked box.
  const isExpired = changesSomething(verdict) || verdict.reason === 'waiting' || verdict.reason === 'unsaved'
  return isExpired && facts.blockedBy !== null ? verdictOf('held', facts.blockedBy) : verdict
}

export interface CleanupRow extends CleanupVerdict {
  leaseID: string | null
  slug: string | null
  provider: string | null
  cloudID: string | null
  guard: GuardState | null
  /** Null: nothing was tried. `pending`: the deletion was not verified in time. */
  outcome: 'gone' | 'pending' | 'failed' | null
  error: string | null
  /** Set if this cleanup adopted the box. */
  adopted?: true
  /** It has no claim here, and a hold or freeze of another data folder has removed its deadline. */
  heldElsewhere?: true
}

export interface CleanupReport {
  version: 1
  dryRun: boolean
  decisions: CleanupRow[]
  /** Failed listings and reads, because of which the decisions may be incomplete. */
  problems: string[]
  /** How many unclaimed boxes have expired and were left because `--adopt-expired` was not given. Missing: none. */
  expiredUnclaimed?: number
}

/** The rows that `cleanup --overdue` prints. */
export const isNoteworthy = ({ action, reason, waitsUntil }: CleanupRow): boolean =>
  waitsUntil !== undefined || reason === 'held' || (action !== 'skip' && reason !== 'unclaimed')

/** Adds the price of a machine that waits for its results, and the way to keep it. */
export const withWaitAdvice = <V extends CleanupVerdict>(verdict: V, price: Price | null, stop: string, start: string | null = null): V => {
  const cost = price === null ? 'at an unknown price' : `at up to ${amountText({ ...price, amount: price.perHour }, 'hourly')}/h`
  const restart = start === null ? '' : `, and "${start}" then undoes its guard's stop`
  return { ...verdict, why: `${verdict.why}; it is billed meanwhile, ${cost}; "${stop} --retain" keeps it longer${restart}` }
}
