/**
 * Keeps a successor with the data of the dropped or stopped service whose volume it takes over. Swarm does not schedule a task near its
 * volume, and any other node creates an empty one.
 */
import { labelOf, nameIn } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { nodeText, type Read } from '../sweep/facts.ts'
import { strayTaskReportMs } from '../sweep/volume-nodes.ts'
import { admittedNodes, constraintsFor, namesNode, type PlacementNode } from './constraints.ts'
import { shareNode, writersOf, type LastRun, type Writer } from './last-runs.ts'
import { namespaceLabel } from './stamp.ts'
import { startsTasks, writesTo } from './writers.ts'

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
  wereDeclaredTogether: (service: string, other: string) => boolean
}

export interface PlacementProblem {
  severity: 'refusal' | 'warning'
  text: string
}

/** The earlier writers of the volume that are most like the service. A dropped sidecar may have run beside an empty copy. */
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

const nodeNames = (ids: readonly string[], nodes: readonly PlacementNode[], { places }: Succession): string => {
  const hostnameOf = (id: string) => (nodes.find((one) => one.id === id) ?? places.find((one) => one.nodeId === id))?.hostname ?? null
  return ids.map((id) => nodeText({ id, hostname: hostnameOf(id) })).join(', ')
}

const pinText = (service: JsonMap, withData: readonly PlacementNode[], nodes: readonly PlacementNode[]): string => {
  const constraints = constraintsFor(withData, nodes).join(' and ')
  const key = `the deploy.placement.constraints of ${nameIn(service)}`
  if (constraints === '') return `remove ${key}`
  return admittedNodes(service, withData).length > 0 ? `add ${constraints} to ${key}` : `replace ${key} with ${constraints}`
}

/** An unpinned predecessor may already have moved away from its data, and can do so when it is restored. */
const cautionsFor = ({ service, volume, nodeIds }: Writer, nodes: readonly PlacementNode[], { places, live }: Succession): string[] => {
  const others = nodes.filter(({ id }) => !nodeIds.includes(id))
  const withCopy = others.filter(({ id }) => places.some((one) => one.volume === volume && one.nodeId === id))
  const canMove = live.some((spec) => nameIn(spec) === service && admittedNodes(spec, others).length > 0)
  return [
    ...(withCopy.length > 0
      ? [`node ${withCopy.map(nodeText).join(', ')} has also had that volume, so first check which copy has the data`]
      : []),
    ...(canMove ? [`pin ${service} there too, in an earlier commit, or a revert can restart it without the data`] : []),
  ]
}

const problemsBeforeStart = (service: JsonMap, predecessor: Writer, succession: Succession): PlacementProblem[] => {
  // A service that returns under its own name only gets a warning, so that no revert or repair is blocked.
  const isReturn = predecessor.service === nameIn(service)
  const severity = isReturn ? 'warning' : 'refusal'
  const takeover = `service ${nameIn(service)} takes over volume ${predecessor.volume} from ${isReturn ? 'its earlier task' : predecessor.service}`
  const listed = succession.nodes()
  if (!listed.read) return [{ severity, text: `${takeover}, but the nodes could not be listed: ${listed.why}` }]
  const nodes = listed.value
  const { nodeIds } = predecessor
  const withData = nodes.filter(({ id }) => nodeIds.includes(id))
  const lastRun = `${takeover}, which last ran on node ${nodeNames(nodeIds, nodes, succession)}`
  const warn = (text: string): PlacementProblem[] => [{ severity: 'warning', text }]
  if (nodeIds.length > 0 && nodes.length > 0 && withData.length === 0)
    return warn(`${lastRun}; that node has left the Swarm, so the service starts without its data`)
  if (nodes.length <= 1) return []
  if (nodeIds.length === 0)
    return warn(`${takeover}, whose last node is unknown: find the data with "docker volume ls" on each node, and pin the service there`)
  const admitted = admittedNodes(service, nodes)
  if (admitted.length > 0 && admitted.every((one) => withData.includes(one))) return []
  const pin = pinText(service, withData, nodes)
  if (predecessor.isExternal) return warn(`${lastRun}: if that external volume is local, ${pin}`)
  if (admitted.length === 1 && namesNode(service))
    return warn(`${lastRun}, but is pinned to node ${admitted.map(nodeText).join()}: unless you have copied the data there, ${pin}`)
  const risk = admitted.length === 0 ? 'its constraints admit no node' : 'could start on another node without the data'
  return [{ severity, text: [`${lastRun}, but ${risk}: ${pin}`, ...cautionsFor(predecessor, nodes, succession)].join('; ') }]
}

/** An automated sync applies a plan at once, so the status keeps its warning. */
const problemsAfterStart = (run: LastRun, earlier: LastRun, succession: Succession): PlacementProblem[] => {
  if (earlier.isTask || earlier.since >= run.since || shareNode(run, earlier)) return []
  if (!succession.isDropped(earlier.service) || succession.wereDeclaredTogether(run.service, earlier.service)) return []
  const listed = succession.nodes()
  const [here, there] = [run, earlier].map(({ nodeIds }) => nodeNames(nodeIds, listed.read ? listed.value : [], succession))
  const text = `service ${run.service} runs on node ${here}, but ${earlier.service} last wrote to volume ${run.volume} on node ${there}: check that it has the data`
  return [{ severity: 'warning', text }]
}

/** @param isWritten whether the apply creates or updates the declared service */
export const placementProblems = (service: JsonMap, isWritten: boolean, succession: Succession): PlacementProblem[] => {
  const isGlobal = ['Global', 'GlobalJob'].some((mode) => valueAt(service, ['Mode', mode]) !== undefined)
  if (isGlobal || !startsTasks(service)) return []
  return writersOf(service).flatMap((writer) => {
    if (writer.isRemote) return []
    const runs = succession.lastRuns.filter((one) => one.volume === writer.volume)
    const own = runs.find((one) => one.service === writer.service)
    const isWriter = (spec: JsonMap): boolean => nameIn(spec) === writer.service && writesTo(spec, writer.volume)
    if (isWritten && !succession.live.some(isWriter)) {
      const isRestart = own !== undefined && succession.recorded.some(isWriter)
      const predecessors = isRestart ? [own] : predecessorsOf(service, writer, succession)
      return predecessors.flatMap((one) => problemsBeforeStart(service, one, succession))
    }
    if (own === undefined || succession.now >= own.since + strayTaskReportMs) return []
    return runs.flatMap((one) => problemsAfterStart(own, one, succession))
  })
}
