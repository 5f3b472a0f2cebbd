/** Decides what `run --watch` does after a change at home. */
import { isSharedByBranches, isTreeName } from '../lease/tree-name.ts'
import type { Head } from './return-check.ts'
import { isCovered } from './sync.ts'

const isDetached = ({ branch, commit }: Head): boolean => branch === commit

/** Whether a new run at `current` would take another box than the one of this reuse name, which was synced at `started`. */
export const needsOtherBox = (reuse: string | undefined, started: Head, current: Head): boolean => {
  if (reuse === undefined || !isTreeName(reuse)) return false
  if (isDetached(started) || isDetached(current)) return isDetached(started) !== isDetached(current)
  return !isSharedByBranches(reuse) && started.branch !== current.branch
}

export interface GitActivity {
  isRebasing: boolean
  isIndexLocked: boolean
  /** Times of this machine's files, in ms. */
  indexWrittenMs: number
  oldestChangeMs: number
  nowMs: number
}

/** A checkout writes the files, then the index, and moves HEAD within this time. */
const headLagMs = 1000

/** Why the changed files may belong to another commit than HEAD; null if they can be sent. */
export const whyPaused = ({ isRebasing, isIndexLocked, indexWrittenMs, oldestChangeMs, nowMs }: GitActivity): string | null => {
  if (isRebasing) return 'a rebase is in progress'
  if (isIndexLocked) return "git's index.lock exists"
  const isIndexFresh = indexWrittenMs >= oldestChangeMs && Math.abs(nowMs - indexWrittenMs) < headLagMs
  return isIndexFresh ? 'git is changing the work tree' : null
}

/** Whether a change at this path can affect any file. The empty path stands for the whole tree. */
export const affectsWholeTree = (path: string): boolean => /^$|(^|\/)\.gitignore$/.test(path)

/** Whether a scan has found an edit that no file event announced. */
export const hasUnannounced = (edited: readonly string[], announced: readonly string[]): boolean => {
  const tops = new Set(announced)
  return !announced.some(affectsWholeTree) && edited.some((path) => !isCovered(path, tops))
}

/** How much an edit adds to a reused box's TTL: up to what a run would give it, once less than half of that is left. */
export const secondsToAdd = (leftMs: number, ttlSeconds: number): number =>
  leftMs < (ttlSeconds * 1000) / 2 ? Math.ceil(ttlSeconds - leftMs / 1000) : 0

/** The files of one sync that exceed its size limit. The smallest are sent. */
export const filesOverLimit = (sizes: Iterable<[string, number]>, limitBytes: number): string[] => {
  let total = 0
  const isOver = ([, size]: [string, number]): boolean => {
    total += size
    return total > limitBytes
  }
  return [...sizes]
    .toSorted(([, a], [, b]) => a - b)
    .filter(isOver)
    .map(([path]) => path)
}
