/** The words for where an application stands: three axes that say nothing of one another, and "unknown" on each, which never leads to a write (prune 2.4). */

import { sha256 } from '../../lib/sha256.ts'
import { needsApproval } from './adoption.ts'
import type { Application } from './app-set.ts'
import { canonical, type Json } from './canonical.ts'
import type { Drift as ReleaseDrift } from './drift.ts'

export type { Health } from './health.ts'
/** What git says beside what is on record on the Swarm. */
export type Sync = 'synced' | 'out-of-sync' | 'unknown'
/** What is on the Swarm beside what was deployed there last. */
export type Drift = ReleaseDrift['state']

/** What a person should know of a release, beside the three axes. */
export type NoteCode =
  /** The Swarm took an update back: it is not pushed again (prune 2.4). */
  | 'rolled-back'
  /** Its current revision carries no stamp, and its content is equal (prune R11). */
  | 'declared-but-unclaimed'
  /** Another application declares it too: neither touches it (prune R69). */
  | 'claimed-twice'
  /** Nothing of it is written until what stands in its way is settled. */
  | 'refused'
  /** Its deploy did not come to its end; the next pass goes on. */
  | 'failed'
  /** It is deployed, and something of it could not be done: history not trimmed. */
  | 'warning'
  /** A record of it can't be read, or its records disagree. */
  | 'doubt'

export interface Note {
  code: NoteCode
  text: string
}

/** What became of a sync that somebody asked for. */
export type RequestOutcome =
  /** Written, and what is there is what is declared. */
  | 'applied'
  /** There was nothing to write. */
  | 'unchanged'
  /** Another plan was approved than the one that would be carried out now: nothing was written. */
  | 'changed'
  /** Something stands in the way: nothing was written. */
  | 'refused'
  /** It was begun and not finished, or nothing could be found out. */
  | 'failed'

/** Why a release of ours on a Swarm is declared by nobody there. */
export type LeftReason =
  /** Its application is not in the app set any more (prune R15). */
  | 'departed'
  /** Its application is in the app set, with another Swarm as its destination (prune R77). */
  | 'moved'
  /** Its application is there and declares it no more (prune R72). */
  | 'orphaned'

/** Of all that the app set says of an application: another one begins anew, with no failures behind it. */
export const specHash = (application: Application): string => sha256(canonical(application as unknown as Json))

/** Of an application, by its releases: what is not known of one is not known of it. Of no release nothing is wrong. */
export const syncOf = (releases: readonly Sync[]): Sync =>
  (['unknown', 'out-of-sync'] as const).find((one) => releases.includes(one)) ?? 'synced'
export const driftOfAll = (releases: readonly Drift[]): Drift =>
  (['unknown', 'detected'] as const).find((one) => releases.includes(one)) ?? 'none'
const longestBackoffMs = 1_800_000

/** ms until the next pass: the interval, doubled with every failure after the first, up to half an hour (prune 2.4). */
export const nextPassMs = (intervalMs: number, failures: number): number =>
  failures < 2 ? intervalMs : Math.max(intervalMs, Math.min(intervalMs * 2 ** Math.min(failures - 1, 30), longestBackoffMs))

export interface SyncQuestion {
  automated: boolean
  /** Somebody asked for it; `approve`: exactly the plan of that hash. */
  requested: { approve: string | null } | null
  /** Of the plan as it is now. */
  hash: string
  sync: Sync
  drift: Drift
  /** Something that an apply would stand on could not be listed. */
  unread: boolean
  /** Something that was deployed is gone or changed, and could be put right: not what the Swarm rolled back, nor what is only too much. */
  repairable: boolean
  /** A service is broken in a way that a manual apply may repair. */
  broken: boolean
  /** The plan takes over existing objects, which needs an approval by hash. */
  adopts?: boolean
  /** Drift is put right without being asked (`driftDetection: live`). */
  converges: boolean
  /** Why nothing of it may be written. */
  refusals: readonly string[]
  /** Why this process may write nothing on the Swarm; null: it may. */
  barred: string | null
}

export type SyncDecision =
  | { kind: 'nothing' }
  | { kind: 'unknown' }
  | { kind: 'changed' }
  | { kind: 'wait-for-person' }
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
  if ((!ask.automated || ask.adopts) && ask.requested === null) return { kind: 'wait-for-person' }
  if (ask.adopts && ask.requested?.approve === null) return { kind: 'refused', why: [needsApproval] }
  return ask.barred === null ? { kind: 'apply' } : { kind: 'barred', why: ask.barred }
}
