/** An application's status has three independent axes: sync, drift and health. Each can be "unknown", which never causes a write. */

import { sha256 } from '../../lib/sha256.ts'
import { needsApproval } from './adoption.ts'
import type { Application } from './app-set.ts'
import { canonical, type Json } from './canonical.ts'
import type { Sync, Drift } from '../../model/swarm/stored.ts'

/** Notes on a release, in addition to the three axes. */
export type NoteCode =
  /** The Swarm rolled an update back, and it is not applied again. */
  | 'rolled-back'
  /** Its current revision has no ownership labels, but its content matches. */
  | 'declared-but-unclaimed'
  /** Another application also declares it, so neither changes it. */
  | 'claimed-twice'
  /** Nothing is written until the reason for the refusal is resolved. */
  | 'refused'
  /** Its deploy did not finish; the next reconciliation resumes it. */
  | 'failed'
  /** It is deployed, but a secondary step failed, such as trimming the history. */
  | 'warning'
  /** One of its records is unreadable, or its records disagree. */
  | 'doubt'

export interface Note {
  code: NoteCode
  /** Set on warnings about the data in a volume. */
  topic?: 'volume'
  text: string
}

/** The result of a requested sync. */
export type RequestOutcome =
  /** The changes were written, and the live state matches the declaration. */
  | 'applied'
  /** There was nothing to write. */
  | 'unchanged'
  /** The current plan differs from the approved one, so nothing was written. */
  | 'changed'
  /** The sync was refused, so nothing was written. */
  | 'refused'
  /** The sync started but did not finish, or the state could not be determined. */
  | 'failed'

/** Why a managed release is no longer declared for its Swarm. */
export type LeftReason =
  /** Its application was removed from the app set. */
  | 'departed'
  /** Its application now has another Swarm as its destination. */
  | 'moved'
  /** Its application no longer declares it. */
  | 'orphaned'

/** Hashes an application's whole entry in the app set. A changed hash resets its failure count. */
export const specHash = (application: Application): string => sha256(canonical(application as unknown as Json))

/** An application's status is unknown if that of any release is. Without releases, it is synced. */
export const syncOf = (releases: readonly Sync[]): Sync =>
  (['unknown', 'out-of-sync'] as const).find((one) => releases.includes(one)) ?? 'synced'
export const driftOfAll = (releases: readonly Drift[]): Drift =>
  (['unknown', 'detected'] as const).find((one) => releases.includes(one)) ?? 'none'
const longestBackoffMs = 1_800_000

/** The ms until the next reconciliation: the interval, doubled for every failure after the first, up to half an hour. */
export const nextReconcileMs = (intervalMs: number, failures: number): number =>
  failures < 2 ? intervalMs : Math.max(intervalMs, Math.min(intervalMs * 2 ** Math.min(failures - 1, 30), longestBackoffMs))

export interface SyncQuestion {
  automated: boolean
  /** A sync was requested. `approve` restricts it to the plan with that hash. */
  requested: { approve: string | null } | null
  /** The hash of the current plan. */
  hash: string
  sync: Sync
  drift: Drift
  /** A listing that an apply depends on failed. */
  unread: boolean
  /** A deployed object is missing or changed, and an apply could repair it. Rollbacks and extra objects do not count. */
  repairable: boolean
  /** A service is broken in a way that a manual apply may repair, or is not bound yet. */
  broken: boolean
  /** A service would start on an empty volume in place of its data, which needs an approval by hash. */
  empties?: boolean
  /** The plan takes over existing objects, which needs an approval by hash. */
  adopts?: boolean
  /** Drift is corrected automatically (`driftDetection: live`). */
  converges: boolean
  /** Reasons why the application must not be applied. */
  refusals: readonly string[]
  /** Why this process must not write to the Swarm; null if it may. */
  barred: string | null
}

export type SyncDecision =
  | { kind: 'nothing' }
  | { kind: 'unknown' }
  | { kind: 'changed' }
  | { kind: 'wait-for-person' }
  /** The request does not approve the plan. */
  | { kind: 'starts-empty' }
  | { kind: 'refused'; why: readonly string[] }
  | { kind: 'barred'; why: string }
  | { kind: 'apply' }

/**
 * Whether a reconciliation writes. Unknown state never causes a write, and an approval covers only the current plan. An unfinished deploy has
 * unknown drift, but it resumes because git and the records differ.
 */
export const decideSync = (ask: SyncQuestion): SyncDecision => {
  if (ask.requested !== null && ask.requested.approve !== null && ask.requested.approve !== ask.hash) return { kind: 'changed' }
  if (ask.sync === 'unknown' || ask.unread) return { kind: 'unknown' }
  const drifted = ask.drift === 'detected' && ask.repairable
  const wanted = ask.sync === 'out-of-sync' || (drifted && ask.converges) || (ask.requested !== null && (drifted || ask.broken))
  if (ask.refusals.length > 0 && (wanted || ask.requested !== null)) return { kind: 'refused', why: ask.refusals }
  if (!wanted) return { kind: 'nothing' }
  if ((!ask.automated || ask.adopts || ask.empties) && ask.requested === null) return { kind: 'wait-for-person' }
  if (ask.empties && ask.requested?.approve === null) return { kind: 'starts-empty' }
  if (ask.adopts && ask.requested?.approve === null) return { kind: 'refused', why: [needsApproval] }
  return ask.barred === null ? { kind: 'apply' } : { kind: 'barred', why: ask.barred }
}
