/** A removal's progress: the members verified gone, in order, named by `memberNames`. It only grows. */
import { memberNames, uniqueMembers, type MemberId } from './identity.ts'

export type Merged = { kind: 'merged'; progress: string[] } | { kind: 'diverged'; why: string }

/** The longer list, if one is a prefix of the other. Lists that differ earlier belong to different removals and must not be written. */
export const mergeProgress = (stored: readonly string[], mine: readonly string[]): Merged => {
  const shorter = Math.min(stored.length, mine.length)
  for (let i = 0; i < shorter; i++)
    if (stored[i] !== mine[i]) return { kind: 'diverged', why: `the stored progress has ${stored[i]} where this worker's has ${mine[i]}` }
  return { kind: 'merged', progress: [...(mine.length > stored.length ? mine : stored)] }
}

export interface EarlierRemoval<M> {
  bound: readonly M[]
  progress?: readonly string[]
}

/** The members that earlier removals of an attempt verified gone, in order. A later removal does not count them as missing. */
export const goneBefore = <M extends MemberId>(removals: readonly EarlierRemoval<M>[]): M[] =>
  uniqueMembers(
    removals.flatMap(({ bound, progress = [] }) => {
      const nameOf = memberNames(bound)
      return progress.flatMap((name) => bound.find((one) => nameOf(one) === name) ?? [])
    }),
  )
