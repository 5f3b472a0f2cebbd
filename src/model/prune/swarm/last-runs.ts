/** Where each managed service last wrote to its volumes. Swarm forgets that when a service is deleted or scaled to zero. */
import { labelOf, nameIn, type LiveTask } from '../diff/observed.ts'
import type { JsonMap } from '../document.ts'
import { isUp } from '../health.ts'
import { repositoryOf } from '../image.ts'
import { roleOf } from '../role.ts'
import { uidLabel } from './stamp.ts'
import { writableMountsOf, type VolumeMount } from './volume-mounts.ts'
import type { SwarmServices } from './writers.ts'

/** A service that mounts a volume writable. */
export interface Writer extends Pick<VolumeMount, 'isRemote' | 'isExternal'> {
  volume: string
  service: string
  repository: string
  isTask: boolean
  /** Empty if they are unknown. */
  nodeIds: readonly string[]
}

export interface LastRun extends Writer {
  serviceId: string
  /** When the service was first seen running with the volume, in ms. */
  since: number
}

export const writersOf = (spec: JsonMap): Writer[] =>
  writableMountsOf(spec).map(({ name, isRemote, isExternal }) => ({
    volume: name,
    service: nameIn(spec),
    repository: repositoryOf(spec),
    isTask: roleOf(spec) === 'task',
    isRemote,
    isExternal,
    nodeIds: [],
  }))

export const shareNode = (one: Writer, other: Writer): boolean => one.nodeIds.some((id) => other.nodeIds.includes(id))

const hasStarted = ({ nodeId, state }: LiveTask): boolean => nodeId !== '' && ['running', 'complete', 'failed', 'shutdown'].includes(state)

/** The record outranks the ended tasks of a stopped server, because Swarm deletes those in any order. */
const lastNodesOf = (tasks: readonly LiveTask[], recorded: LastRun | undefined): readonly string[] => {
  const running = tasks.filter(isUp)
  if (running.length === 0 && recorded?.isTask === false) return recorded.nodeIds
  const started = tasks.filter(hasStarted).toSorted((a, b) => a.createdMs - b.createdMs)
  const last = running.length > 0 ? running : started.slice(-1)
  return [...new Set(last.map((one) => one.nodeId))].toSorted()
}

export interface LastRunChanges {
  /** `since` is missing for a first run. */
  changed: (Omit<LastRun, 'since'> & { since?: number })[]
  /** The runs of deleted services whose data a new service of the same image repository now has. */
  superseded: LastRun[]
}

export const lastRunChanges = (recorded: readonly LastRun[], { services, tasks }: SwarmServices): LastRunChanges => {
  const changes: LastRunChanges = { changed: [], superseded: [] }
  const tasksOf = Map.groupBy(tasks, (one) => one.serviceId)
  const runsOn = Map.groupBy(recorded, (one) => one.volume)
  const liveNames = new Set(services.map(({ Spec }) => nameIn(Spec)))
  for (const { ID, Spec } of services.filter((one) => labelOf(one.Spec, uidLabel) !== null))
    for (const writer of writersOf(Spec)) {
      const runs = runsOn.get(writer.volume) ?? []
      const before = runs.find((one) => one.serviceId === ID)
      const run = { ...before, ...writer, serviceId: ID, nodeIds: lastNodesOf(tasksOf.get(ID) ?? [], before) }
      if (run.nodeIds.length === 0 || JSON.stringify(run) === JSON.stringify(before)) continue
      changes.changed.push(run)
      if (before !== undefined) continue
      const similar = runs.filter((one) => one.repository === run.repository && one.isTask === run.isTask)
      changes.superseded.push(...similar.filter((one) => !liveNames.has(one.service) && shareNode(one, run)))
    }
  return changes
}
