/** Summarizes the applications that left the app set. One counts as pruned only when all its releases are deleted. */
import type { Candidate, SparedRelease } from './departed.ts'

export type ReleaseOutcome =
  | 'gone'
  /** Everything deletable is gone, and open rows track the rest. */
  | 'residual'
  | 'under-way'
  | 'failed'

export interface Emptied {
  /** All its releases on this Swarm are gone. */
  pruned: readonly string[]
  /** All its releases are gone or residual, and at least one is residual: "pruned (residual)". */
  residual: readonly string[]
  /** It still has releases here that a sweep may delete. The three lists never overlap. */
  orphaned: readonly string[]
}

/**
 * @param outcomes by uid; a candidate without one has not been started
 * @param spared only those that the application still owns here keep it from counting as pruned
 */
export const emptiedBy = (
  candidates: readonly Pick<Candidate, 'uid' | 'application' | 'reason'>[],
  spared: readonly SparedRelease[],
  outcomes: ReadonlyMap<string, ReleaseOutcome>,
): Emptied => {
  const lists = { pruned: [] as string[], residual: [] as string[], orphaned: [] as string[] }
  const left = new Set(spared.filter(({ code }) => code !== 'handover' && code !== 'contested').map((one) => one.application))
  // An application that is in the app set, or has returned to it, is in none of the lists.
  const gone = candidates.filter(({ reason }) => reason === 'departed')
  for (const [application, group] of Map.groupBy(gone, (one) => one.application)) {
    const ends = group.map((one) => outcomes.get(one.uid))
    const over = ends.every((one) => one === 'gone' || one === 'residual')
    if (!over || left.has(application)) lists.orphaned.push(application)
    else lists[ends.includes('residual') ? 'residual' : 'pruned'].push(application)
  }
  return lists
}
