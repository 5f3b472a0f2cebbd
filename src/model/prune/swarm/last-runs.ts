/** Where each managed service last wrote to its volumes. Swarm forgets that when a service is deleted or scaled to zero. */
import { labelOf, nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { isUp } from '../health.ts'
import { repositoryOf } from '../image.ts'
import { roleOf } from '../role.ts'
import type { Read } from '../sweep/facts.ts'
import { constraintsKey, isPinnedTo, namesNode, type PlacementNode } from './constraints.ts'
import { reusableMountsOf, writableMountsOf, type VolumeMount } from './volume-mounts.ts'
import { startsTasks, writesTo, type SwarmServices } from './writers.ts'

/** How long a move is reported, in ms. After that, the new node counts as the one with the data. */
export const moveReportMs = 30 * 86_400_000

export const localDataLabel = 'leasehold-local-data'

/** Whether the service's moves and placement need no warning, as for a cache. */
export const hasDisposableData = (spec: JsonMap): boolean => labelOf(spec, localDataLabel) === 'disposable'

/** A start on other nodes than those of the last run. */
export interface Move {
  /** The other nodes that have a copy, starting with those that the service left last. */
  origin: readonly string[]
  /** When the latest move was first seen, in ms. */
  at: number
  /** The service's `constraintsKey` at that time. Missing in data from earlier versions. */
  constraints?: string
  /** Its event was emitted. */
  isReported?: true
}

/** A service that mounts a volume writable. */
export interface Writer extends Pick<VolumeMount, 'isRemote' | 'isExternal'> {
  volume: string
  service: string
  repository: string
  isTask: boolean
  isDisposable?: true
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
  ...(hasDisposableData(spec) && { isDisposable: true }),
  isRemote,
  isExternal,
  nodeIds: [],
})

export const writersOf = (spec: JsonMap): Writer[] => writableMountsOf(spec).map((mount) => writerOf(spec, mount))

export const isGlobal = (spec: JsonMap): boolean => ['Global', 'GlobalJob'].some((mode) => valueAt(spec, ['Mode', mode]) !== undefined)

export const moveOf = ({ move }: Writer, now: number): Move | undefined => (move && now < move.at + moveReportMs ? move : undefined)

const originOf = (run: Writer, now: number): readonly string[] => moveOf(run, now)?.origin ?? []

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

/** The other servers of the volume that are not scaled to zero and have not moved. */
export const partnersOf = (writer: Writer, runs: readonly LastRun[], live: readonly JsonMap[], now: number): LastRun[] =>
  runs
    .filter((one) => one.volume === writer.volume && one.service !== writer.service)
    .filter((one) => live.some((spec) => nameIn(spec) === one.service && startsTasks(spec)))
    .filter((one) => !one.isTask && moveOf(one, now) === undefined)

/** A job or a pinned service beside a partner uses the intended copy. An unpinned server may be a database on its sidecar's empty one. */
const joinsPartner = (spec: JsonMap, run: Writer, partners: readonly LastRun[]): boolean =>
  (run.isTask || namesNode(spec)) && partners.some((one) => runsOnAny(run, one.nodeIds))

export const mayEndByPin = (spec: JsonMap, runs: readonly LastRun[], now: number): boolean =>
  constraintsKey(spec) !== '' && runs.some((one) => moveOf(one, now) !== undefined && writesTo(spec, one.volume))

/**
 * Whether a pin has chosen the copy on which the service now runs. The constraints under which it moved are no such choice: they may name
 * the wrong node, or admit only one because the others have left the Swarm. They count only if they now exclude the node that it left.
 */
const endsByPin = (spec: JsonMap, run: Writer, earlier: Writer, nodes: readonly PlacementNode[], now: number): boolean => {
  const move = moveOf(earlier, now)
  const constraints = constraintsKey(spec)
  if (move === undefined || constraints === '') return false
  const isNewPin = constraints !== (move.constraints ?? constraints)
  if (!runsOnAny(run, move.origin)) return isNewPin && runsOnAny(run, earlier.nodeIds) && isPinnedTo(spec, run.nodeIds, nodes)
  const couldHaveStayed = nodes.some(({ id }) => earlier.nodeIds.includes(id))
  return (isNewPin || couldHaveStayed) && isPinnedTo(spec, move.origin, nodes)
}

