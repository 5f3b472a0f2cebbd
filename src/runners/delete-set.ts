/** `runners --delete-set`: deletes a scale set that no controller serves and that has no jobs, and releases its idle boxes. */
import { hostname } from 'node:os'
import type { RunnerSet } from '../model/settings/runners.ts'
import { RunnersError } from './errors.ts'
import { GitHubError } from './github/http.ts'
import type { GitHub } from './github/index.ts'
import type { Machines } from './machines.ts'

export interface SetDeletion {
  project: string
  set: string
  /** Null: the group had no such scale set. */
  scaleSetID: number | null
  releasedLeases: string[]
}

export const deleteScaleSet = async (set: RunnerSet, github: GitHub, machines: Machines): Promise<SetDeletion> => {
  const result: SetDeletion = { project: set.project, set: set.name, scaleSetID: null, releasedLeases: [] }
  const { groupId, found } = await github.findSet()
  if (found?.runnerGroupId !== groupId) return result
  // The session excludes a controller while the set is emptied.
  const session = await github.connect(found.id, hostname()).catch((error: unknown) => {
    if (!(error instanceof GitHubError && error.status === 409)) throw error
    throw new RunnersError('start_failed', `${error.message}. Stop the set's controller first`)
  })
  try {
    const jobs = session.statistics.totalAssignedJobs
    if (jobs > 0) throw new RunnersError('start_failed', `the scale set still has jobs (${jobs}). Let them finish, or cancel them`)
    for (const { id } of await machines.list()) {
      if ((await github.remove(id)) === 'busy')
        throw new RunnersError('start_failed', `runner ${id} has a job. Let it finish, or cancel it`)
      await machines.release(id)
      result.releasedLeases.push(id)
    }
  } finally {
    await session.close()
  }
  await github.deleteSet(found.id)
  return { ...result, scaleSetID: found.id }
}
