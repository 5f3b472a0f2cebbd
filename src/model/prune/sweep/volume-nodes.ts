/** Where a pruned release's data is. Swarm does not schedule a task near its volume, and any other node creates an empty one. */
import { isUp } from '../health.ts'
import type { SwarmServices } from '../swarm/writers.ts'
import type { RecordedNode } from './coverage.ts'
import { nodeText } from './facts.ts'
import { placesIn } from './node-volumes.ts'
import type { VolumeNode } from './unit.ts'

type Place = Omit<VolumeNode, 'isStale' | 'hasEarlierData'>

const isSamePlace = (one: Omit<Place, 'hostname'>, other: Place): boolean => one.volume === other.volume && one.nodeId === other.nodeId

/**
 * @param places every node that has ever mounted one of the release's volumes
 * @param origins the nodes that a service has moved away from
 * @param earlier the result at the release's previous prune
 */
export const volumeNodesOf = (
  places: readonly Place[],
  { services, tasks }: SwarmServices,
  origins: readonly Place[],
  earlier: readonly VolumeNode[] = [],
): VolumeNode[] => {
  const mounted = placesIn({ services, tasks: tasks.filter(isUp) })
  const all = [...places, ...origins]
  const distinct = all.filter((place) => all.find((one) => isSamePlace(one, place)) === place)
  return distinct.map((place) => {
    const now = mounted.filter((one) => one.uid === place.uid && one.volume === place.volume)
    const isStale = now.length > 0 && !now.some((one) => isSamePlace(one, place))
    const isOrigin = origins.some((one) => isSamePlace(one, place))
    const hadData = earlier.some((one) => isSamePlace(one, place) && !one.isStale)
    return isOrigin || (isStale && hadData) ? { ...place, isStale: false, hasEarlierData: true } : { ...place, isStale }
  })
}

const nodeOf = ({ nodeId, hostname }: VolumeNode): RecordedNode => ({ id: nodeId, hostname })
const namesOf = (nodes: readonly VolumeNode[]): string => nodes.map(nodeOf).map(nodeText).join(', ')
const constraintOf = ({ id, hostname }: RecordedNode): string => (hostname ? `"node.hostname == ${hostname}"` : `"node.id == ${id}"`)

/** For each volume, its nodes and the constraint that brings a task back to the data. */
export const volumeNodeTexts = (nodes: readonly VolumeNode[]): string[] =>
  [...Map.groupBy(nodes, ({ volume }) => volume)].map(([volume, all]) => {
    const current = all.filter((one) => !one.isStale)
    const stale = all.filter((one) => one.isStale)
    const earlier = stale.length === 0 ? '' : ` (and was used earlier on ${namesOf(stale)})`
    const older = current.filter((one) => one.hasEarlierData)
    const newer = current.filter((one) => !one.hasEarlierData)
    const hasMoved = older.length > 0 && newer.length > 0
    const both = `${namesOf(newer)} and, with the data from before its service moved, on ${namesOf(older)}`
    const constraints = [...older, ...newer].map(nodeOf).map(constraintOf).join(' or ')
    const check = hasMoved ? 'check which copy has the data: ' : ''
    return `volume ${volume} is on node ${hasMoved ? both : namesOf(current)}${earlier}, so ${check}its service needs the placement constraint ${constraints}`
  })
