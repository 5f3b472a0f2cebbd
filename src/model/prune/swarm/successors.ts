/**
 * Finds whose data a service needs when it starts or restarts. Swarm does not schedule a task near its volume, and any other node creates
 * an empty one.
 */
import { labelOf, nameIn, type LiveTask } from '../diff/observed.ts'
import type { JsonMap } from '../document.ts'
import type { Read } from '../sweep/facts.ts'
import type { PlacementNode } from './constraints.ts'
import { isGlobal, lastNodesOf, moveOf, writerOf, writersOf, type LastRun, type Writer } from './last-runs.ts'
import { namespaceLabel } from './stamp.ts'
import { reusableMountsOf, type VolumeMount } from './volume-mounts.ts'
import { startsTasks, writesTo, type ServiceWrite } from './writers.ts'

export interface VolumeLocations {
  lastRuns: readonly LastRun[]
  /** Every node that has mounted a volume of a recorded release. */
  places: readonly { volume: string; nodeId: string; hostname: string | null }[]
  /** Called only if the result depends on the nodes. */
  nodes: () => Read<readonly PlacementNode[]>
  now: number
}

export interface Succession extends VolumeLocations {
  /** The specs of all live services. */
  live: readonly JsonMap[]
  /** The specs in the release's current revision. */
  recorded: readonly JsonMap[]
  isDropped: (service: string) => boolean
  isDeclaredAtZero: (service: string) => boolean
  tasksOf: (service: string) => readonly LiveTask[]
}

/** A declared service that is about to start, and an earlier user of one of its local volumes, which may be the service itself. */
export interface Takeover {
  service: JsonMap
  predecessor: Writer
}

/**
 * A new writer follows those dropped or stopped writers of its volume that are most like it: servers before jobs, then the same image
 * repository, then the same name in its stack, then the most recently dropped. Start times say nothing, because a sidecar that was added
 * later may have run beside an empty copy.
 */
const predecessorsOf = (service: JsonMap, successor: Writer, succession: Succession): Writer[] => {
  const { lastRuns, places, live, recorded, isDropped, isDeclaredAtZero } = succession
  const isOnVolume = ({ volume }: { volume: string }): boolean => volume === successor.volume
  // A service that returns to its own data does not succeed one that stays at zero.
  const isReturn = lastRuns.filter(isOnVolume).some((one) => one.service === successor.service)
  const isRetired = (one: Writer): boolean => isDropped(one.service) || (!isReturn && isDeclaredAtZero(one.service))
  const everUsed = [...new Set(places.filter(isOnVolume).map((one) => one.nodeId))]
  const current = [...live, ...recorded].flatMap(writersOf).filter(isOnVolume)
  // A service that stopped under an earlier version has no last run. Its node is known only if the volume never had another.
  const retired = current.filter(isRetired).map((one) => ({ ...one, nodeIds: everUsed.length === 1 ? everUsed : [] }))
  const writers = [...new Map([...retired, ...lastRuns.filter(isOnVolume)].map((one) => [one.service, one])).values()]
  const narrow = (all: Writer[], isCloser: (one: Writer) => boolean): Writer[] => (all.some(isCloser) ? all.filter(isCloser) : all)
  const servers = narrow(writers, (one) => !one.isTask)
  const candidates = servers.filter((one) => isRetired(one) || one.service === successor.service)
  const similar = narrow(candidates, (one) => one.repository === successor.repository)
  const nameInStack = successor.service.slice(labelOf(service, namespaceLabel)?.length)
  const namesakes = narrow(similar, (one) => isRetired(one) && one.service.endsWith(nameInStack))
  // A service can stay at zero indefinitely, so it is neither more nor less recent than a dropped one.
  const atZero = namesakes.filter((one) => isDeclaredAtZero(one.service))
  const others = namesakes.filter((one) => !atZero.includes(one))
  const recent = narrow(others, (one) => retired.some((each) => each.service === one.service))
  return [...recent, ...atZero].filter((one) => !one.isRemote)
}

/**
 * A restart follows the service's own tasks. A service has no data to lose if it has never run with the volume, or has only read it on
 * other nodes than those of its writers.
 */
const earlierTasksOf = (service: JsonMap, mount: VolumeMount, { lastRuns, tasksOf, now }: Succession): Writer[] => {
  const writer = writerOf(service, mount)
  const runs = lastRuns.filter((one) => one.volume === writer.volume)
  const own = runs.find((one) => one.service === writer.service)
  const nodeIds = lastNodesOf(writer, tasksOf(writer.service), own)
  const written = runs.flatMap((one) => [...one.nodeIds, ...(moveOf(one, now)?.origin ?? [])])
  const readsEmptyCopy = !mount.isWritable && written.length > 0 && !nodeIds.some((id) => written.includes(id))
  return nodeIds.length === 0 || readsEmptyCopy ? [] : [{ ...writer, nodeIds, move: own?.move }]
}

const earlierUsersOf = (service: JsonMap, mount: VolumeMount, write: ServiceWrite, succession: Succession): Writer[] => {
  const isWriter = (spec: JsonMap): boolean => nameIn(spec) === nameIn(service) && writesTo(spec, mount.name)
  const startsWriting = write.isWritten && mount.isWritable && !succession.live.some(isWriter)
  if (!startsWriting) return write.restarts ? earlierTasksOf(service, mount, succession) : []
  const own = succession.lastRuns.find((one) => one.volume === mount.name && one.service === nameIn(service))
  return own !== undefined && succession.recorded.some(isWriter) ? [own] : predecessorsOf(service, writerOf(service, mount), succession)
}

export const takeoversBy = (service: JsonMap, write: ServiceWrite, succession: Succession): Takeover[] => {
  if (isGlobal(service) || !startsTasks(service)) return []
  const local = reusableMountsOf(service).filter((mount) => !mount.isRemote)
  return local.flatMap((mount) => earlierUsersOf(service, mount, write, succession)).map((predecessor) => ({ service, predecessor }))
}
