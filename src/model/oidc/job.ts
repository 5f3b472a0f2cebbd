/** Which CI jobs may use a lease that another job created. */

export interface Job {
  /** The repository, ref and environment. Jobs with the same context have the same secrets. */
  context: string
  /** The workflow run or pipeline. */
  run: string | null
  /** Its rule sets `isolate: run`. */
  isolated: boolean
  /** Its ref is the base branch, although it may work on a pull request. */
  hasBaseRef?: true
}

/** @param created the lease's `job` column: null if no job created it, or an older version did */
const creatorOf = (created: string | null): Job | null => JSON.parse(created ?? 'null') as Job | null

export const jobMayEnter = (caller: Job | undefined, created: string | null): boolean =>
  caller === undefined || (creatorOf(created)?.context ?? caller.context) === caller.context

/** Whether a job of the same repository may renew, extend and release the lease. Either job's rule can restrict that to one run. */
export const jobMayManage = (caller: Job | undefined, created: string | null): boolean => {
  const creator = caller && creatorOf(created)
  return !caller || !creator || !(caller.isolated || creator.isolated) || caller.run === creator.run
}
