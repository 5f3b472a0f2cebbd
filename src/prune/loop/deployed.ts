/** What a snapshot shows of objects outside the releases that are being planned. */
import type { SyncPolicy } from '../../model/prune/app-set.ts'
import { nameIn } from '../../model/prune/diff/observed.ts'
import type { ReleasePlan } from '../../model/prune/diff/plan.ts'
import type { VolumeOwners } from '../../model/prune/swarm/allow.ts'
import type { Dropped, DroppedServices } from '../../model/prune/swarm/dropped.ts'
import { mountsOf } from '../../model/prune/sweep/node-volumes.ts'
import { claimsOf, type ReleaseRecords } from '../records/read.ts'
import type { Snapshot } from './snapshots.ts'

type Volumes = ReturnType<VolumeOwners['deployed']>

/** All applications of a Swarm share a snapshot, so its volumes are collected once. */
const volumesBySnapshot = new WeakMap<Snapshot, Volumes>()

export const deployedVolumes = (snapshot: Snapshot): Volumes => {
  const known = volumesBySnapshot.get(snapshot)
  if (known !== undefined) return known
  const { records, observation } = snapshot
  const { services } = observation.objects
  const claimed = (records.kind === 'read' ? records.records.releases : []).flatMap((one) =>
    claimsOf(one).flatMap(({ kind, name }) => (kind === 'volume' ? [{ stack: one.release, volume: name }] : [])),
  )
  const mounted = (services.ok ? services.list : [])
    .flatMap(({ Spec }) => mountsOf(Spec['TaskTemplate']))
    .flatMap(({ stack, volume }) => (typeof stack === 'string' ? [{ stack, volume }] : []))
  const volumes = [...claimed, ...mounted]
  volumesBySnapshot.set(snapshot, volumes)
  return volumes
}

/** The services of an application's dropped releases and those that its plans no longer declare. */
export const droppedServices = (
  { observation }: Snapshot,
  policy: SyncPolicy,
  plans: readonly ReleasePlan[],
  orphaned: readonly ReleaseRecords[],
): DroppedServices => {
  const when = policy.pruneFirst ? 'before-apply' : 'after-apply'
  const dropped = new Map<string, Dropped>()
  for (const { kind, name, action } of plans.flatMap((plan) => plan.entries))
    if (kind === 'service' && action === 'delete') dropped.set(name, { pruned: policy.pruneResources ? when : 'never' })
  const { services } = observation.objects
  for (const records of orphaned)
    for (const { kind, name, object } of claimsOf(records)) {
      const live = kind === 'service' && services.ok ? services.list.find(({ Spec }) => nameIn(Spec) === name) : undefined
      if (live !== undefined && live.ID === (object ?? live.ID))
        dropped.set(name, { pruned: policy.prune ? when : 'never', release: records.release })
    }
  return dropped
}
