/** What a sweep tells of applications that left the set, once their releases went: half gone is not gone (prune R17, R25, R29, R40). */
import type { Candidate, SparedRelease } from './departed.ts'

export type ReleaseOutcome =
  | 'gone'
  /** What could be taken is gone; rows are open for the rest. */
  | 'residual'
  | 'under-way'
  | 'failed'

export interface Emptied {
  /** All that it had on this Swarm is gone. */
  pruned: readonly string[]
  /** All of it is gone or a residual; at least one is a residual: "pruned (residual)". */
  residual: readonly string[]
  /** Still has something here that a sweep may take. Never one that is in another list. */
  orphaned: readonly string[]
}

/**
 * @param outcomes by uid; a candidate without one was not begun
 * @param spared only those that the application still has here count against it being emptied
 */
export const emptiedBy = (
  candidates: readonly Pick<Candidate, 'uid' | 'application' | 'reason'>[],
  spared: readonly SparedRelease[],
  outcomes: ReadonlyMap<string, ReleaseOutcome>,
): Emptied => {
  const lists = { pruned: [] as string[], residual: [] as string[], orphaned: [] as string[] }
  const left = new Set(spared.filter(({ code }) => code !== 'handover' && code !== 'contested').map((one) => one.application))
  // One that is still in the set, or back in it, is in none of these lists.
  const gone = candidates.filter(({ reason }) => reason === 'departed')
  for (const [application, group] of Map.groupBy(gone, (one) => one.application)) {
    const ends = group.map((one) => outcomes.get(one.uid))
    const over = ends.every((one) => one === 'gone' || one === 'residual')
    if (!over || left.has(application)) lists.orphaned.push(application)
    else lists[ends.includes('residual') ? 'residual' : 'pruned'].push(application)
  }
  return lists
}
