/** What the leader records about the volumes of an application after planning it. */
import { event } from '../../engine/record.ts'
import { appendEvents } from '../../store/events.ts'
import { saveLastRun } from '../../store/prune/last-runs.ts'
import type { Store } from '../../store/store.ts'
import { recordLastRuns, type SwarmAccess } from '../volumes/places.ts'
import type { Leader } from './leader.ts'
import type { PlannedApplication } from './plan.ts'
import type { Snapshot } from './snapshots.ts'
import { about } from './status-events.ts'

/** Records where the services that await adoption run, because an adoption that changes one may also move it. */
export const recordAdoptedRuns = async (
  store: Store,
  access: SwarmAccess,
  { parts }: PlannedApplication,
  { observation }: Snapshot,
): Promise<void> => {
  const { services } = observation.objects
  const { tasks } = observation
  const ids = parts.flatMap(({ planned }) => planned.plan.entries).flatMap(({ action, id }) => (action === 'adopt' ? [id] : []))
  if (ids.length === 0 || !services.ok || !tasks.ok) return
  const adopted = services.list.filter(({ ID }) => ids.includes(ID))
  await recordLastRuns(store, access, adopted, { services: services.list, tasks: tasks.list })
}

/** Emits one event for each move. The move is marked in the same transaction, so no restart or later plan repeats the event. */
export const reportMoves = async (leader: Leader, application: string, { clusterId, parts }: PlannedApplication): Promise<void> => {
  for (const { run, text } of parts.flatMap((part) => part.moves)) {
    if (run.move.isReported) continue
    const payload = { service: run.service, volume: run.volume, why: text }
    await leader.write(async (tx) => {
      const isMarked = await saveLastRun(tx, clusterId, { ...run, move: { ...run.move, isReported: true } }, run)
      if (isMarked) await appendEvents(tx, [event(tx, 'application.service-moved', payload, about(application))])
    })
  }
}
