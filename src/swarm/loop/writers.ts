/** Checks the writers of an application's volumes, for its plan and again just before each release is applied. */
import { labelOf, nameIn, type LiveObject } from '../model/diff/observed.ts'
import type { ReleasePlan } from '../model/diff/plan.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { newestOf } from '../model/history.ts'
import type { DeclaredRelease } from '../model/places.ts'
import type { DroppedServices, Refusal } from '../model/objects/dropped.ts'
import type { VolumeLocations } from '../model/objects/placement.ts'
import { servicesToWrite } from '../model/objects/published-ports.ts'
import { sharingOf } from '../model/objects/sharing.ts'
import { uidLabel } from '../model/objects/stamp.ts'
import type { ReleaseObjects } from '../model/objects/types.ts'
import { reusableMountsOf, volumeMountsOf } from '../model/objects/volume-mounts.ts'
import {
  anonymousVolumeWarnings,
  overlapReport,
  startFirstWarnings,
  stoppingText,
  type DeclaredOverlap,
} from '../model/objects/writer-text.ts'
import { newlyWritten, overlapsOf, startsTasks, stoppingWriters, type Standing } from '../model/objects/writers.ts'
import { lastRunsOn } from '../../store/swarm/last-runs.ts'
import { hostnamesOn } from '../../store/swarm/volumes.ts'
import type { Store } from '../../store/store.ts'
import type { Observation } from '../apply/observe.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { nodesOn } from '../volumes/nodes.ts'
import { applicationBehind } from './ownership.ts'
import type { Rendered } from './render.ts'
import type { SwarmPlace } from './swarm-place.ts'

/** What git declares for one Swarm, as one application sees it. */
export interface WriterScope {
  controllerId: string
  own: readonly ReleaseObjects[]
  /** The releases of the other applications. */
  others: readonly DeclaredRelease[]
}

export interface WriterInput extends WriterScope {
  observation: Observation
  records: readonly ReleaseRecords[]
  /** Missing just before an apply, when `pruneFirst` has had its turn. */
  dropped?: DroppedServices
  locations?: VolumeLocations | undefined
}

export interface WriterReport {
  refusals: Refusal[]
  /** The apply starts by itself once these have ended. */
  waits: string[]
  warnings: string[]
}

const declaredSpec = (releases: readonly ReleaseObjects[], service: string): JsonMap | undefined =>
  releases.flatMap(({ services }) => services as unknown as JsonMap[]).find((one) => nameIn(one) === service)

const standingOf = ({ Spec }: LiveObject, { controllerId, own, others, records, dropped }: WriterInput): Standing | null => {
  const name = nameIn(Spec)
  const declared = declaredSpec(own, name)
  if (declared !== undefined) return startsTasks(Spec) && !startsTasks(declared) ? { kind: 'stopping' } : null
  if (dropped?.has(name)) return { kind: 'dropped' }
  const release = records.find(({ uid }) => uid === labelOf(Spec, uidLabel))
  if (release === undefined || applicationBehind(release, controllerId) === null) return { kind: 'foreign', application: null }
  const application = others.find((one) => one.release === release.release)?.application
  const isDeployed = newestOf(release.revisions)?.body.claims.some((one) => one.kind === 'service' && one.name === name)
  return application !== undefined && isDeployed ? { kind: 'foreign', application } : { kind: 'dropped' }
}

const declarationsOf = (records: ReleaseRecords | undefined, service: string, other: string): DeclaredOverlap['declared'] => {
  const revisions = (records?.revisions ?? []).map(({ body }) => body.claims.flatMap((one) => (one.kind === 'service' ? [one.name] : [])))
  const withOther = revisions.filter((names) => names.includes(other))
  if (withOther.length === 0) return 'unknown'
  return withOther.some((names) => names.includes(service)) ? 'together' : 'apart'
}

const waitsOf = (service: JsonMap, services: readonly LiveObject[], { observation: { tasks }, locations }: WriterInput): string[] => {
  const volumes = newlyWritten(service, services)
  if (volumes.length === 0 || sharingOf(service, service) === 'with-all') return []
  if (!tasks.ok) return [`the volumes of service ${nameIn(service)} may be in use, and the tasks could not be listed: ${tasks.why}`]
  const stopping = stoppingWriters(service, { services, tasks: tasks.list }).filter(({ volume }) => volumes.includes(volume))
  return [...new Set(stopping.map((one) => `service ${nameIn(service)} cannot start yet, because ${stoppingText(one, locations?.nodes)}`))]
}

export const checkWriters = (objects: ReleaseObjects, plan: ReleasePlan, input: WriterInput): WriterReport => {
  const { observation, dropped = new Map() } = input
  const { services } = observation.objects
  // A plan without a list of the services writes none.
  if (!services.ok) return { refusals: [], waits: [], warnings: [] }
  const restarting = services.list
    .filter(({ ID }) => plan.entries.some(({ id, restarts }) => restarts && id === ID))
    .map(({ Spec }) => Spec)
  const users = (objects.services as unknown as JsonMap[]).filter((service) => reusableMountsOf(service).length > 0)
  const records = input.records.find(({ release }) => release === objects.release)
  const written = servicesToWrite(objects, plan).map(({ Name }) => Name)
  const declared = users.map((service) => ({ service, isWritten: written.includes(nameIn(service)) }))
  const swarm = { services: services.list, tasks: observation.tasks.ok ? observation.tasks.list : [] }
  const overlaps = declared.flatMap((one) => {
    const found = overlapsOf(one.service, one, swarm, (live) => standingOf(live, input))
    return found.map((overlap) => ({ ...overlap, ...one, declared: declarationsOf(records, nameIn(one.service), overlap.other) }))
  })
  const overlap = overlapReport(overlaps, dropped)
  return {
    refusals: overlap.refusals,
    waits: declared.flatMap(({ service, isWritten }) => (isWritten ? waitsOf(service, services.list, input) : [])),
    warnings: [...overlap.warnings, ...users.flatMap(startFirstWarnings), ...restarting.flatMap(anonymousVolumeWarnings)],
  }
}

/** Reads where the application's volumes were last written, and the nodes. Undefined if it mounts no named volume. */
export const readLocations = async (
  store: Store,
  { swarm, clusterId }: SwarmPlace,
  { releases }: Rendered,
  signal: AbortSignal,
): Promise<VolumeLocations | undefined> => {
  const declared = releases.flatMap(({ objects }) => objects.services as unknown as JsonMap[])
  if (declared.flatMap(volumeMountsOf).length === 0) return undefined
  const volumes = declared.flatMap(reusableMountsOf).map(({ name }) => name)
  const lastRuns = await store.read((session) => lastRunsOn(session, clusterId, volumes))
  const hostnames = await store.read((session) => hostnamesOn(session, clusterId, volumes))
  return { lastRuns, hostnames, nodes: await nodesOn({ swarm, signal }) }
}
