/** Decides which node a service with local volumes stays on. Swarm does not schedule a task near its volume: another node creates an empty one. */
import { nameIn, type LiveObject } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { isAtZero } from '../role.ts'
import { nodeText, type Read, type SwarmNode } from '../sweep/facts.ts'
import { boundNode, boundTo, localDataLabel, localDataOf, replicasOf, staysWithData } from './binding.ts'
import { admittedNodes, constraintsKey, isPinned, namesNode, selectsByLabel } from './constraints.ts'
import { lastNodesOf, writerOf, writersOf } from './last-runs.ts'
import type { LastRun, Writer } from '../../../model/swarm/stored.ts'
import { localVolumesOf, reusableMountsOf, volumeMountsOf } from './volume-mounts.ts'
import type { SwarmServices } from './writers.ts'

export interface PlacementNode extends SwarmNode {
  attributes: ReadonlyMap<string, string>
}

export interface VolumeLocations {
  /** On the volumes that the application declares. */
  lastRuns: readonly LastRun[]
  nodes: Read<readonly PlacementNode[]>
  /** By id, the recorded hostnames of the nodes that have those volumes. The Swarm forgets a node that is removed. */
  hostnames?: ReadonlyMap<string, string>
}

export interface Placement {
  /** The binding that the service gets whenever it is written. */
  node?: string | undefined
  /** The live service may still leave its data, and needs this binding in a write of its own. */
  bindFirst?: string | undefined
  /** No node is known, so it is bound wherever it starts. */
  bindsAtStart?: true
  /** Why the service must not be written. `isNew`: it has no data of its own yet. */
  refusal?: { text: string; isNew: boolean } | undefined
}

type Facts = SwarmServices & VolumeLocations

/** A Swarm always has a node, so an empty list stands for a failed listing. */
const entriesIn = ({ nodes }: VolumeLocations): readonly PlacementNode[] => (nodes.read ? nodes.value : [])

/** The old entry of a machine that has rejoined counts as a node that has left. */
const nodesIn = (locations: VolumeLocations): readonly PlacementNode[] => entriesIn(locations).filter((one) => one.rejoinedAs === undefined)

export const nodeNames = (ids: readonly string[], locations: VolumeLocations): string =>
  ids.map((id) => nodeText(entriesIn(locations).find((one) => one.id === id) ?? { id, hostname: null })).join(', ')

const nameNodeText = 'name a node in its deploy.placement.constraints ("node.hostname == NAME")'
export const roamText = `to let it run on any node, add ${localDataLabel}: disposable or shared to its deploy.labels`

/** Where the live service runs, or last ran, with these of its volumes. */
const ownNodes = ({ ID, Spec }: LiveObject, writers: readonly Writer[], { tasks, lastRuns }: Facts): string[] => {
  const own = tasks.filter((one) => one.serviceId === ID)
  const recorded = (volume: string) => lastRuns.find((one) => one.service === nameIn(Spec) && one.volume === volume)
  return [...new Set(writers.flatMap((one) => lastNodesOf(one, own, recorded(one.volume))))]
}

/** Where the volumes were last written. A job counts only if no server has written to them. */
const volumeNodes = (volumes: readonly string[], facts: Facts): string[] => {
  const live = facts.services.flatMap((service) => {
    const bound = staysWithData(service.Spec) ? boundNode(service.Spec) : undefined
    const writers = writersOf(service.Spec).filter(({ volume }) => volumes.includes(volume))
    return writers.map((one) => ({ ...one, nodeIds: bound === undefined ? ownNodes(service, [one], facts) : [bound] }))
  })
  const all = [...live, ...facts.lastRuns].filter(({ volume, nodeIds }) => volumes.includes(volume) && nodeIds.length > 0)
  const servers = all.filter((one) => !one.isTask)
  return [...new Set((servers.length > 0 ? servers : all).flatMap((one) => one.nodeIds))]
}

/** Why a service that has no data of its own cannot follow its volumes to these nodes; null if it can. */
const whyNotFollowed = (ids: readonly string[], facts: Facts): string | null => {
  const nodes = nodesIn(facts)
  if (ids.length > 1) return `on several nodes (${nodeNames(ids, facts)})`
  const left = ids.find((id) => nodes.length > 0 && !nodes.some((one) => one.id === id))
  return left === undefined ? null : `on node ${left}, which has left the Swarm`
}

