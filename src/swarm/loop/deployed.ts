/** What a snapshot shows of objects outside the releases that are being planned. */
import type { SyncPolicy } from '../model/app-set.ts'
import { labelOf, nameIn, type LiveObject } from '../model/diff/observed.ts'
import type { ReleasePlan } from '../model/diff/plan.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import type { VolumeOwners } from '../model/objects/allow.ts'
import { localDataOf, staysWithData } from '../model/objects/binding.ts'
import { constraintsKey } from '../model/objects/constraints.ts'
import type { Dropped, DroppedServices } from '../model/objects/dropped.ts'
import { createdLabel } from '../model/objects/stamp.ts'
import { reusableMountsOf, writableMountsOf } from '../model/objects/volume-mounts.ts'
import { mountsOf } from '../model/sweep/node-volumes.ts'
import { anonymousVolumesOf } from '../model/sweep/specs.ts'
import type { UnitObject } from '../../model/swarm/unit.ts'
import { keptByLabel } from '../model/sweep/wanted.ts'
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

/** Whether a restart could cost the service its data. */
const mayLoseData = (spec: JsonMap): boolean => anonymousVolumesOf(spec).length > 0 || (staysWithData(spec) && constraintsKey(spec) === '')

/** The volumes that the service writes to and that no declared service mounts, unless their data is disposable. */
const volumesLeftBy = ({ Spec }: LiveObject, declared: readonly JsonMap[]): string[] => {
  const mounted = declared.flatMap(reusableMountsOf).map(({ name }) => name)
  return localDataOf(Spec) === 'disposable' ? [] : writableMountsOf(Spec).flatMap(({ name }) => (mounted.includes(name) ? [] : [name]))
}

interface DroppedInput {
  policy: SyncPolicy
  plans: readonly ReleasePlan[]
  /** The services of all the application's releases. */
  declared: readonly JsonMap[]
  orphaned: readonly ReleaseRecords[]
  /** Whether a hold or a freeze blocks the deletion of these objects of the release. */
  isBlocked: (release: string, members: readonly UnitObject[], volumeNames: readonly string[]) => boolean
}

/** The services of an application's dropped releases and those that its plans no longer declare. */
export const droppedServices = (
  { observation }: Snapshot,
  { policy, plans, declared, orphaned, isBlocked }: DroppedInput,
): DroppedServices => {
  const { services, secrets } = observation.objects
  const liveOf = (members: readonly UnitObject[], listed: typeof services): LiveObject[] =>
    listed.ok ? listed.list.filter(({ ID, Spec }) => members.some(({ id, name }) => name === nameIn(Spec) && ID === (id || ID))) : []
  const inside = plans.map(({ release, entries }) => {
    const members = entries.flatMap(({ kind, name, id, action }) =>
      action === 'delete' && kind !== 'volume' ? [{ kind, name, id: id ?? '' }] : [],
    )
    return { release, members, volumes: [], isWhole: false, needsApproval: false }
  })
  const whole = orphaned.map((records) => {
    const claims = claimsOf(records)
    const members = claims.flatMap(({ kind, name, object }) => (kind === 'volume' ? [] : [{ kind, name, id: object ?? '' }]))
    const volumes = claims.flatMap(({ kind, name }) => (kind === 'volume' && policy.pruneVolumes ? [name] : []))
    const losesSecret = policy.pruneVolumes && liveOf(members, secrets).some(({ Spec }) => labelOf(Spec, createdLabel) === null)
    const needsApproval = !policy.automated || losesSecret || (volumes.length > 0 && !policy.disposable)
    return { release: records.release, members, volumes, isWhole: true, needsApproval }
  })
  const units = [...inside, ...whole]
    .map((unit) => ({
      ...unit,
      live: liveOf(
        unit.members.filter(({ kind }) => kind === 'service'),
        services,
      ),
    }))
    .filter(({ live }) => live.length > 0)
  const isPruned = ({ isWhole }: { isWhole: boolean }): boolean => (isWhole ? policy.prune : policy.pruneResources)
  // Several deletions at once may exceed the limits.
  const isAlone = units.filter((unit) => isPruned(unit) && !(unit.isWhole && policy.disposable)).length <= 1
  const dropped = new Map<string, Dropped>()
  for (const unit of units) {
    const { release, members, volumes, live } = unit
    const when = policy.pruneFirst ? 'before-apply' : 'after-apply'
    const pruned = isPruned(unit) ? when : 'never'
    const isKept = live.some(({ Spec }) => keptByLabel('service', Spec) !== null) || isBlocked(release, members, volumes)
    const isRoutine = pruned === 'after-apply' && isAlone && !unit.needsApproval && !isKept
    for (const service of live) {
      // The port of a renamed release would lead to its empty database, whichever of its services has the volume.
      const writers = unit.isWhole ? live : [service]
      const leftVolumes = policy.disposable ? [] : [...new Set(writers.flatMap((one) => volumesLeftBy(one, declared)))]
      dropped.set(nameIn(service.Spec), {
        pruned,
        ...(unit.isWhole && { release }),
        leftVolumes,
        yieldsPorts: isRoutine && leftVolumes.length === 0 && !mayLoseData(service.Spec),
      })
    }
  }
  return dropped
}
