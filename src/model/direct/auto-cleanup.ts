/** When `cleanup` has work with a lease, as far as this machine's records show. Automatic cleanup asks no provider before then. */
import { type Stay, staysUntil } from '../lease/stay.ts'
import { type Claim, isReady } from './claim-file.ts'
import { changesSomething, type CleanupRow, type CleanupVerdict, verdictOf } from './cleanup.ts'
import { graceMsOf, ruleOf } from './table.ts'
import { storedWait, type WaitNotes } from './wait.ts'
import { type FloorNotes, floorOf } from './floor.ts'

/** Kept among the labels of a claim, where earlier versions pass them on. Times are in ms. */
export interface ClaimNotes extends WaitNotes, FloorNotes {
  /** The box's label `state`, as last written. */
  boxState: string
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

/** When the labels that the claim describes expire, in ms. An unfinished create is due once its command has released the claim's lock. */
export const expiredAtOf = (claim: Claim, expiresAt: number): number =>
  isReady(claim) ? Math.max(expiresAt, floorOf(notesOf(claim))) + graceMsOf(notesOf(claim).boxState ?? '') : 0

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
  const wait = storedWait(notesOf(claim))
  const isUnfinished = isBeingDeleted || !isReady(claim)
  if (wait.kind === 'none' || (wait.kind === 'off' && !isUnfinished)) return null
  const at = dueAt(facts, 'automatic')
  return at === Infinity ? null : at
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
