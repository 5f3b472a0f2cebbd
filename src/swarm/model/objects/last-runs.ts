/** Where each managed service last wrote to its volumes. Swarm forgets that when a service is deleted or scaled to zero. */
import { nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { isUp } from '../health.ts'
import { repositoryOf } from '../image.ts'
import { roleOf } from '../role.ts'
import { staysWithData } from './binding.ts'
import { localVolumesOf, reusableMountsOf, writableMountsOf, type VolumeMount } from './volume-mounts.ts'
import type { SwarmServices } from './writers.ts'
import type { Move, Writer, LastRun } from '../../../model/swarm/stored.ts'

export const writerOf = (spec: JsonMap, { name, isRemote }: VolumeMount): Writer => ({
  volume: name,
  service: nameIn(spec),
  repository: repositoryOf(spec),
  isTask: roleOf(spec) === 'task',
  isRemote,
  nodeIds: [],
})

export const writersOf = (spec: JsonMap): Writer[] => writableMountsOf(spec).map((mount) => writerOf(spec, mount))

const runsOnAny = (run: Writer, nodeIds: readonly string[]): boolean => run.nodeIds.some((id) => nodeIds.includes(id))

export const hasStarted = ({ nodeId, state }: LiveTask): boolean =>
  nodeId !== '' && ['starting', 'running', 'complete', 'failed', 'shutdown'].includes(state)

/**
 * The nodes of the service's tasks that mount the volume. The record outranks the ended tasks of a stopped server, because Swarm deletes
 * those in any order.
 */
export const lastNodesOf = ({ service, volume }: Writer, all: readonly LiveTask[], recorded: LastRun | undefined): readonly string[] => {
  const tasks = all.filter(({ spec }) => reusableMountsOf({ Name: service, TaskTemplate: spec }).some(({ name }) => name === volume))
  const running = tasks.filter((one) => isUp(one) || (one.state === 'starting' && one.desiredState === 'running'))
  if (running.length === 0 && recorded?.isTask === false) return recorded.nodeIds
  const started = tasks.filter(hasStarted).toSorted((a, b) => a.createdMs - b.createdMs)
  const last = running.length > 0 ? running : started.slice(-1)
  return [...new Set(last.map((one) => one.nodeId))].toSorted()
}

/**
 * A service has moved if it runs on none of the nodes where it last wrote to the volume or, if it is new, where the volume's other servers
 * did. The origin keeps every earlier node through later moves and renames.
 */
const nextMove = (run: Writer, runsOnVolume: readonly LastRun[], now: number): Move | undefined => {
  const own = runsOnVolume.filter((one) => one.service === run.service)
  const earlier = own.length > 0 ? own : runsOnVolume.filter((one) => !one.isTask)
  const stayed = earlier.find((one) => runsOnAny(run, one.nodeIds))
  if (earlier.length === 0 || stayed !== undefined) return stayed?.move
  const copies = new Set(earlier.flatMap((one) => [...one.nodeIds, ...(one.move?.origin ?? [])]))
  return { origin: [...copies].filter((id) => !run.nodeIds.includes(id)), at: now }
}

export interface LastRunChanges {
  changed: { run: LastRun; replaces: LastRun | undefined }[]
  /** The runs of deleted services whose data a new service of the same image repository now has. */
  superseded: LastRun[]
}

/** @param tracked the services whose runs are recorded */
export const lastRunChanges = (
  recorded: readonly LastRun[],
  tracked: readonly LiveObject[],
  { services, tasks }: SwarmServices,
  now: number,
): LastRunChanges => {
  const changes: LastRunChanges = { changed: [], superseded: [] }
  const tasksOf = Map.groupBy(tasks, (one) => one.serviceId)
  const runsOn = Map.groupBy(recorded, (one) => one.volume)
  const liveNames = new Set(services.map(({ Spec }) => nameIn(Spec)))
  for (const { ID, Spec } of tracked)
    for (const writer of writersOf(Spec)) {
      const runs = runsOn.get(writer.volume) ?? []
      const before = runs.find((one) => one.serviceId === ID)
      const run: LastRun = { ...writer, serviceId: ID, nodeIds: lastNodesOf(writer, tasksOf.get(ID) ?? [], before) }
      if (run.nodeIds.length === 0) continue
      const move = staysWithData(Spec) && localVolumesOf(Spec).includes(run.volume) ? nextMove(run, runs, now) : undefined
      if (move !== undefined) run.move = move
      if (JSON.stringify(run) === JSON.stringify(before)) continue
      changes.changed.push({ run, replaces: runs.find((one) => one.service === run.service) })
      if (before !== undefined) continue
      const similar = runs.filter((one) => one.repository === run.repository && one.isTask === run.isTask)
      const deleted = similar.filter((one) => !liveNames.has(one.service))
      changes.superseded.push(...deleted.filter((one) => runsOnAny(run, [...one.nodeIds, ...(one.move?.origin ?? [])])))
    }
  return changes
}
