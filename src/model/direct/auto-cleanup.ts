/** When `cleanup` has work with a lease, as far as this machine's records show. Automatic cleanup asks no provider before then. */
import { type Stay, staysUntil } from '../lease/stay.ts'
import { type Claim, isReady } from './claim-file.ts'
import { changesSomething, type CleanupRow, type CleanupVerdict, verdictOf } from './cleanup.ts'
import { graceMsOf, ruleOf } from './table.ts'
import { storedWait, type WaitNotes } from './wait.ts'
import { type FloorNotes, floorOf } from './floor.ts'
import { firesWithinMs } from '../keeping/backstop.ts'
import { keepsFiles } from '../lease/stopped.ts'

/** Kept among the labels of a claim, where earlier versions pass them on. Times are in ms. */
export interface ClaimNotes extends WaitNotes, FloorNotes {
  /** The box's label `state`, as last written. */
  boxState: string
  /** When a run of version 0.4 failed to save its results. */
  unsavedAt: string
  /** When automatic cleanup last took it on. */
  triedAt: string
  /** Set by the create of a cloud machine or pod; `false` if `autoCleanup` was off. Adopted ones and those of 0.9 lack it. */
  watched: 'true' | 'false'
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

/** When a cloud machine's lease is over, in ms. A hold does not move that, and no client can resume after the TTL. */
export const leaseEndOf = (claim: Claim, lease: { expiresAt: number; ttlEndsAt: number }): number =>
  Math.min(lease.expiresAt + graceMsOf(notesOf(claim).boxState ?? ''), lease.ttlEndsAt)

export interface DueFacts {
  claim: Claim
  expiredAt: number
  isBeingDeleted: boolean
  stays: readonly Stay[]
}

/** From when this cleanup deletes the box, in ms; `Infinity` if time alone never makes it due. A box that never became ready has no wait. */
export const dueAt = ({ claim, expiredAt, isBeingDeleted, stays }: DueFacts, deleter: 'cleanup' | 'automatic'): number =>
  isBeingDeleted ? 0 : Math.max(expiredAt, staysUntil(isReady(claim) ? deleter : 'cleanup', stays))

/** When a cleanup first saw this expiry; null if none has. */
export const seenAt = ({ claim, expiredAt }: Pick<DueFacts, 'claim' | 'expiredAt'>): number | null => {
  const reportedAt = Number(notesOf(claim).reportedAt ?? -Infinity)
  return reportedAt >= expiredAt ? reportedAt : null
}

/** When an unattended cleanup has work with the box. It starts a machine's wait for its results once a guard has had time to act. */
export const passAt = (facts: DueFacts): number => {
  const startsWait = facts.stays.some(({ reason }) => reason === 'results') && seenAt(facts) === null && !facts.isBeingDeleted
  return startsWait ? dueAt(facts, 'cleanup') + firesWithinMs : dueAt(facts, 'automatic')
}

const isCleanedAutomatically = ({ claim, isBeingDeleted }: DueFacts): boolean => {
  if (!keepsFiles(claim)) return notesOf(claim).watched === 'true'
  const wait = storedWait(notesOf(claim))
  return wait.kind === 'timed' || (wait.kind === 'off' && (isBeingDeleted || !isReady(claim)))
}

/** Null if automatic cleanup leaves the box. */
export const automaticAt = (facts: DueFacts): number | null => {
  const at = dueAt(facts, 'automatic')
  return isCleanedAutomatically(facts) && at !== Infinity ? at : null
}

export const isDueAutomatically = (facts: DueFacts, nowMs: number): boolean => isCleanedAutomatically(facts) && passAt(facts) <= nowMs

/** After its idle timeout, a box whose client died during a command can be used until its grace period or its TTL ends. */
export const isInGrace = (claim: Claim, lease: { expiresAt: number; ttlEndsAt: number }, nowMs: number): boolean => {
  const rule = ruleOf('running')
  if (notesOf(claim).boxState !== 'running' || rule.kind !== 'expiry') return false
  return nowMs < Math.min(lease.ttlEndsAt, lease.expiresAt + rule.graceSeconds * 1000)
}

/** A lease that automatic cleanup could not finish does not cost every command another try. */
export const wasJustTried = (claim: Claim, graceMs: number, nowMs: number): boolean =>
  nowMs < Number(notesOf(claim).triedAt ?? 0) + Math.min(graceMs, longestRetryMs)

/** Narrows a verdict of `cleanup`: no Docker or process box is deleted for its expiry while it still runs. */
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