/** Why changed constraints are refused; null if they admit the node. */
const whyExcluded = (declared: JsonMap, node: string, facts: Facts): string | null => {
  const withData = nodesIn(facts).filter(({ id }) => id === node)
  if (withData.length === 0 || admittedNodes(declared, withData).length > 0) return null
  return `exclude node ${nodeNames([node], facts)}, which has its data: admit that node, or copy the data and ${nameNodeText}; ${roamText}`
}

/** The node that the live service is bound to, or those where it last ran. */
const dataNodes = (live: LiveObject, facts: Facts): string[] => {
  const bound = boundNode(live.Spec)
  return bound === undefined ? ownNodes(live, localWritersOf(live.Spec), facts) : [bound]
}

/** Includes read-only mounts. */
const localWritersOf = (spec: JsonMap): Writer[] =>
  reusableMountsOf(spec).flatMap((mount) => (mount.isLocal ? [writerOf(spec, mount)] : []))

const keepsConstraints = (declared: JsonMap, live: LiveObject | undefined): boolean =>
  live !== undefined && [live.Spec, boundTo(live.Spec, undefined)].some((spec) => constraintsKey(spec) === constraintsKey(declared))

export const placementOf = (declared: JsonMap, live: LiveObject | undefined, facts: Facts): Placement => {
  if (!staysWithData(declared)) return {}
  const nodes = nodesIn(facts)
  const spec = live?.Spec ?? {}
  const bound = boundNode(spec)
  const writers = localWritersOf(spec)
  const own = live === undefined ? [] : dataNodes(live, facts)
  const current = own.length === 1 ? own[0] : undefined
  const mayBePinned = (one: JsonMap): boolean => isPinned(one, nodes) || (!facts.nodes.read && selectsByLabel(one))
  const bindFirst = staysWithData(spec) && !mayBePinned(spec) ? current : undefined
  const name = nameIn(declared)
  const isSameConstraints = keepsConstraints(declared, live)
  if (!isSameConstraints && !facts.nodes.read) {
    const text = `the placement of service ${name} cannot be checked, because the nodes could not be listed: ${facts.nodes.why}`
    return { node: current, bindFirst, refusal: { text, isNew: false } }
  }
  // Only a commit moves a bound service. A label that has moved to another node does not.
  if (namesNode(declared) || (isSameConstraints ? bound === undefined && mayBePinned(declared) : isPinned(declared, nodes)))
    return { bindFirst }

  const volumes = localVolumesOf(declared)
  const isNew = own.length === 0 || !writers.some(({ volume }) => volumes.includes(volume))
  const followed = isNew ? volumeNodes(volumes, facts) : []
  const where = whyNotFollowed(followed, facts)
  if (where !== null) {
    const text = `the volumes of service ${name} (${volumes.join(', ')}) were last written ${where}: check which node has the data, and ${nameNodeText}; ${roamText}`
    return { bindFirst, bindsAtStart: true, refusal: { text, isNew } }
  }
  const node = followed[0] ?? current
  if (node === undefined) return { bindsAtStart: true }
  const excluded = isSameConstraints ? null : whyExcluded(declared, node, facts)
  if (excluded === null) return { node, bindFirst }
  return { node: isNew ? undefined : node, bindFirst, refusal: { text: `the placement constraints of service ${name} ${excluded}`, isNew } }
}

/** The other services that need the same node as this one, because a chain of local volumes links them. */
export const partnersOf = (declared: JsonMap, services: readonly JsonMap[]): JsonMap[] => {
  const others = services.filter((one) => staysWithData(one) && nameIn(one) !== nameIn(declared))
  const linked = new Set([declared])
  for (const one of linked) {
    const volumes = localVolumesOf(one)
    for (const other of others) if (localVolumesOf(other).some((volume) => volumes.includes(volume))) linked.add(other)
  }
  return [...linked].slice(1)
}

/** The node for a service without data, if the data and the constraints of its partners leave only one. */
export const nodeOfPartners = (declared: JsonMap, partners: readonly JsonMap[], facts: Facts): string | undefined => {
  if (partners.length === 0) return undefined
  const withData = volumeNodes(partners.flatMap(localVolumesOf), facts)
  const admitted = nodesIn(facts).filter((node) => [declared, ...partners].every((one) => admittedNodes(one, [node]).length > 0))
  const fitting = admitted.filter(({ id }) => withData.length === 0 || withData.includes(id))
  return fitting.length === 1 ? fitting[0]?.id : undefined
}

/**
 * Why new constraints would start the service away from its data; null if they would not. A service that is scaled to zero may have had its
 * data copied, and takes its partners along.
 */
