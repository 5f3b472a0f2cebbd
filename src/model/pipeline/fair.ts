/** Shares a pipeline's capacity between projects in turn, so that one project's load does not starve the others. */
import { compare } from '../sweep/group.ts'

/** The most projects served in one fetch, since each costs a database lookup. */
export const projectsAFetch = 16

/** How many slots a project may use while no other has due work. The rest are kept for work that becomes due meanwhile. */
export const shareAlone = (capacity: number): number => Math.max(1, Math.floor(capacity * 0.8))

export interface Share {
  project: string
  /** Rows, at least 1. */
  limit: number
}

/**
 * @param due projects with due work
 * @param inWork the rows in progress for each project
 * @param free unused slots
 * @param capacity all slots; a project that has used its share waits while others have less
 * @param after the last project that was served; '' at first
 */
export const fairShares = (
  due: readonly string[],
  inWork: ReadonlyMap<string, number>,
  free: number,
  capacity: number,
  after: string,
): Share[] => {
  // Even a single project leaves slots for the next one.
  const part = due.length === 1 ? shareAlone(capacity) : Math.max(1, Math.floor(capacity / Math.max(1, due.length)))
  const waiting = due.filter((project) => (inWork.get(project) ?? 0) < part).toSorted(compare)
  const turn = [...waiting.filter((project) => project > after), ...waiting.filter((project) => project <= after)]
  const served = turn.slice(0, Math.min(projectsAFetch, free))
  const each = served.length === 0 ? 0 : Math.floor(free / served.length)
  return served.map((project) => ({
    project,
    limit: Math.min(each, part - (inWork.get(project) ?? 0)),
  }))
}
