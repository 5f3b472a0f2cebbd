/** Decides when a sweep lists, what its outcome is, and when the next one is due. Times are in ms. */
import { counted } from '../../lib/counted.ts'
import { cellsNot, listingFailure, type Inventory } from './inventory.ts'
import { deletesOrphans, type SweepMode } from '../settings/sweep.ts'
import { reasonOf, type VerdictReason } from './verdict-reasons.ts'

export type SweepOutcome = 'clean' | 'unsettled' | 'failed'
const hour = 3_600_000
const longestRetryMs = 6 * hour
export const fullSweepMs = 24 * hour
/** A stalled worker's create may appear this long after its owner or attempt was closed. */
export const lateSurfaceMs = 900_000

export interface GateFacts {
  mode: SweepMode
  now: number
  marginMs: number
  /** Null if no sweep has been clean yet. */
  cleanAt: number | null
  cleanMode: SweepMode | null
  lastOutcome: SweepOutcome | null
  /** When the last listing began; null if there was none. */
  lastListingAt: number | null
  /** The project's latest activity on any backend: an attempt opened or ended, or an instance or lease created, changed or deleted. */
  instanceActivityAt: number | null
  jobActivityAt: number | null
  /** The newest end of an owner or attempt of the project. */
  lastClosedAt: number | null
  openOrphans: number
  /** The earliest time at which an open finding is to be reported again; null: none is open. */
  reportDueAt: number | null
  /** The first expiry of a hold since `cleanAt`, past or future. Null if none expires, or nothing is reported as protected. */
  holdEndsAt: number | null
  /** A kind that was denied in the last listing can now be listed. */
  deniedKindReadable: boolean
}

export type GateReason =
  | 'never-cleaned'
  | 'mode-changed'
  | 'instance-activity'
  | 'job-activity'
  | 'last-not-clean'
  | 'orphan-open'
  | 'report-due'
  | 'hold-ended'
  | 'permission-appeared'
  | 'late-surfacing'
  | 'full-sweep'

const triggerTexts: Record<string, string> = {
  requested: 'manual request',
  'never-cleaned': 'no clean sweep yet',
  'mode-changed': 'sweep mode changed',
  'instance-activity': 'recent changes to boxes',
  'job-activity': 'recent job activity',
  'last-not-clean': 'follow-up to the last sweep',
  'orphan-open': 'orphans await deletion',
  'report-due': 'a finding reminder is due',
  'hold-ended': 'a hold ended',
  'permission-appeared': 'a missing permission was granted',
  'late-surfacing': 'check for resources that appear late',
  'full-sweep': 'periodic full sweep',
} satisfies Record<GateReason | 'requested', string>

export const triggersText = (reasons: readonly string[]): string => reasons.map((reason) => triggerTexts[reason] ?? reason).join(', ')

/** All reasons to list. With none, the row is only marked as processed. Mode `off` never lists. */
export const gateOpen = (facts: GateFacts): GateReason[] => {
  if (facts.mode === 'off') return []
  const since = (at: number | null): boolean => at !== null && facts.cleanAt !== null && at >= facts.cleanAt
  const reasons: [GateReason, boolean][] = [
    ['never-cleaned', facts.cleanAt === null],
    ['mode-changed', facts.cleanMode !== null && facts.cleanMode !== facts.mode],
    ['instance-activity', since(facts.instanceActivityAt)],
    ['job-activity', since(facts.jobActivityAt)],
    ['last-not-clean', facts.lastOutcome !== null && facts.lastOutcome !== 'clean'],
    ['orphan-open', deletesOrphans(facts.mode) && facts.openOrphans > 0],
    ['report-due', facts.reportDueAt !== null && facts.reportDueAt <= facts.now],
    ['hold-ended', facts.holdEndsAt !== null && facts.holdEndsAt <= facts.now],
    ['permission-appeared', facts.deniedKindReadable],
    [
      'late-surfacing',
      facts.lastClosedAt !== null &&
        facts.lastListingAt !== null &&
        facts.lastClosedAt > facts.lastListingAt - lateSurfaceMs - facts.marginMs,
    ],
    ['full-sweep', facts.lastListingAt === null || facts.now - facts.lastListingAt >= fullSweepMs],
  ]
  return reasons.filter(([, holds]) => holds).map(([reason]) => reason)
}

