/** Where a pruned release's data is. */
import { isUp } from '../health.ts'
import type { SwarmServices } from '../objects/writers.ts'
import { nodeText } from './facts.ts'
import { placesIn } from './node-volumes.ts'
import type { VolumeNode } from '../../../model/swarm/unit.ts'

/** @param places every node that has ever mounted one of the release's volumes */
export const volumeNodesOf = (places: readonly Omit<VolumeNode, 'isStale'>[], { services, tasks }: SwarmServices): VolumeNode[] => {
  const mounted = placesIn({ services, tasks: tasks.filter(isUp) })
  return places.map((place) => {
    const now = mounted.filter((one) => one.uid === place.uid && one.volume === place.volume)
    return { ...place, isStale: now.length > 0 && !now.some((one) => one.nodeId === place.nodeId) }
  })
}

const namesOf = (nodes: readonly VolumeNode[]): string => nodes.map(({ nodeId, hostname }) => nodeText({ id: nodeId, hostname })).join(', ')

/** For each volume, the nodes that have its data. */
export const volumeNodeTexts = (nodes: readonly VolumeNode[]): string[] =>
  [...Map.groupBy(nodes, ({ volume }) => volume)].map(([volume, all]) => {
    const current = all.filter((one) => !one.isStale)
    const stale = all.filter((one) => one.isStale)
    const earlier = stale.length === 0 ? '' : ` (and was used earlier on ${namesOf(stale)})`
    return `volume ${volume} is on node ${namesOf(current)}${earlier}`
  })
