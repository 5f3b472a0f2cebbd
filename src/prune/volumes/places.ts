/** Records which nodes have a release's data, whether or not volumes are pruned, because a Swarm forgets a node once it is removed. */
import { placesIn, type VolumePlace } from '../../model/prune/sweep/node-volumes.ts'
import type { Swarm } from '../../providers/swarm/index.ts'
import type { Store } from '../../store/store.ts'
import { addPlaces, placesOn } from '../../store/prune/volumes.ts'
import { nodesOn } from './nodes.ts'

const keyOf = ({ uid, nodeId, volume }: VolumePlace): string => `${uid} ${nodeId} ${volume}`

/**
 * Writes, and asks the Swarm for hostnames, only if a location is new. Any process may do this, since a location only widens the search.
 */
export const recordPlaces = async (
  store: Store,
  { swarm, clusterId, signal }: { swarm: Swarm; clusterId: string; signal: AbortSignal },
  tasks: Parameters<typeof placesIn>[0],
): Promise<void> => {
  const fresh = new Map(placesIn(tasks).map((one) => [keyOf(one), one]))
  if (fresh.size === 0) return
  const uids = [...fresh.values()].map((one) => one.uid)
  for (const one of await store.read((session) => placesOn(session, clusterId, uids))) fresh.delete(keyOf(one))
  if (fresh.size === 0) return
  const nodes = await nodesOn({ swarm, signal })
  const names = new Map(nodes.read ? nodes.value.map((one) => [one.id, one.hostname]) : [])
  // Sorted, so that two writers cannot deadlock.
  const places = [...fresh].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => ({ ...one, hostname: names.get(one.nodeId) ?? null }))
  await store.write((tx) => addPlaces(tx, clusterId, places))
}
