/**
 * What bars a judgement of what is left over: an application that may be about to declare the very release that nobody declares now (prune R20, R21, R30).
 * Nothing is kept of it: whoever asks again gets what stands then.
 */
import type { Desired } from './places.ts'

/** What a list of declared releases is of: it counts as a plan only while all three are the same (prune R30). */
export interface DeclaredFrom {
  clusterId: string
  specHash: string
  commit: string
}

/**
 * - `leaving`: it left the app set, and its work has not ended yet (prune R20 d).
 * - `never-planned`: no plan of it was ever made whole; a failed attempt is none (prune R20 c).
 * - `changed`: the app set says something else of it than when it was planned.
 * - `moved`: its Swarm is another one than when it was planned.
 * - `unresolved`: the newest pass, or this process as yet, does not know which commit its revision is now.
 * - `new-commit`: its revision is another commit now than when it was planned.
 */
export const holdReasons = ['leaving', 'never-planned', 'changed', 'moved', 'unresolved', 'new-commit'] as const
export type HoldReason = (typeof holdReasons)[number]

export interface PruneHold {
  application: string
  reason: HoldReason
  /** Where nothing is judged meanwhile; null: on none at all, because which one it means is not known. */
  clusterId: string | null
  /** One line for people. */
  why: string
}

export interface Judged {
  application: string
  state: 'waiting' | 'active' | 'draining'
  /** Of the Swarm that it goes to now, or went to when it was last known; null: that never said who it is. */
  clusterId: string | null
  specHash: string
  /** The commit that its revision was in its newest pass; null: that did not find out. */
  resolved: string | null
  /** Of the last plan that was made whole. */
  declared: readonly string[] | null
  declaredFrom: DeclaredFrom | null
}

const whys: Readonly<Record<HoldReason, string>> = {
  leaving: 'it left the app set and still has operations in progress',
  'never-planned': 'it has never been planned successfully',
  changed: 'its app set entry changed since its last plan',
  moved: 'its destination Swarm changed since its last plan',
  unresolved: 'its revision could not be resolved to a commit',
  'new-commit': 'its revision points to a different commit than at its last plan',
}

/** What is not as it was when a list was planned; null: it counts as a plan still (prune R30). @param now `commit` null: not found out */
export const planChange = (
  from: DeclaredFrom,
  now: { clusterId: string | null; specHash: string; commit: string | null },
): 'changed' | 'moved' | 'unresolved' | 'new-commit' | null => {
  if (from.specHash !== now.specHash) return 'changed'
  if (from.clusterId !== now.clusterId) return 'moved'
  if (now.commit === null) return 'unresolved'
  return from.commit === now.commit ? null : 'new-commit'
}

const reasonOf = ({ state, clusterId, specHash, resolved, declared, declaredFrom }: Judged): HoldReason | null => {
  if (state === 'draining') return 'leaving'
  if (state === 'waiting' || declared === null || declaredFrom === null) return 'never-planned'
  return planChange(declaredFrom, { clusterId, specHash, commit: resolved })
}

/** The gate of a sweep and what it spares, from one look at all applications (prune R22). */
export interface Judgement {
  /** By name; empty: what is left over may be judged. */
  heldBy: PruneHold[]
  /** `releases` is null of whoever holds. */
  desired: Desired[]
}

export const judge = (applications: readonly Judged[]): Judgement => {
  const each = applications.map((one) => ({ one, reason: reasonOf(one) }))
  return {
    heldBy: each
      .flatMap(({ one: { application, clusterId }, reason }) =>
        reason === null ? [] : [{ application, reason, clusterId, why: whys[reason] }],
      )
      .toSorted((a, b) => (a.application < b.application ? -1 : 1)),
    desired: each.map(({ one: { application, clusterId, declared }, reason }) => ({
      application,
      clusterId,
      releases: reason === null ? declared : null,
    })),
  }
}
