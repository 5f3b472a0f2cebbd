/** When `cleanup` has work with a lease, as far as this machine's records show. Automatic cleanup asks no provider before then. */
import { type Stay, staysUntil, type Waits, weekMs } from '../lease/stay.ts'
import { type Claim, isReady } from './claim-file.ts'
import { changesSomething, type CleanupRow, type CleanupVerdict, verdictOf } from './cleanup.ts'
import { graceMsOf, ruleOf } from './table.ts'

/** Kept among the labels of a claim, where earlier versions pass them on. Times are in ms. */
export interface ClaimNotes {
  /** Set by the create of a Docker or process box. Adopted boxes and those of earlier versions lack it. */
  autoCleanup: 'true'
  /** The box's label `state`, as last written. */
  boxState: string
  /** The longest `autoCleanup` of the commands that asked for the box; `Infinity` for `off`. */
  waitMs: string
  /** How long it is left after its expiry, so that it can be woken. */
  wakeMs: string
  /** When its reuse name moved on. */
  replacedAt: string
  /** When a run of version 0.4 failed to save its results. */
  unsavedAt: string
  /** When automatic cleanup last took it on. */
  triedAt: string
}

export const notesOf = ({ labels }: Claim): Partial<ClaimNotes> => labels

export const withNotes = <C extends Pick<Claim, 'labels'>>(claim: C, notes: Partial<ClaimNotes>): C => ({
  ...claim,
  labels: { ...claim.labels, ...notes },
})

const longestRetryMs = 3_600_000

/** The `autoCleanup` setting of one command. */
export interface AutoCleanup {
  /** Null if it is off. */
  graceMs: number | null
  isDefault: boolean
}

export const defaultGraceMs = 3_600_000

/** A box of version 0.4 has no wait of its own. */
export const storedWaitMs = (claim: Claim): number => Number(notesOf(claim).waitMs ?? defaultGraceMs)

/** The notes after a command has asked for the box. No wait is shortened, because its end may have been printed. */
export const waitNotes = (before: Partial<ClaimNotes>, setting: AutoCleanup, box: { wakes: boolean }): Partial<ClaimNotes> => {
  const earlierMs = Number(before.waitMs ?? (before.autoCleanup ? defaultGraceMs : 0))
  return {
    waitMs: String(Math.max(earlierMs, setting.graceMs ?? Infinity)),
    ...(box.wakes && setting.isDefault && { wakeMs: String(weekMs) }),
  }
}

/** When the labels that the claim describes expire, in ms. An unfinished create is due once its command has released the claim's lock. */
export const expiredAtOf = (claim: Claim, expiresAt: number): number =>
  isReady(claim) ? expiresAt + graceMsOf(notesOf(claim).boxState ?? '') : 0

interface WaitFacts {
  expiredAt: number
  wakes: boolean
  /** The caller's own `autoCleanup`, which can only lengthen the box's. */
  graceMs: number
}

/** Undefined for a cloud machine, a pod and an adopted box. With `autoCleanup: off`, only a work tree's box has a reason to wait. */
export const waitsOf = (claim: Claim, { expiredAt, wakes, graceMs }: WaitFacts): Waits | undefined => {
  const { autoCleanup, wakeMs = 0, replacedAt = -Infinity } = notesOf(claim)
  if (autoCleanup === undefined) return undefined
  const waitMs = Math.max(graceMs, storedWaitMs(claim))
  if (waitMs === Infinity) return { expiredAt, waitMs: 0, wakeMs: wakes ? weekMs : 0 }
  return { expiredAt, waitMs, wakeMs: Number(wakeMs), replacedAt: Number(replacedAt) }
}

export interface DueFacts {
  claim: Claim
  expiredAt: number
  isBeingDeleted: boolean
  stays: readonly Stay[]
}

/** From when this cleanup deletes the box, in ms; `Infinity` if time alone never makes it due. A box that never became ready has no wait. */
export const dueAt = ({ claim, expiredAt, isBeingDeleted, stays }: DueFacts, deleter: 'cleanup' | 'automatic'): number =>
  isBeingDeleted ? 0 : Math.max(expiredAt, staysUntil(isReady(claim) ? deleter : 'cleanup', stays))

/** Null if automatic cleanup leaves the box. */
export const automaticAt = (facts: DueFacts): number | null => {
  const { claim, isBeingDeleted } = facts
  const isOff = isReady(claim) && !isBeingDeleted && storedWaitMs(claim) === Infinity
  const at = dueAt(facts, 'automatic')
  return notesOf(claim).autoCleanup === undefined || isOff || at === Infinity ? null : at
}

/** After its idle timeout, a box whose client died during a command can be used until its grace period or its TTL ends. */
export const isInGrace = (claim: Claim, lease: { expiresAt: number; ttlEndsAt: number }, nowMs: number): boolean => {
  const rule = ruleOf('running')
  if (notesOf(claim).boxState !== 'running' || rule.kind !== 'expiry') return false
  return nowMs < Math.min(lease.ttlEndsAt, lease.expiresAt + rule.graceSeconds * 1000)
}

/** A lease that automatic cleanup could not finish does not cost every command another try. */
export const wasJustTried = (claim: Claim, graceMs: number, nowMs: number): boolean =>
  nowMs < Number(notesOf(claim).triedAt ?? 0) + Math.min(graceMs, longestRetryMs)

/** Narrows a verdict of `cleanup`: nothing is deleted for its expiry while it still runs. */
export const onlyIfStopped = <V extends CleanupVerdict & Partial<Pick<CleanupRow, 'guard'>>>(verdict: V): V => {
  const isUnfinished = verdict.reason === 'create_interrupted' || verdict.reason === 'removal_unfinished'
  const mayRun = verdict.reason !== 'gone' && verdict.guard?.kind !== 'ended'
  return changesSomething(verdict) && !isUnfinished && mayRun ? { ...verdict, ...verdictOf('not_stopped') } : verdict
}

export interface ReleasedBox {
  claim: Claim
  isOnEngine: boolean
  isFirstTry: boolean
  isBlocked: boolean
}

/** A process box is deleted faster than another process starts. A blocked or repeated removal reports its outcome. */
export const canDeleteInBackground = ({ claim, isOnEngine, isFirstTry, isBlocked }: ReleasedBox): boolean =>
  isOnEngine && notesOf(claim).autoCleanup !== undefined && isFirstTry && !isBlocked
