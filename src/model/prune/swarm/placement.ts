/** What a plan and a status say about a service that may start, or has started, on another node than its data. */
import { iso } from '../../../lib/iso-time.ts'
import { nameIn } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { nodeText } from '../sweep/facts.ts'
import { admittedNodes, constraintsFor, constraintsKey, isPinnedTo, namesNode, type PlacementNode } from './constraints.ts'
import {
  hasDisposableData,
  isGlobal,
  localDataLabel,
  moveOf,
  moveReportMs,
  partnersOf,
  writersOf,
  type LastRun,
  type Move,
} from './last-runs.ts'
import type { Succession, Takeover, VolumeLocations } from './successors.ts'
import { namesText, servicesText } from './writer-text.ts'

export interface PlacementProblem {
  severity: 'refusal' | 'warning'
  text: string
}

/** The takeovers of one volume that differ only in the names of their services, so that one message covers them. */
interface TakeoverGroup extends Takeover {
  names: string[]
  predecessorNames: string[]
}

type Subject = Pick<TakeoverGroup, 'service' | 'names'>

const nodeNames = (ids: readonly string[], nodes: readonly PlacementNode[], { places }: VolumeLocations): string => {
  const hostnameOf = (id: string) => (nodes.find((one) => one.id === id) ?? places.find((one) => one.nodeId === id))?.hostname ?? null
  return ids.map((id) => nodeText({ id, hostname: hostnameOf(id) })).join(', ')
}

const pinText = ({ service, names }: Subject, withData: readonly PlacementNode[], nodes: readonly PlacementNode[]): string => {
  const constraints = constraintsFor(withData, nodes).join(' and ')
  const key = `the deploy.placement.constraints of ${namesText(names)}`
  if (constraints === '') return `remove ${key}`
  return admittedNodes(service, withData).length > 0 ? `add ${constraints} to ${key}` : `replace ${key} with ${constraints}`
}

/** A task that is pinned to a node stays pending until that node accepts tasks. */
const reopenTexts = (node: PlacementNode): string[] => [
  ...(node.state === 'ready' ? [] : [`bring node ${nodeText(node)} back`]),
  ...(node.availability === 'active' ? [] : [`run "docker node update --availability active ${node.id}"`]),
]

/** The steps that make the service use the copy on these nodes. */
const stepsToCopy = (subject: Subject, ids: readonly string[], nodes: readonly PlacementNode[]): string => {
  const withData = nodes.filter(({ id }) => ids.includes(id))
  if (withData.length === 0) return 'copy it from that node, which has left the Swarm'
  const isPinned = constraintsKey(subject.service) !== '' && isPinnedTo(subject.service, ids, nodes)
  const pin = isPinned ? 'keep the declared constraints' : pinText(subject, withData, nodes)
  return [...withData.flatMap(reopenTexts), pin].join(' and ')
}

/** The steps to each copy. A single replica left a whole copy on each earlier node, whereas several replicas need their nodes together. */
const choicesText = (
  subject: Subject,
  run: Pick<LastRun, 'nodeIds'>,
  { origin }: Move,
  nodes: readonly PlacementNode[],
  locations: VolumeLocations,
): string => {
  const isSingle = Number(valueAt(subject.service, ['Mode', 'Replicated', 'Replicas']) ?? 1) <= 1
  const copies = [...(isSingle ? origin.map((id) => [id]) : [origin]), run.nodeIds]
  return copies.map((ids) => `for the data on ${nodeNames(ids, nodes, locations)}, ${stepsToCopy(subject, ids, nodes)}`).join('; ')
}

const checkCopiesText = (here: string): string => `check which copy has the data, because anything written since the move stays on ${here}`

/** An unpinned predecessor may already have moved away from its data, and can do so when it is restored. */
const cautionsFor = (group: TakeoverGroup, nodes: readonly PlacementNode[], { places, live, now }: Succession): string[] => {
  const { volume, nodeIds } = group.predecessor
  const others = nodes.filter(({ id }) => !nodeIds.includes(id))
  const move = moveOf(group.predecessor, now)
  const where = move ? 'to the node that you choose' : 'there too'
  const unnamed = others.filter(({ id }) => !move?.origin.includes(id))
  const withCopy = unnamed.filter(({ id }) => places.some((one) => one.volume === volume && one.nodeId === id))
  const replaced = group.predecessorNames.filter((name) => !group.names.includes(name))
  const unpinned = replaced.filter((name) => live.some((spec) => nameIn(spec) === name && admittedNodes(spec, others).length > 0))
  return [
    ...(withCopy.length > 0
      ? [`node ${withCopy.map(nodeText).join(', ')} has also had that volume, so first check which copy has the data`]
      : []),
    ...(unpinned.length > 0
      ? [`pin ${namesText(unpinned)} ${where}, in an earlier commit, or a revert can restart it without the data`]
      : []),
  ]
}

