/** How long a stopped direct Docker or process box waits for its deletion. `waitEnd` in `../lease/stay.ts` says from when that counts. */
import { formatDuration } from '../../lib/duration.ts'
import { type Waits, weekMs } from '../lease/stay.ts'
import { isTreeName } from '../lease/tree-name.ts'
import type { HoldFacts } from '../removal/blocks.ts'

export const shortWaitMs = 3_600_000

/** Kept among the labels of a claim, where earlier versions pass them on. Times are in ms. */
export interface WaitNotes {
  /** Set by the create of a Docker or process box. Adopted boxes and those of version 0.3 lack it. */
  autoCleanup?: 'true'
  /** The longest wait of the commands that asked for the box; `Infinity` for `off`. Version 0.4 stored none. */
  waitMs?: string
  /** Versions 0.5 and 0.6 stored a work tree's week here. */
  wakeMs?: string
  /** When its reuse name moved to a new box. */
  replacedAt?: string
  /** When a command first reported it, after its expiry, as replaced or as having unsaved results. */
  reportedAt?: string
}

type Wait = { kind: 'off' } | { kind: 'timed'; ms: number }

/** The `autoCleanup` setting of one command. */
export type AutoCleanup = Wait | { kind: 'default' }

interface Box {
  reuse?: string | null | undefined
}

const isOfWorkTree = ({ reuse }: Box): boolean => isTreeName(reuse ?? '')

const requestedWait = (setting: AutoCleanup, box: Box): Wait =>
  setting.kind === 'default' ? { kind: 'timed', ms: isOfWorkTree(box) ? weekMs : shortWaitMs } : setting

/** `none`: the box has no wait, and automatic cleanup leaves it. */
export const storedWait = ({ autoCleanup, waitMs, wakeMs }: WaitNotes): Wait | { kind: 'none' } => {
  if (autoCleanup === undefined) return { kind: 'none' }
  if (waitMs === 'Infinity') return { kind: 'off' }
  return { kind: 'timed', ms: Math.max(Number(waitMs ?? shortWaitMs), Number(wakeMs ?? 0)) }
}

/** The notes after a command has asked for the box. No wait is shortened, because its end may have been printed. */
export const waitNotes = (before: WaitNotes, setting: AutoCleanup, box: Box): WaitNotes => {
  const stored = storedWait(before)
  const requested = requestedWait(setting, box)
  if (stored.kind === 'off' || requested.kind === 'off') return { waitMs: 'Infinity' }
  return { waitMs: String(stored.kind === 'timed' ? Math.max(stored.ms, requested.ms) : requested.ms) }
}

/** Only the first report after an expiry restarts the wait, so that repeated reports cannot keep a box forever. */
export const isFirstReport = ({ autoCleanup, reportedAt }: WaitNotes, expiredAt: number, nowMs: number): boolean =>
  autoCleanup !== undefined && expiredAt <= nowMs && (reportedAt === undefined || Number(reportedAt) < expiredAt)

interface WaitFacts extends Box {
  /** Includes the grace period of a running command. */
  expiredAt: number
  /** The `autoCleanup` of the command that cleans up, which can only lengthen the box's wait. */
  graceMs?: number
}

/** Undefined for a cloud machine, a pod and an adopted box. With `off`, the wait only delays the reminders about a work tree's box. */
export const waitsOf = (notes: WaitNotes, { expiredAt, graceMs = 0, ...box }: WaitFacts): Waits | undefined => {
  const wait = storedWait(notes)
  if (wait.kind === 'none') return undefined
  const reports = [notes.replacedAt, notes.reportedAt].filter((at) => at !== undefined).map(Number)
  const since = Math.max(expiredAt, ...reports)
  const kind = isOfWorkTree(box) ? 'work-tree' : 'ordinary'
  if (wait.kind === 'off') return { kind, since, waitMs: isOfWorkTree(box) ? weekMs : 0 }
  return { kind, since, waitMs: Math.max(wait.ms, graceMs) }
}

/** An active or ended hold. Times are in ms. */
export interface HoldRecord extends HoldFacts {
  untilAt: number | null
  removedAt: number | null
}

interface HoldTimes {
  expiredAt: number
  nowMs: number
}

/** The holds, on any target, that last beyond a box's expiry or replacement, latest end first. An indefinite hold ends now at the earliest. */
export const laterHolds = (
  notes: WaitNotes,
  holds: readonly HoldRecord[],
  { expiredAt, nowMs }: HoldTimes,
): (HoldRecord & { endsAt: number })[] => {
  const unusedSince = Math.min(expiredAt, Number(notes.replacedAt ?? Infinity))
  const endOf = ({ removedAt, untilAt }: HoldRecord): number => Math.min(removedAt ?? untilAt ?? nowMs, untilAt ?? Infinity)
  return holds
    .filter((hold) => endOf(hold) >= unusedSince)
    .map((hold) => ({ ...hold, endsAt: endOf(hold) }))
    .toSorted((one, other) => other.endsAt - one.endsAt)
}

/** For a new box. Empty unless the setting shortens a work tree's week. */
export const shortWaitWarnings = (setting: AutoCleanup, box: Box): string[] => {
  if (setting.kind !== 'timed' || setting.ms >= weekMs || !isOfWorkTree(box)) return []
  const wait = formatDuration(setting.ms)
  return [
    `autoCleanup is ${wait}, so this work tree's box and its data wait ${wait} instead of a week once it stops. For the week, unset autoCleanup and run again`,
  ]
}
