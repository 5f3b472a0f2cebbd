/** Decides what happens to each volume on a node, from the specs' mounts and the node's report. */
import { labelsIn } from '../diff/observed.ts'
import { fieldsOf } from '../records.ts'
import { namespaceLabel, uidLabel } from '../objects/stamp.ts'
import { mayExpandTo } from '../../../model/swarm/templates.ts'
import type { Labels } from '../objects/types.ts'
import type { SwarmServices } from '../objects/writers.ts'
import type { CoverageRow, VolumePlace } from '../../../model/swarm/stored.ts'
import { known } from './facts.ts'
import { type VolumeFacts, volumeVerdict } from './volumes.ts'
import { keptByLabel } from './wanted.ts'

/** A volume as its node reports it. */
export interface NodeVolume {
  name: string
  createdAt: string
  driver: string
  /** The ownership and stack labels; null if missing. */
  uid: string | null
  stack: string | null
  labels: Labels
  /** Containers that mount it, running or not. */
  mounting: string[]
  /** By the Engine's reference count, which can be wrong. */
  unused: boolean
}

export const isNodeVolume = (value: unknown): value is NodeVolume => {
  const { name, createdAt, driver, uid, stack, labels, mounting, unused } = fieldsOf(value)
  if (typeof labels !== 'object' || labels === null) return false
  const texts = [name, createdAt, driver, ...Object.values(fieldsOf(labels)), ...[uid, stack].filter((one) => one !== null)]
  return Array.isArray(mounting) && typeof unused === 'boolean' && texts.concat(mounting).every((one) => typeof one === 'string')
}

/** The named volumes of a task template, each with the release uid and stack that it would be labelled with. */
export const mountsOf = (template: unknown): { volume: string; uid: unknown; stack: unknown }[] => {
  const mounts = fieldsOf(fieldsOf(template)['ContainerSpec'])['Mounts']
  return (Array.isArray(mounts) ? mounts : []).flatMap((mount) => {
    const { Type: type, Source: volume, VolumeOptions: options } = fieldsOf(mount)
    const { [uidLabel]: uid, [namespaceLabel]: stack } = fieldsOf(fieldsOf(options)['Labels'])
    return type === 'volume' && typeof volume === 'string' ? [{ volume, uid, stack }] : []
  })
}

/**
 * Includes tasks in any state, because a failed task may have created its volume first. An adopted service's mount has only the stack's
 * label until its tasks change, so it belongs to the release of its service.
 */
export const placesIn = ({ services, tasks }: SwarmServices): VolumePlace[] => {
  const labels = new Map(services.map(({ ID, Spec }) => [ID, labelsIn(Spec)]))
  return tasks.flatMap(({ nodeId, serviceId, spec }) =>
    mountsOf(spec).flatMap((mount) => {
      const service = labels.get(serviceId) ?? {}
      const isOfStack = mount.stack !== undefined && mount.stack === service[namespaceLabel]
      const uid = mount.uid ?? (isOfStack ? service[uidLabel] : undefined)
      return nodeId !== '' && typeof uid === 'string' ? [{ uid, nodeId, volume: mount.volume }] : []
    }),
  )
}

export interface VolumeOwner extends Pick<VolumeFacts, 'release' | 'uid' | 'policy' | 'undeclaredForMs'> {
  /** The volumes that its verified records claim. */
  names: readonly string[]
  /** The volumes that a recorded revision used as external. */
  external: readonly string[]
  /** Those that existed before the stack was adopted, and whose deletion an operator approved. */
  adopted: readonly string[]
  /** By volume name, why a keep label in a recorded revision protects it. */
  labelled: ReadonlyMap<string, string>
  /** The volumes that the removal already names as left. */
  left?: readonly string[]
}

/** `kept`: the release owns it, so its node stays open. `reported`: it is external, has a keep label, or its ownership is not verified, so it is reported and blocks nothing. `left`: the removal has reported it already. */
export type VolumeDecision = { kind: 'delete' } | { kind: 'left' } | { kind: 'kept' | 'reported'; why: string }

/** @param services the services and releases that want the volume */
export const decideVolume = (owner: VolumeOwner, volume: NodeVolume, services: readonly string[]): VolumeDecision => {
  const { name, stack, mounting, unused, driver } = volume
  const isIt = (source: string): boolean => mayExpandTo(source, name)
  if (owner.left?.some(isIt)) return { kind: 'left' }
  const labelled = keptByLabel('volume', { Name: name, Labels: volume.labels }) ?? [...owner.labelled].find(([source]) => isIt(source))?.[1]
  if (labelled !== undefined) return { kind: 'reported', why: labelled }
  if (owner.external.some(isIt)) return { kind: 'reported', why: 'the release used it as an external volume, so it may be shared' }
  // Volume labels are immutable, so an adopted volume has only the stack label. The approval stands in for the ownership label.
  const uid = volume.uid ?? (stack === owner.release && owner.adopted.some(isIt) ? owner.uid : null)
  const verdict = volumeVerdict({
    ...owner,
    name,
    recorded: known(owner.names.some(isIt)),
    labels: known({ uid, stack }),
    services: known(services),
    containers: known({ mounting, counted: unused ? 0 : Math.max(1, mounting.length) }),
  })
  if (verdict.kind !== 'delete') return { kind: uid === owner.uid ? 'kept' : 'reported', why: verdict.why }
  if (driver === 'local') return verdict
  return { kind: 'kept', why: `the volume uses the ${driver} driver, so other machines may share its data: delete it manually` }
}

/** Why the volume would stay even if nothing used it and its wait were over; null if it would be deleted. */
export const whyNeverDeleted = (owner: VolumeOwner, volume: NodeVolume): string | null => {
  const decision = decideVolume({ ...owner, policy: { kind: 'confirmed' } }, { ...volume, mounting: [], unused: true }, [])
  return 'why' in decision ? decision.why : null
}

const longestRetryMs = 900_000

/**
 * When to retry nodes that refused or failed, in ms. The delay doubles up to 15 minutes, so that a shared volume does not cost a job in
 * every sweep.
 */
export const nextRetryAt = (begunAt: number, askedAt: number): number => askedAt + Math.min(askedAt - begunAt, longestRetryMs)

/** Whether the node was checked and needs a retry. */
export const isRetry = ({ coverage }: CoverageRow): boolean => coverage === 'refused' || coverage === 'failed'
