/** Records which nodes have a release's data, whether or not volumes are pruned, because a Swarm forgets a node once it is removed. */
import { labelOf, type LiveObject } from '../model/diff/observed.ts'
import { lastRunChanges } from '../model/objects/last-runs.ts'
import { uidLabel } from '../model/objects/stamp.ts'
import { writableMountsOf } from '../model/objects/volume-mounts.ts'
import type { SwarmServices } from '../model/objects/writers.ts'
import { placesIn } from '../model/sweep/node-volumes.ts'
import type { VolumePlace } from '../../model/swarm/stored.ts'
import type { Swarm } from '../docker/index.ts'
import type { Store } from '../../store/store.ts'
import { deleteLastRuns, lastRunsOn, saveLastRun } from '../../store/swarm/last-runs.ts'
import { addPlaces, placesOn } from '../../store/swarm/volumes.ts'
import type { Users } from '../sweep/object-facts.ts'
import { nodesOn } from './nodes.ts'

interface SwarmAccess {
  swarm: Swarm
  clusterId: string
  signal: AbortSignal
}

const keyOf = ({ uid, nodeId, volume }: VolumePlace): string => `${uid} ${nodeId} ${volume}`

/**
 * Writes, and asks the Swarm for hostnames, only if a location is new. Any process may do this, since a location only widens the search.
 */
const recordNewPlaces = async (store: Store, { swarm, clusterId, signal }: SwarmAccess, live: SwarmServices): Promise<void> => {
  const fresh = new Map(placesIn(live).map((one) => [keyOf(one), one]))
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

/** Records where each of the tracked services writes to its volumes, and whether it has moved. Writes only what has changed. */
const recordLastRuns = async (
  store: Store,
  { clusterId }: SwarmAccess,
  tracked: readonly LiveObject[],
  live: SwarmServices,
): Promise<void> => {
  const volumes = tracked.flatMap(({ Spec }) => writableMountsOf(Spec)).map(({ name }) => name)
  if (volumes.length === 0) return
  const recorded = await store.read((session) => lastRunsOn(session, clusterId, volumes))
  const now = await store.now()
  const { changed, superseded } = lastRunChanges(recorded, tracked, live, now)
  if (changed.length === 0) return
  // Sorted, so that two writers cannot deadlock.
  const sorted = changed.toSorted((a, b) => a.run.service.localeCompare(b.run.service))
  await store.write(async (tx) => {
    for (const { run, replaces } of sorted) await saveLastRun(tx, clusterId, run, replaces)
    for (const run of superseded) await deleteLastRuns(tx, clusterId, run)
  })
}

/** Records every node that has a volume, and where each of its managed writers runs now. */
export const recordPlaces = async (store: Store, access: SwarmAccess, { services, tasks }: Users): Promise<void> => {
  if (!tasks.ok) return
  // Without the services, only a mount's own label shows its release, and no run or move can be determined.
  if (!services.ok) return recordNewPlaces(store, access, { services: [], tasks: tasks.list })
  const live = { services: services.list, tasks: tasks.list }
  await recordNewPlaces(store, access, live)
  const managed = live.services.filter(({ Spec }) => labelOf(Spec, uidLabel) !== null)
  await recordLastRuns(store, access, managed, live)
}