export interface SweepFacts {
  /** `raised`: the listing failed. `stranded`: the credentials are for a different account than the ledger's. */
  listing: 'listed' | 'raised' | 'stranded'
  /** Null unless listed. */
  inventory: Inventory | null
  /** The number of groups for each verdict reason. */
  verdicts: Readonly<Partial<Record<VerdictReason, number>>>
  /** When the last of the groups that are too young can be classified; 0 or missing if there are none. */
  settlingUntil?: number
  /** The names of the orphans whose deletion is failing. */
  deletionsFailed: readonly string[]
  deletionsInProgress: number
  /** A freeze blocks the deletions that are in progress. */
  isFrozen?: boolean
  /** In a dry run: how many deletions a sweep would start. */
  deletionsToBegin?: number
  /** Orphans that wait, or were dropped because they changed. */
  inQuarantine: number
  awaitingApproval: number
  awaitingLimit: number
  changed: number
  /** Denied cells that no earlier sweep has reported. */
  newlyDenied: number
  /** Expected boxes that were not listed, until a second inventory and a lookup by id decide. */
  notSeen?: number
  /** Reported resources that are no longer listed, and whose absence is not verified. */
  hidden?: number
}

export interface Ended {
  outcome: SweepOutcome
  /** Why it is not clean; empty when it is. */
  why: readonly string[]
}

/** `failed` takes precedence over `unsettled`, and that over `clean`. */
export const sweepOutcome = (facts: SweepFacts): Ended => {
  const failed: string[] = []
  if (facts.listing === 'raised' || (facts.inventory !== null && listingFailure(facts.inventory) !== null))
    failed.push('the listing failed')
  const { length: failures } = facts.deletionsFailed
  const names = [...facts.deletionsFailed.slice(0, 3), ...(failures > 3 ? ['…'] : [])].join(', ')
  if (failures > 0) failed.push(`${counted(failures, 'deletion')} failed (${names})`)
  if (failed.length > 0) return { outcome: 'failed', why: failed }
  const why: string[] = []
  const count = (number: number, one: string, many: string): void => void (number > 0 && why.push(counted(number, one, many)))
  if (facts.listing === 'stranded') why.push('the credentials point to a different account than the recorded one')
  if (facts.inventory) {
    count(
      cellsNot(facts.inventory, 'complete').filter((cell) => cell.state.kind === 'partial').length,
      'location and kind was not listed completely',
      'locations and kinds were not listed completely',
    )
    if (facts.inventory.guard.kind === 'tripped') why.push(`the inventory sanity check failed: ${facts.inventory.guard.why}`)
  }
  count(facts.newlyDenied, 'kind was denied for listing', 'kinds were denied for listing')
  const { 'settling.changed': young = 0, ...others } = facts.verdicts
  const skipped = Object.entries(others).filter(([reason]) => !reasonOf(reason as VerdictReason).settled)
  const reasons = skipped.map(([reason]) => reason).join(', ')
  count(
    skipped.reduce((sum, [, number]) => sum + number, 0),
    `group was skipped (${reasons})`,
    `groups were skipped (${reasons})`,
  )
  const until = facts.settlingUntil ? ` until ${new Date(facts.settlingUntil).toISOString()}` : ''
  count(young, `group is too young to be classified${until}`, `groups are too young to be classified${until && `${until} at the latest`}`)
  if (facts.isFrozen) count(facts.deletionsInProgress, 'deletion is frozen', 'deletions are frozen')
  else count(facts.deletionsInProgress, 'deletion is in progress', 'deletions are in progress')
  count(facts.deletionsToBegin ?? 0, 'deletion would begin', 'deletions would begin')
  // This counts in report mode too: a clean outcome would close the gate before the second inventory.
  count(facts.inQuarantine, 'orphan is in quarantine', 'orphans are in quarantine')
  if (facts.deletionsToBegin === undefined) count(facts.awaitingApproval, 'orphan needs approval', 'orphans need approval')
  else count(facts.awaitingApproval, 'orphan would wait for approval', 'orphans would wait for approval')
  count(facts.awaitingLimit, 'orphan waits for earlier deletions', 'orphans wait for earlier deletions')
  count(facts.changed, 'orphan changed and was dropped', 'orphans changed and were dropped')
  count(
    facts.hidden ?? 0,
    'reported resource is no longer listed, and its absence is not verified',
    'reported resources are no longer listed, and their absence is not verified',
  )
  count(facts.notSeen ?? 0, 'box was not listed and will be checked again', 'boxes were not listed and will be checked again')
  return { outcome: why.length > 0 ? 'unsettled' : 'clean', why }
}