const isReturn = ({ service, predecessor }: Takeover): boolean => predecessor.service === nameIn(service)

const takeoverText = (group: TakeoverGroup): string => {
  const { names, predecessor, predecessorNames } = group
  const earlierTasks = names.length === 1 ? 'its earlier task' : 'their earlier tasks'
  const from = isReturn(group) ? earlierTasks : namesText(predecessorNames)
  return `${servicesText(names)} ${names.length === 1 ? 'takes' : 'take'} over volume ${predecessor.volume} from ${from}`
}

/** Null unless a restarting service's partners all use other copies. Either copy may be the empty one, so the text advises no node. */
const separateCopiesText = (group: TakeoverGroup, nodes: readonly PlacementNode[], succession: Succession): string | null => {
  const { predecessor } = group
  const partners = partnersOf(predecessor, succession.lastRuns, succession.live, succession.now)
  const ids = [...new Set(partners.flatMap((one) => one.nodeIds))]
  if (!isReturn(group) || ids.length === 0 || ids.some((id) => predecessor.nodeIds.includes(id))) return null
  const users = `${namesText(partners.map((one) => one.service))} ${partners.length === 1 ? 'uses' : 'use'}`
  return `${users} the copy on node ${nodeNames(ids, nodes, succession)}: check which copy has the data, and pin these services to its node`
}

/** Compares the constraints with the nodes on which the predecessor last ran. Null if they admit no other node. */
const problemWithLastNodes = (group: TakeoverGroup, nodes: readonly PlacementNode[], succession: Succession): PlacementProblem | null => {
  const { service, predecessor } = group
  const { nodeIds } = predecessor
  const takeover = takeoverText(group)
  const withData = nodes.filter(({ id }) => nodeIds.includes(id))
  const lastRun = `${takeover}, which last ran on node ${nodeNames(nodeIds, nodes, succession)}`
  const warn = (text: string): PlacementProblem => ({ severity: 'warning', text })
  if (nodeIds.length > 0 && nodes.length > 0 && withData.length === 0)
    return warn(`${lastRun}; that node has left the Swarm, so the service starts without its data`)
  if (nodes.length <= 1) return null
  if (nodeIds.length === 0)
    return warn(`${takeover}, whose last node is unknown: find the data with "docker volume ls" on each node, and pin the service there`)
  if (isPinnedTo(service, nodeIds, nodes)) return null
  const admitted = admittedNodes(service, nodes)
  const pin = pinText(group, withData, nodes)
  if (predecessor.isExternal) return warn(`${lastRun}: if that external volume is local, ${pin}`)
  const separateCopies = separateCopiesText(group, nodes, succession)
  if (separateCopies !== null) return warn(`${lastRun}, but ${separateCopies}`)
  if (admitted.length === 1 && namesNode(service))
    return warn(`${lastRun}, but is pinned to node ${admitted.map(nodeText).join()}: unless you have copied the data there, ${pin}`)
  const risk = admitted.length === 0 ? 'its constraints admit no node' : 'could start on another node without the data'
  return { severity: 'refusal', text: [`${lastRun}, but ${risk}: ${pin}`, ...cautionsFor(group, nodes, succession)].join('; ') }
}

/** After a move, either copy may have the data, so the message names both, and constraints that select either one are not refused. */
const problemAfterMove = (
  group: TakeoverGroup,
  move: Move,
  nodes: readonly PlacementNode[],
  succession: Succession,
): PlacementProblem | null => {
  const { service, predecessor } = group
  const { origin } = move
  const isPinned = [origin, predecessor.nodeIds].some((ids) => isPinnedTo(service, ids, nodes))
  // The plan already has the service's own warning about its move.
  if (isPinned && isReturn(group)) return null
  const severity = isPinned ? 'warning' : (problemWithLastNodes(group, nodes, succession)?.severity ?? 'warning')
  const there = nodeNames(origin, nodes, succession)
  const here = nodeNames(predecessor.nodeIds, nodes, succession)
  const risk = isPinned ? '' : ', and is pinned to neither'
  const ifLocal = predecessor.isExternal ? 'if that external volume is local, ' : ''
  const clauses = [
    `${takeoverText(group)}, which moved from node ${there} to node ${here}${risk}: ${ifLocal}${checkCopiesText(here)}`,
    choicesText(group, predecessor, move, nodes, succession),
    ...(severity === 'refusal' ? cautionsFor(group, nodes, succession) : []),
  ]
  return { severity, text: clauses.join('; ') }
}

