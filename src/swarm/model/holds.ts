/**
 * Finds the applications that block pruning, because they may be about to declare a release that is currently undeclared. Nothing is
 * stored: every call evaluates the current state.
 */
import type { Desired } from './places.ts'

/** The inputs of a plan. Its list of declared releases is valid only while all three are unchanged. */
export interface DeclaredFrom {
  clusterId: string
  specHash: string
  commit: string
}

/**
 * - `leaving`: it left the app set and still has operations in progress.
 * - `never-planned`: it has no successful plan; a failed attempt does not count.
 * - `changed`: its app set entry changed since its last plan.
 * - `moved`: its destination Swarm changed since its last plan.
 * - `unresolved`: its revision was not resolved to a commit by the latest reconciliation, or this process has not rendered it.
 * - `new-commit`: its revision points to a different commit than at its last plan.
 */
export const holdReasons = ['leaving', 'never-planned', 'changed', 'moved', 'unresolved', 'new-commit'] as const
export type HoldReason = (typeof holdReasons)[number]

export interface PruneHold {
  application: string
  reason: HoldReason
  /** The Swarm on which pruning is blocked. Null blocks all of them, because the destination is unknown. */
  clusterId: string | null
  /** One readable line. */
  why: string
}

export interface ApplicationFacts {
  application: string
  state: 'waiting' | 'active' | 'draining'
  /** Its current or last known destination; null if that Swarm never reported its id. */
  clusterId: string | null
  specHash: string
  /** The commit that the latest reconciliation resolved its revision to; null if that failed. */
  resolved: string | null
  /** This process has not reconciled it yet. */
  starting?: boolean
  /** This process has not rendered its current declarations. A stored plan names releases, but not the objects that they use. */
  unread?: boolean
  /** The releases in its last successful plan. */
  declared: readonly string[] | null
  declaredFrom: DeclaredFrom | null
}

export const startingText = 'its first reconciliation since the controller started has not finished'
export const unreadText = 'its declarations could not be read'

const whys: Readonly<Record<HoldReason, string>> = {
  leaving: 'it left the app set and still has operations in progress',
  'never-planned': 'it has never been planned successfully',
  changed: 'its app set entry changed since its last plan',
  moved: 'its destination Swarm changed since its last plan',
  unresolved: 'its revision could not be resolved to a commit',
  'new-commit': 'its revision points to a different commit than at its last plan',
}

/**
 * What changed since the plan was made; null if the plan is still valid.
 * @param now `commit` is null if it could not be resolved
 */
export const planChange = (
  from: DeclaredFrom,
  now: { clusterId: string | null; specHash: string; commit: string | null },
): 'changed' | 'moved' | 'unresolved' | 'new-commit' | null => {
  if (from.specHash !== now.specHash) return 'changed'
  if (from.clusterId !== now.clusterId) return 'moved'
  if (now.commit === null) return 'unresolved'
  return from.commit === now.commit ? null : 'new-commit'
}

const reasonOf = ({ state, clusterId, specHash, resolved, declared, declaredFrom, unread }: ApplicationFacts): HoldReason | null => {
  if (state === 'draining') return 'leaving'
  if (state === 'waiting' || declared === null || declaredFrom === null) return 'never-planned'
  return planChange(declaredFrom, { clusterId, specHash, commit: resolved }) ?? (unread ? 'unresolved' : null)
}

const whyBlocked = ({ starting, resolved }: ApplicationFacts, reason: HoldReason): string => {
  if (reason !== 'unresolved') return whys[reason]
  if (starting) return startingText
  return resolved === null ? whys[reason] : unreadText
}

/** What blocks a sweep and what it must spare, from one snapshot of all applications. */
export interface PruneBlocks {
  /** Sorted by name. If it is empty, undeclared releases may be classified. */
  blockedBy: PruneHold[]
  /** `releases` is null for an application that blocks pruning. */
  desired: Desired[]
}

export const pruneBlocksOf = (applications: readonly ApplicationFacts[]): PruneBlocks => {
  const each = applications.map((one) => ({ one, reason: reasonOf(one) }))
  return {
    blockedBy: each
      .flatMap(({ one, reason }) =>
        reason === null ? [] : [{ application: one.application, reason, clusterId: one.clusterId, why: whyBlocked(one, reason) }],
      )
      .toSorted((a, b) => (a.application < b.application ? -1 : 1)),
    desired: each.map(({ one: { application, clusterId, declared }, reason }) => ({
      application,
      clusterId,
      releases: reason === null ? declared : null,
    })),
  }
}
