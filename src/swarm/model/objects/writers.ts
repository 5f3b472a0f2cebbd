/**
 * Keeps a second writer off a volume. Swarm lets any number of containers mount one, and a database's lock file does not work across
 * containers, so the old and the new service of a rename would corrupt their data while both look healthy.
 */
import { nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { summarizeTasks } from '../health.ts'
import { repositoryOf } from '../image.ts'
import { isScheduled, restartOf, roleOf } from '../role.ts'
import { runsNothing } from '../sweep/scale-first.ts'
import { scaledService } from '../sweep/specs.ts'
import { hasEnded } from '../sweep/wanted.ts'
import { sharingOf, type Sharing } from './sharing.ts'
import { writableMountsOf, writtenByBoth, type VolumeMount } from './volume-mounts.ts'

const contested = (service: JsonMap, other: JsonMap): VolumeMount[] =>
  sharingOf(service, other) === 'none' ? writtenByBoth(service, other) : []

const isScaledDown = (spec: JsonMap): boolean => {
  const { mode } = scaledService({ ID: '', Spec: spec })
  return mode.kind !== 'job' && runsNothing(mode)
}

/** A scheduler starts a service that is at zero. */
export const startsTasks = (spec: JsonMap): boolean => !isScaledDown(spec) || isScheduled(spec)

/** Whether the service starts tasks that can write to the volume. */
export const writesTo = (service: JsonMap | undefined, volume: string): boolean =>
  service !== undefined && startsTasks(service) && writableMountsOf(service).some(({ name }) => name === volume)

const deployedSpec = (service: JsonMap, services: readonly LiveObject[]): JsonMap | undefined =>
  services.find(({ Spec }) => nameIn(Spec) === nameIn(service))?.Spec

/** The volumes on which applying the declared service starts a writer. */
export const newlyWritten = (service: JsonMap, services: readonly LiveObject[]): string[] => {
  const names = startsTasks(service) ? writableMountsOf(service).map(({ name }) => name) : []
  return names.filter((name) => !writesTo(deployedSpec(service, services), name))
}

/** Whether a job has completed or failed, and neither Swarm nor a scheduler will run it again. */
export const hasFinished = (live: LiveObject, tasks: readonly LiveTask[]): boolean => {
  const own = tasks.filter((one) => one.serviceId === live.ID)
  if (isScheduled(live.Spec) || !own.every(hasEnded)) return false
  const role = roleOf(live.Spec)
  const { completed, failures } = summarizeTasks(live, own, role)
  const isJob = role !== 'server' && ['job', 'never'].includes(restartOf(live.Spec))
  // Swarm marks a failed task for shutdown in the same transaction that creates its retry, if there is one.
  return completed || (isJob && failures.length > 0 && failures.every((one) => one.desiredState === 'shutdown'))
}

/** How a live service that the application does not keep running relates to it. */
export type Standing =
  | { kind: 'dropped' }
  /** The same apply scales it to zero. */
  | { kind: 'stopping' }
  /** Another application declares it, or it is unmanaged. */
  | { kind: 'foreign'; application: string | null }

export interface SwarmServices {
  services: readonly LiveObject[]
  tasks: readonly LiveTask[]
}

/** What an apply does to a declared service. */
export interface ServiceWrite {
  /** It is created or updated. */
  isWritten: boolean
}

export interface Overlap {
  volume: string
  other: string
  standing: Standing
  sharing: Exclude<Sharing, 'by-name'>
  isSameRepository: boolean
  /** The apply would start this writer. Otherwise it already runs. */
  isNew: boolean
}

export interface StoppingWriter {
  volume: string
  /** Null if the task's service was deleted. */
  service: string | null
  nodeId: string
}

/** The tasks of deleted and scaled-down services that may still write to a volume that `service` does not share with them. */
export const stoppingWriters = (service: JsonMap, { services, tasks }: SwarmServices): StoppingWriter[] => {
  const specs = new Map(services.map(({ ID, Spec }) => [ID, Spec]))
  return tasks.flatMap((task) => {
    const spec = specs.get(task.serviceId)
    if (hasEnded(task) || task.nodeId === '' || (spec !== undefined && !isScaledDown(spec))) return []
    const owner = spec === undefined ? null : nameIn(spec)
    return contested(service, { ...spec, TaskTemplate: task.spec }).map(({ name }) => ({
      volume: name,
      service: owner,
      nodeId: task.nodeId,
    }))
  })
}

/**
 * The other services on the volumes of a declared one. A dropped service counts at any scale, because a cancelled removal restores it. A
 * finished job counts on neither side, unless the apply runs it again.
 * @param standingOf null for a service that the same application keeps running
 */
export const overlapsOf = (
  service: JsonMap,
  { isWritten }: ServiceWrite,
  { services, tasks }: SwarmServices,
  standingOf: (live: LiveObject) => Standing | null,
): Overlap[] => {
  const deployed = services.find(({ Spec }) => nameIn(Spec) === nameIn(service))
  const staysFinished = !isWritten && deployed !== undefined && hasFinished(deployed, tasks)
  if (!startsTasks(service) || staysFinished) return []
  const fresh = newlyWritten(service, services)
  return services.flatMap((live) => {
    const volumes = writtenByBoth(service, live.Spec)
    const standing = volumes.length === 0 ? null : standingOf(live)
    if (standing === null || hasFinished(live, tasks)) return []
    const sharing = sharingOf(service, live.Spec)
    const isSameRepository = repositoryOf(live.Spec) === repositoryOf(service)
    if (sharing === 'by-name' || (standing.kind === 'foreign' && !isSameRepository)) return []
    return volumes.map(({ name }) => ({
      volume: name,
      other: nameIn(live.Spec),
      standing,
      sharing,
      isSameRepository,
      isNew: fresh.includes(name),
    }))
  })
}

/** What the records say of another writer at the time when a service was dropped. */
export interface Origin {
  /** `own`: the dropped service's application. */
  owner: 'own' | 'other' | 'unmanaged'
  /** Its spec in the revision that was deployed then; undefined if it had none. */
  specAtDrop: JsonMap | undefined
}

/**
 * Why a stopped service must stay at zero; null if it may be restored. Writers that shared the volume with it before the drop do not count,
 * unless they are outside its application and have the same image repository.
 * @param swarm without the services of the same removal
 */
export const whyNotRestored = (stopped: JsonMap, swarm: SwarmServices, originOf: (live: LiveObject) => Origin): string | null => {
  for (const live of swarm.services)
    for (const { name: volume } of contested(live.Spec, stopped)) {
      if (!startsTasks(live.Spec) || hasFinished(live, swarm.tasks)) continue
      const { owner, specAtDrop } = originOf(live)
      const isSuccessor = owner !== 'unmanaged' && !writesTo(specAtDrop, volume)
      const isTwin = owner !== 'own' && repositoryOf(live.Spec) === repositoryOf(stopped)
      if (isSuccessor || isTwin)
        return `service ${nameIn(stopped)} was not restored, because service ${nameIn(live.Spec)} now writes to its volume ${volume}`
    }
  return null
}
