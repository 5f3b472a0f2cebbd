/** Where each managed service last wrote to its volumes. Swarm forgets that when a service is deleted or scaled to zero. */
import { nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { isUp } from '../health.ts'
import { repositoryOf } from '../image.ts'
import { roleOf } from '../role.ts'
import { reusableMountsOf, writableMountsOf, type VolumeMount } from './volume-mounts.ts'
import type { SwarmServices } from './writers.ts'

/** How long a move is reported, in ms. After that, the new node counts as the one with the data. */
export const moveReportMs = 30 * 86_400_000

/** A start on other nodes than those with the data. */
export interface Move {
  /** The nodes that had the data before the first move. */
  origin: readonly string[]
  /** When the latest move was first seen, in ms. */
  at: number
  /** Its event was emitted. */
  isReported?: true
}

/** A service that mounts a volume writable. */
export interface Writer extends Pick<VolumeMount, 'isRemote' | 'isExternal'> {
  volume: string
  service: string
  repository: string
  isTask: boolean
  /** Empty if they are unknown. */
  nodeIds: readonly string[]
  /** It may have expired, so read it with `moveOf`. */
  move?: Move | undefined
}

export interface LastRun extends Writer {
  serviceId: string
}

export const writerOf = (spec: JsonMap, { name, isRemote, isExternal }: VolumeMount): Writer => ({
  volume: name,
  service: nameIn(spec),
  repository: repositoryOf(spec),
  isTask: roleOf(spec) === 'task',
  isRemote,
  isExternal,
  nodeIds: [],
})

export const writersOf = (spec: JsonMap): Writer[] => writableMountsOf(spec).map((mount) => writerOf(spec, mount))

export const isGlobal = (spec: JsonMap): boolean => ['Global', 'GlobalJob'].some((mode) => valueAt(spec, ['Mode', mode]) !== undefined)

export const moveOf = ({ move }: Writer, now: number): Move | undefined => (move && now < move.at + moveReportMs ? move : undefined)

const originOf = (run: Writer, now: number): readonly string[] => moveOf(run, now)?.origin ?? run.nodeIds

const runsOnAny = (run: Writer, nodeIds: readonly string[]): boolean => run.nodeIds.some((id) => nodeIds.includes(id))

const hasStarted = ({ nodeId, state }: LiveTask): boolean => nodeId !== '' && ['running', 'complete', 'failed', 'shutdown'].includes(state)

/**
 * The nodes of the service's tasks that mount the volume. The record outranks the ended tasks of a stopped server, because Swarm deletes
 * those in any order.
 */
export const lastNodesOf = ({ service, volume }: Writer, all: readonly LiveTask[], recorded: LastRun | undefined): readonly string[] => {
  const tasks = all.filter(({ spec }) => reusableMountsOf({ Name: service, TaskTemplate: spec }).some(({ name }) => name === volume))
  const running = tasks.filter(isUp)
  if (running.length === 0 && recorded?.isTask === false) return recorded.nodeIds
  const started = tasks.filter(hasStarted).toSorted((a, b) => a.createdMs - b.createdMs)
  const last = running.length > 0 ? running : started.slice(-1)
  return [...new Set(last.map((one) => one.nodeId))].toSorted()
}

/**
 * A service has moved if it runs on none of the nodes where it last wrote to the volume or, if it is new, where the volume's other servers
 * did. A recorded move keeps its origin through later moves and renames, so that the data is never looked for in an empty copy.
 */
const nextMove = (run: Writer, runsOnVolume: readonly LastRun[], now: number): Move | undefined => {
  const own = runsOnVolume.filter((one) => one.service === run.service)
  const earlier = own.length > 0 ? own : runsOnVolume.filter((one) => !one.isTask)
  const origin = [...new Set(earlier.flatMap((one) => originOf(one, now)))].toSorted()
  if (origin.length === 0 || runsOnAny(run, origin)) return undefined
  const alreadyMoved = earlier.find((one) => runsOnAny(run, one.nodeIds))
  return alreadyMoved?.move ?? { origin, at: now }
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
      if (!writer.isRemote && !isGlobal(Spec)) run.move = nextMove(run, runs, now)
      if (JSON.stringify(run) === JSON.stringify(before)) continue
      changes.changed.push({ run, replaces: runs.find((one) => one.service === run.service) })
      if (before !== undefined) continue
      const similar = runs.filter((one) => one.repository === run.repository && one.isTask === run.isTask)
      const deleted = similar.filter((one) => !liveNames.has(one.service))
      changes.superseded.push(...deleted.filter((one) => runsOnAny(run, [...one.nodeIds, ...originOf(one, now)])))
    }
  return changes
}
