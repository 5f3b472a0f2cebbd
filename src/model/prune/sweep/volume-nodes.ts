/** Where a pruned release's data is. Swarm does not schedule a task near its volume, and any other node creates an empty one. */
import type { LiveTask } from '../diff/observed.ts'
import { isUp } from '../health.ts'
import type { RecordedNode } from './coverage.ts'
import { nodeText } from './facts.ts'
import { placesIn, type VolumePlace } from './node-volumes.ts'
import type { VolumeNode } from './unit.ts'

/** How long a task that started on another node than its data is reported. */
export const strayTaskReportMs = 30 * 86_400_000

const mountedNow = (tasks: readonly LiveTask[], { uid, volume }: VolumePlace): string[] =>
  placesIn(tasks.filter(isUp)).flatMap((one) => (one.uid === uid && one.volume === volume ? [one.nodeId] : []))

/**
 * @param places every node that has ever mounted one of the release's volumes
 * @param earlier the result at the release's previous prune
 */
export const volumeNodesOf = (
  places: readonly Omit<VolumeNode, 'isStale'>[],
  tasks: readonly LiveTask[],
  earlier: readonly VolumeNode[] = [],
): VolumeNode[] =>
  places.map((place) => {
    const nodes = mountedNow(tasks, place)
    const isStale = nodes.length > 0 && !nodes.includes(place.nodeId)
    const hadData = earlier.some((one) => one.volume === place.volume && one.nodeId === place.nodeId && !one.isStale)
    return isStale && hadData ? { ...place, isStale: false, hasEarlierData: true } : { ...place, isStale }
  })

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
    const both = `${namesOf(newer)} and, with the data from before an earlier prune, on ${namesOf(older)}`
    return `volume ${volume} is on node ${older.length > 0 && newer.length > 0 ? both : namesOf(current)}${earlier}, so its service needs the placement constraint ${current.map(nodeOf).map(constraintOf).join(' or ')}`
  })

/** For each volume whose task runs on another node instead of the one with its data. */
export const strayTaskTexts = (nodes: readonly VolumeNode[], tasks: readonly LiveTask[]): string[] => {
  const current = nodes.filter((one) => !one.isStale)
  const abandoned = current.filter((place) => {
    const mounted = mountedNow(tasks, place)
    const hasData = (nodeId: string): boolean => current.some((one) => one.volume === place.volume && one.nodeId === nodeId)
    return !mounted.includes(place.nodeId) && !mounted.every(hasData)
  })
  return volumeNodeTexts(abandoned).map((text) => `a task started on another node, without the data from before the prune: that ${text}`)
}