/**
 * A service has moved if it runs on none of the nodes where it last wrote to the volume or, if it is new, where the volume's other servers
 * did. That includes a return without a pin. The origin keeps every earlier node through later moves and renames.
 */
const nextMove = (
  spec: JsonMap,
  run: Writer,
  runsOnVolume: readonly LastRun[],
  nodes: readonly PlacementNode[],
  now: number,
): Move | undefined => {
  const own = runsOnVolume.filter((one) => one.service === run.service)
  const earlier = own.length > 0 ? own : runsOnVolume.filter((one) => !one.isTask)
  if (earlier.length === 0 || earlier.some((one) => endsByPin(spec, run, one, nodes, now))) return undefined
  const constraints = constraintsKey(spec)
  // A task on an earlier node may overlap with the last one, as with `start-first`.
  const stayed = earlier.filter((one) => one.nodeIds.some((id) => run.nodeIds.includes(id) && !originOf(one, now).includes(id)))
  if (stayed.some((one) => moveOf(one, now) === undefined)) return undefined
  const kept = stayed[0]?.move
  if (kept !== undefined) return { ...kept, constraints: kept.constraints ?? constraints }
  const copies = new Set([...earlier.flatMap((one) => one.nodeIds), ...earlier.flatMap((one) => originOf(one, now))])
  return { origin: [...copies].filter((id) => !run.nodeIds.includes(id)), at: now, constraints }
}

export interface LastRunChanges {
  changed: { run: LastRun; replaces: LastRun | undefined }[]
  /** The runs of deleted services whose data a new service of the same image repository now has. */
  superseded: LastRun[]
}

/**
 * @param tracked the services whose runs are recorded
 * @param nodes needed only where `mayEndByPin`; such a service is skipped while they are unread
 */
export const lastRunChanges = (
  recorded: readonly LastRun[],
  tracked: readonly LiveObject[],
  { services, tasks }: SwarmServices,
  nodes: Read<readonly PlacementNode[]>,
  now: number,
): LastRunChanges => {
  const changes: LastRunChanges = { changed: [], superseded: [] }
  const tasksOf = Map.groupBy(tasks, (one) => one.serviceId)
  const runsOn = Map.groupBy(recorded, (one) => one.volume)
  const live = services.map(({ Spec }) => Spec)
  const liveNames = new Set(live.map(nameIn))
  for (const { ID, Spec } of tracked)
    for (const writer of writersOf(Spec)) {
      const runs = runsOn.get(writer.volume) ?? []
      const before = runs.find((one) => one.serviceId === ID)
      const run: LastRun = { ...writer, serviceId: ID, nodeIds: lastNodesOf(writer, tasksOf.get(ID) ?? [], before) }
      if (run.nodeIds.length === 0 || (!nodes.read && mayEndByPin(Spec, runs, now))) continue
      const hasJoined = joinsPartner(Spec, run, partnersOf(writer, runs, live, now))
      if (!writer.isRemote && !isGlobal(Spec) && !hasJoined) run.move = nextMove(Spec, run, runs, nodes.read ? nodes.value : [], now)
      if (JSON.stringify(run) === JSON.stringify(before)) continue
      changes.changed.push({ run, replaces: runs.find((one) => one.service === run.service) })
      if (before !== undefined) continue
      const similar = runs.filter((one) => one.repository === run.repository && one.isTask === run.isTask)
      const deleted = similar.filter((one) => !liveNames.has(one.service))
      changes.superseded.push(...deleted.filter((one) => runsOnAny(run, [...one.nodeIds, ...originOf(one, now)])))
    }
  return changes
}