const problemOf = (group: TakeoverGroup, succession: Succession): PlacementProblem | null => {
  const listed = succession.nodes()
  const move = moveOf(group.predecessor, succession.now)
  if (listed.read)
    return move ? problemAfterMove(group, move, listed.value, succession) : problemWithLastNodes(group, listed.value, succession)
  const moved = move ? `, which moved away from node ${nodeNames(move.origin, [], succession)}` : ''
  return { severity: 'refusal', text: `${takeoverText(group)}${moved}, but the nodes could not be listed: ${listed.why}` }
}

const groupKey = (takeover: Takeover): string => {
  const { volume, nodeIds, isExternal, move } = takeover.predecessor
  const constraints = valueAt(takeover.service, ['TaskTemplate', 'Placement', 'Constraints']) ?? []
  return JSON.stringify([volume, nodeIds, isExternal, move?.origin, isReturn(takeover), constraints, hasDisposableData(takeover.service)])
}

/** A service that keeps its name only gets a warning, so that no update, revert or repair is blocked. */
export const placementProblems = (takeovers: readonly Takeover[], succession: Succession): PlacementProblem[] =>
  [...Map.groupBy(takeovers, groupKey).values()].flatMap((all) => {
    const names = [...new Set(all.map((one) => nameIn(one.service)))]
    const predecessorNames = [...new Set(all.map((one) => one.predecessor.service))]
    const group = { ...(all[0] as Takeover), names, predecessorNames }
    const problem = problemOf(group, succession)
    if (problem === null) return []
    const severity = isReturn(group) ? 'warning' : problem.severity
    return severity === 'warning' && hasDisposableData(group.service) ? [] : [{ ...problem, severity }]
  })

export interface MoveWarning {
  run: LastRun & { move: Move }
  text: string
}

const moveText = (service: JsonMap, run: MoveWarning['run'], locations: VolumeLocations): string => {
  const { origin, at } = run.move
  const listed = locations.nodes()
  const nodes = listed.read ? listed.value : []
  const there = nodeNames(origin, nodes, locations)
  const here = nodeNames(run.nodeIds, nodes, locations)
  const steps = listed.read
    ? choicesText({ service, names: [run.service] }, run, run.move, nodes, locations)
    : `the nodes could not be listed: ${listed.why}`
  const volume = run.isExternal ? `external volume ${run.volume}, if it is local,` : `volume ${run.volume}`
  return [
    `service ${run.service} started on node ${here}, but ${volume} was written on node ${there}: ${checkCopiesText(here)}, and pin the service to that copy`,
    steps,
    `if the data does not matter, add ${localDataLabel}: disposable to its deploy.labels`,
    `a new pin or that label ends this warning, which otherwise ends at ${iso(at + moveReportMs)}`,
  ].join('; ')
}

/** The note for the recorded move of a service that is no longer declared, and so has no constraints to change. */
export const droppedMoveText = (run: LastRun, locations: VolumeLocations): string => {
  const listed = locations.nodes()
  const nodes = listed.read ? listed.value : []
  const there = nodeNames(run.move?.origin ?? [], nodes, locations)
  const here = nodeNames(run.nodeIds, nodes, locations)
  const copies = run.isExternal ? 'has a copy on each if it is local' : 'has a copy on each'
  return `service ${run.service} moved from node ${there} to node ${here}: before you reuse or delete volume ${run.volume}, which ${copies}, ${checkCopiesText(here)}`
}

/** The recorded moves of a declared service. An automated sync applies a plan at once, so these warnings stay in the status. */
export const moveWarnings = (service: JsonMap, locations: VolumeLocations): MoveWarning[] => {
  if (isGlobal(service) || hasDisposableData(service)) return []
  return writersOf(service).flatMap((writer) => {
    const recorded = locations.lastRuns.find((one) => one.volume === writer.volume && one.service === writer.service)
    const move = recorded && moveOf(recorded, locations.now)
    if (recorded === undefined || move === undefined || writer.isRemote) return []
    const run = { ...recorded, move }
    return [{ run, text: moveText(service, run, locations) }]
  })
}
