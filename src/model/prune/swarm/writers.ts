/**
 * Keeps a second writer off a volume. Swarm lets any number of containers mount one, and a database's lock file does not work across
 * containers, so the old and the new service of a rename would corrupt their data while both look healthy.
 */
import { labelOf, nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { isUp, summarizeTasks } from '../health.ts'
import { repositoryOf } from '../image.ts'
import { roleOf } from '../role.ts'
import { runsNothing } from '../sweep/scale-first.ts'
import { scaledService } from '../sweep/specs.ts'
import { hasEnded } from '../sweep/wanted.ts'
import { writtenByBoth, type VolumeMount } from './volume-mounts.ts'

export const sharingLabel = 'leasehold-shared-volumes'

const permitsSharing = (spec: JsonMap): boolean =>
  (labelOf(spec, sharingLabel) ?? valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Labels', sharingLabel])) === 'true'

/** The label on either service permits the overlap, because git can no longer label a dropped one. */
const contested = (service: JsonMap, other: JsonMap): VolumeMount[] =>
  permitsSharing(service) || permitsSharing(other) ? [] : writtenByBoth(service, other)

/** A scheduler starts a service that is at zero. */
const startsTasks = (spec: JsonMap): boolean => {
  const { mode } = scaledService({ ID: '', Spec: spec })
  return mode.kind === 'job' || !runsNothing(mode) || labelOf(spec, 'swarm.cronjob.enable') === 'true'
}

/** Whether the service starts tasks that can write to the volume. */
const writesTo = (service: JsonMap | undefined, volume: string): boolean =>
  service !== undefined && startsTasks(service) && writtenByBoth(service, service).some(({ name }) => name === volume)

const deployedSpec = (service: JsonMap, services: readonly LiveObject[]): JsonMap | undefined =>
  services.find(({ Spec }) => nameIn(Spec) === nameIn(service))?.Spec

/** Whether applying the declared service starts a writer on a volume that it does not share by its label. */
export const startsWriter = (service: JsonMap, services: readonly LiveObject[]): boolean =>
  startsTasks(service) && contested(service, service).some(({ name }) => !writesTo(deployedSpec(service, services), name))

const hasCompleted = (live: LiveObject, tasks: readonly LiveTask[]): boolean => {
  const own = tasks.filter((one) => one.serviceId === live.ID)
  return own.every(hasEnded) && summarizeTasks(live, own, roleOf(live.Spec)).completed
}

/** How a live service that the application does not declare relates to it. */
export type Standing =
  /** The application dropped it. `missing` are the policy keys that it lacks to delete the service before the apply. */
  | { kind: 'dropped-here'; missing: readonly string[] }
  | { kind: 'dropped-elsewhere' }
  /** Another application declares it, or it is unmanaged. */
  | { kind: 'foreign'; application: string | null }

export interface SwarmServices {
  services: readonly LiveObject[]
  tasks: readonly LiveTask[]
}

export interface Overlap {
  service: JsonMap
  volume: VolumeMount
  /** Null for the tasks of a deleted service. */
  other: { name: string; standing: Standing } | null
  /** The nodes of the other writer's tasks. */
  nodeIds: string[]
  /** The apply would start this writer. Otherwise it already runs. */
  isNew: boolean
}

/** The tasks of deleted services that may still run. */
const stoppingTasks = ({ services, tasks }: SwarmServices): LiveTask[] => {
  const listed = new Set(services.map(({ ID }) => ID))
  return tasks.filter((one) => !listed.has(one.serviceId) && !hasEnded(one))
}

const nodesOf = (tasks: readonly LiveTask[]): string[] => {
  const placed = tasks.filter((one) => one.nodeId !== '').toSorted((a, b) => a.createdMs - b.createdMs)
  return [...new Set((placed.some(isUp) ? placed.filter(isUp) : placed.slice(-1)).map((one) => one.nodeId))]
}

/**
 * The other writers on the volumes of a declared service. A dropped service counts at any scale, because a cancelled removal restores it.
 * @param standingOf null for a service that the same application declares
 */
export const overlapsOf = (
  service: JsonMap,
  { services, tasks }: SwarmServices,
  standingOf: (live: LiveObject) => Standing | null,
): Overlap[] => {
  if (!startsTasks(service) || contested(service, service).length === 0) return []
  const deployed = deployedSpec(service, services)
  const overlaps = (spec: JsonMap, other: Overlap['other'], itsTasks: readonly LiveTask[]): Overlap[] =>
    contested(service, spec).map((volume) => ({
      service,
      volume,
      other,
      nodeIds: nodesOf(itsTasks),
      isNew: !writesTo(deployed, volume.name),
    }))
  const withServices = services.flatMap((live) => {
    const standing = contested(service, live.Spec).length === 0 || live.Spec === deployed ? null : standingOf(live)
    if (standing === null || hasCompleted(live, tasks)) return []
    if (standing.kind === 'foreign' && repositoryOf(live.Spec) !== repositoryOf(service)) return []
    const itsTasks = tasks.filter((one) => one.serviceId === live.ID)
    return overlaps(live.Spec, { name: nameIn(live.Spec), standing }, itsTasks)
  })
  return [...withServices, ...stoppingTasks({ services, tasks }).flatMap((task) => overlaps({ TaskTemplate: task.spec }, null, [task]))]
}

/** What the records say of another writer at the time when a service was dropped. */
export interface Origin {
  /** `own`: the dropped service's application. */
  owner: 'own' | 'other' | 'unmanaged'
  /** Its spec in the revision that was deployed then; undefined if it had none. */
  specAtDrop: JsonMap | undefined
}

export interface RestoreBlock {
  /** `wait`: the restore is retried. `skip`: the service stays at zero. */
  kind: 'wait' | 'skip'
  why: string
}

/**
 * Why a stopped service must stay at zero; null if it may be restored. Writers that shared the volume with it before the drop do not count,
 * unless they are outside its application and have the same image repository.
 * @param swarm without the services of the same removal and their tasks
 */
export const whyNotRestored = (stopped: JsonMap, swarm: SwarmServices, originOf: (live: LiveObject) => Origin): RestoreBlock | null => {
  for (const live of swarm.services)
    for (const { name: volume } of contested(live.Spec, stopped)) {
      if (!startsTasks(live.Spec) || hasCompleted(live, swarm.tasks)) continue
      const { owner, specAtDrop } = originOf(live)
      const isSuccessor = owner !== 'unmanaged' && !writesTo(specAtDrop, volume)
      const isTwin = owner !== 'own' && repositoryOf(live.Spec) === repositoryOf(stopped)
      if (isSuccessor || isTwin)
        return {
          kind: 'skip',
          why: `service ${nameIn(stopped)} was not restored, because service ${nameIn(live.Spec)} now writes to its volume ${volume}`,
        }
    }
  const [mounted] = stoppingTasks(swarm).flatMap((task) => contested(stopped, { TaskTemplate: task.spec }))
  if (mounted === undefined) return null
  return {
    kind: 'wait',
    why: `service ${nameIn(stopped)} will be restored when the task of a deleted service no longer mounts volume ${mounted.name}`,
  }
}