/** A clean sweep covers the time up to its listing's start minus the margin. That mark never moves back. */
export const nextCleanAt = (before: number | null, listingStartedAt: number, marginMs: number): number =>
  Math.max(before ?? Number.NEGATIVE_INFINITY, listingStartedAt - marginMs)

export interface Cleanup {
  cleanAt: number | null
  cleanMode: SweepMode | null
  /** Failed sweeps in a row. */
  failures: number
}

/** The state that a sweep stores in its row. */
export const afterSweep = (before: Cleanup, ended: Ended, listingStartedAt: number, marginMs: number, mode: SweepMode): Cleanup => {
  switch (ended.outcome) {
    case 'failed':
      return { ...before, failures: before.failures + 1 }
    case 'unsettled':
      return { ...before, failures: 0 }
    case 'clean':
      return { cleanAt: nextCleanAt(before.cleanAt, listingStartedAt, marginMs), cleanMode: mode, failures: 0 }
  }
}

/**
 * The delay is interval × 2^(n−1), capped at the larger of 6 h and the interval. Jitter only adds to it.
 * @param failures consecutive failed sweeps
 * @param jitter from 0 to 1, of the 20 % that may be added
 * @param circuitOpenUntil the earliest result while the scope's circuit is open
 */
export const nextDue = (
  now: number,
  intervalMs: number,
  failures: number,
  jitter: number,
  circuitOpenUntil: number | null = null,
): number => {
  const delay = Math.min(intervalMs * 2 ** Math.max(0, failures - 1), Math.max(longestRetryMs, intervalMs))
  const share = Number.isFinite(jitter) ? Math.min(1, Math.max(0, jitter)) : 0
  return Math.max(now + delay + Math.floor(delay * 0.2 * share), circuitOpenUntil ?? 0)
}

const circuitMinutes = [5, 15, 45, 60] as const
/** How long a scope's sweeps pause after this many consecutive failures; 0 if the circuit stays closed. */
export const circuitOpenMs = (failures: number): number =>
  failures < 3 ? 0 : (circuitMinutes[Math.min(failures - 3, circuitMinutes.length - 1)] as number) * 60_000

/** The circuit breaker for one account's listings, across its backends. An account whose last listing succeeded has none. */
export interface Circuit {
  /** Consecutive failures. */
  failures: number
  /** When the latest failure was recorded. */
  failedAt: number
  /** Null while there are too few failures to open it. */
  openUntil: number | null
}

/**
 * Records a failed listing. One that began before the latest failure was recorded counts as the same failure, so that a short outage seen
 * by ten backends does not open the circuit.
 */
export const circuitAfterFailure = (before: Circuit | null, startedAt: number, now: number): Circuit => {
  if (before !== null && startedAt < before.failedAt) return before
  const failures = (before?.failures ?? 0) + 1
  const open = circuitOpenMs(failures)
  return { failures, failedAt: now, openUntil: open === 0 ? null : now + open }
}

/** When the open circuit closes; null if the account may be listed now. */
export const circuitOpenUntil = (circuit: Pick<Circuit, 'openUntil'> | null | undefined, now: number): number | null =>
  circuit?.openUntil != null && circuit.openUntil > now ? circuit.openUntil : null

/**
 * The circuit's description in `status`, `doctor` and `explain`.
 * @param openUntil when the pause ends (ISO 8601); null if sweeps are not paused
 */
export const circuitText = (circuit: { failures: number; openUntil: string | null; error: string }): string =>
  `${counted(circuit.failures, 'listing')} in a row failed: ${circuit.error}; ${circuit.openUntil === null ? 'the next scheduled sweep retries' : `scheduled sweeps are paused until ${circuit.openUntil}`}`

/** When an open finding is next reported. The first report is immediate, and an interval of 0 reports at every sweep. */
export const reportDueAt = (finding: { firstSeenAt: number; reportedAt: number | null }, reportEveryMs: number): number =>
  finding.reportedAt === null ? finding.firstSeenAt : finding.reportedAt + reportEveryMs
