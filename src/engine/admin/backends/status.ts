/** Adds the status to listed backends. */
import { blocksOn } from '../../../model/removal/blocks.ts'
import { backendStatus } from '../../../model/status/backend.ts'
import type { BackendView } from '../../../model/wire/index.ts'
import { readObstacles } from '../../../store/obstacles.ts'
import type { EngineContext } from '../../context.ts'
import { failingBackends } from '../health/failing-backends.ts'
import { troubledRemovals } from '../health/problems.ts'
import { listStops } from '../../../store/stops.ts'

export const withStatuses = async (
  context: EngineContext,
  project: string | null,
  backends: readonly BackendView[],
): Promise<BackendView[]> => {
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const obstacles = await readObstacles(session, now)
    const stops = await listStops(session)
    const deletions = (await troubledRemovals(session, project)).map((one) => ({ ...one, work: 'deletions' as const }))
    const failures = [...(await failingBackends(session, context, project, now)), ...deletions]
    return backends.map((backend) => {
      const { name, scope } = backend
      const status = backendStatus({
        failures: failures.filter((one) => one.project === backend.project && one.backend === name),
        blocks: blocksOn({ resourceKeys: [], instanceId: null, leaseId: null, project: backend.project, scope }, obstacles),
        isStopped: stops.some((stop) => stop.scope === '*' || stop.scope === scope),
        isDraining: backend.deletedAt !== null,
      })
      return { ...backend, status }
    })
  })
}