export const whyStartsEmpty = (
  declared: JsonMap,
  live: LiveObject | undefined,
  partners: readonly JsonMap[],
  facts: Facts,
): string | null => {
  if (keepsConstraints(declared, live) || isAtZero(declared) || localDataOf(declared) !== null) return null
  if (!staysWithData(declared) && !staysWithData(live?.Spec ?? {})) return null
  const starting = [declared, ...partners].filter((one) => !isAtZero(one)).map(nameIn)
  if (facts.services.some(({ Spec }) => isAtZero(Spec) && starting.includes(nameIn(Spec)))) return null
  const volumes = localVolumesOf(declared).filter((volume) => live === undefined || localVolumesOf(live.Spec).includes(volume))
  // A new service beside a partner takes no service's place.
  if (volumes.length === 0 || (live === undefined && partners.length > 0)) return null
  const ids = live === undefined ? volumeNodes(volumes, facts) : dataNodes(live, facts)
  const withData = nodesIn(facts).filter(({ id }) => ids.includes(id))
  const origin = facts.lastRuns.flatMap(({ volume, move }) => (volumes.includes(volume) ? (move?.origin ?? []) : []))
  const withCopy = nodesIn(facts).filter(({ id }) => origin.includes(id))
  if (withData.length === 0 || admittedNodes(declared, [...withData, ...withCopy]).length > 0) return null
  const where = `its data (${volumes.join(', ')}) is on node ${nodeNames(ids, facts)}, which its new constraints exclude`
  return `service ${nameIn(declared)} would start empty, because ${where}: admit that node, or first commit replicas: 0 and copy the data`
}

/** Why a bound service cannot run, with both ways out; null while its node accepts tasks. */
export const whyAway = (live: JsonMap, locations: VolumeLocations): string | null => {
  const id = staysWithData(live) ? boundNode(live) : undefined
  const nodes = nodesIn(locations)
  if (id === undefined || nodes.length === 0) return null
  const node = nodes.find((one) => one.id === id)
  const waits = `it waits for node ${nodeNames([id], locations)}, which has its data`
  const move = `copy the data to another node and ${nameNodeText}`
  const hostname = entriesIn(locations).find((one) => one.id === id)?.hostname ?? locations.hostnames?.get(id)
  const rejoined = node === undefined ? nodes.find((one) => one.hostname === hostname) : undefined
  if (rejoined !== undefined)
    return `${waits} but has left the Swarm and rejoined with the new id ${rejoined.id}: if it kept its disk, commit "node.hostname == ${rejoined.hostname}" in the service's deploy.placement.constraints`
  if (node === undefined) return `${waits} but has left the Swarm: ${move}, also if the machine has rejoined`
  if (node.state !== 'ready') return `${waits} but is ${node.state}: bring the node back, or ${move}`
  if (node.availability !== 'active')
    return `${waits} but is set to ${node.availability}: run "docker node update --availability active ${id}", or ${move}`
  return admittedNodes(live, [node]).length > 0
    ? null
    : `${waits} but no longer meets its constraints: restore the node's role or labels, or ${move}`
}

export const replicasWarning = (declared: JsonMap, locations: VolumeLocations): string[] => {
  const writesLocally = volumeMountsOf(declared).some((one) => one.isWritable && one.isLocal)
  if (replicasOf(declared) <= 1 || !writesLocally || localDataOf(declared) !== null || isPinned(declared, nodesIn(locations))) return []
  return [
    `service ${nameIn(declared)} has several replicas and a local volume, so a replica that starts on another node gets an empty one: ${nameNodeText}; ${roamText}`,
  ]
}

export interface MoveReport {
  run: LastRun & Required<Pick<LastRun, 'move'>>
  /** Null if the data of the declared service need not stay on a node. */
  text: string | null
  /** Git has chosen a node or lets the service roam, so the move is forgotten. */
  isSettled: boolean
}

/** The recorded moves of a declared service. */
export const movesOf = (declared: JsonMap, locations: VolumeLocations): MoveReport[] =>
  locations.lastRuns.flatMap((run): MoveReport[] => {
    const { service, volume, nodeIds, move } = run
    if (service !== nameIn(declared) || move === undefined) return []
    if (!staysWithData(declared) || !localVolumesOf(declared).includes(volume))
      return [{ run: { ...run, move }, text: null, isSettled: true }]
    const isSettled = isPinned(declared, nodesIn(locations))
    const moved = `service ${service} started on node ${nodeNames(nodeIds, locations)}, but volume ${volume} was written on node ${nodeNames(move.origin, locations)}`
    const text = `${moved}: check which copy has the data${isSettled ? '' : `, and ${nameNodeText}; ${roamText}`}`
    return [{ run: { ...run, move }, text, isSettled }]
  })
