/** Checks the writers of an application's volumes, for its plan and again just before each release is applied. */
import { labelOf, nameIn, type LiveObject } from '../../model/prune/diff/observed.ts'
import type { ReleasePlan } from '../../model/prune/diff/plan.ts'
import type { JsonMap } from '../../model/prune/document.ts'
import { newestOf } from '../../model/prune/history.ts'
import { readManifest } from '../../model/prune/manifest.ts'
import type { DeclaredRelease } from '../../model/prune/places.ts'
import type { DroppedServices, Refusal } from '../../model/prune/swarm/dropped.ts'
import { servicesToWrite } from '../../model/prune/swarm/published-ports.ts'
import { sharingOf } from '../../model/prune/swarm/sharing.ts'
import { uidLabel } from '../../model/prune/swarm/stamp.ts'
import { placementProblems, type Succession, type VolumeLocations } from '../../model/prune/swarm/successors.ts'
import type { ReleaseObjects } from '../../model/prune/swarm/types.ts'
import { writableMountsOf } from '../../model/prune/swarm/volume-mounts.ts'
import { overlapReport, startFirstWarnings, stoppingText, type OverlapFacts } from '../../model/prune/swarm/writer-text.ts'
import { newlyWritten, overlapsOf, startsTasks, stoppingWriters, type Standing } from '../../model/prune/swarm/writers.ts'
import { unread } from '../../model/prune/sweep/facts.ts'
import { lastRunsOn } from '../../store/prune/last-runs.ts'
import { placesOn } from '../../store/prune/volumes.ts'
import type { Store } from '../../store/store.ts'
import type { Observation } from '../apply/observe.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { nodesOn } from '../volumes/nodes.ts'
import { applicationBehind } from './ownership.ts'
import type { Rendered } from './render.ts'
import type { Snapshot } from './snapshots.ts'
import type { SwarmPlace } from './swarm-place.ts'
import { writesToVolumes } from './volume-locks.ts'

/** What git declares for one Swarm, as one application sees it. */
export interface WriterScope {
  controllerId: string
  own: readonly ReleaseObjects[]
  /** The releases of the other applications. */
  others: readonly DeclaredRelease[]
}

interface WriterInput extends WriterScope {
  observation: Observation
  records: readonly ReleaseRecords[]
  /** Both are missing just before an apply, when `pruneFirst` and the placement check have had their turn. */
  dropped?: DroppedServices
  locations?: VolumeLocations | undefined
}

interface WriterReport {
  /** Placement problems come first, because they must be fixed whichever remedy ends an overlap. */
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

const declarationsOf = (records: ReleaseRecords | undefined, service: string, other: string): ReturnType<OverlapFacts['declaredWith']> => {
  const revisions = (records?.revisions ?? []).map(({ body }) => body.claims.flatMap((one) => (one.kind === 'service' ? [one.name] : [])))
  const withOther = revisions.filter((names) => names.includes(other))
  if (withOther.length === 0) return 'unknown'
  return withOther.some((names) => names.includes(service)) ? 'together' : 'apart'
}

const successionOf = (
  locations: VolumeLocations,
  records: ReleaseRecords | undefined,
  services: readonly LiveObject[],
  input: WriterInput,
): Succession => {
  const current = records?.revisions.findLast((one) => one.state === 'committed')
  const recorded = readManifest(current?.body.manifest ?? '')?.services.values() ?? []
  return {
    ...locations,
    live: services.map(({ Spec }) => Spec),
    recorded: [...recorded],
    isDropped(name) {
      const live = services.find(({ Spec }) => nameIn(Spec) === name)
      return live === undefined ? declaredSpec(input.own, name) === undefined : standingOf(live, input)?.kind === 'dropped'
    },
    isDeclaredAtZero(name) {
      const declared = declaredSpec(input.own, name)
      return declared !== undefined && !startsTasks(declared)
    },
    wereDeclaredTogether: (service, other) => declarationsOf(records, service, other) === 'together',
  }
}

const waitsOf = (service: JsonMap, services: readonly LiveObject[], { observation: { tasks }, locations }: WriterInput): string[] => {
  const volumes = newlyWritten(service, services)
  if (volumes.length === 0 || sharingOf(service, service) === 'with-all') return []
  if (!tasks.ok) return [`the volumes of service ${nameIn(service)} may be in use, and the tasks could not be listed: ${tasks.why}`]
  const stopping = stoppingWriters(service, { services, tasks: tasks.list }).filter(({ volume }) => volumes.includes(volume))
  return [
    ...new Set(stopping.map((one) => `service ${nameIn(service)} cannot start yet, because ${stoppingText(one, locations?.nodes())}`)),
  ]
}

export const checkWriters = (objects: ReleaseObjects, plan: ReleasePlan, input: WriterInput): WriterReport => {
  const { observation, locations, dropped = new Map() } = input
  const { services } = observation.objects
  const report: WriterReport = { refusals: [], waits: [], warnings: [] }
  const writers = (objects.services as unknown as JsonMap[]).filter(writesToVolumes)
  // A plan without a list of the services writes none.
  if (!services.ok || writers.length === 0) return report
  const swarm = { services: services.list, tasks: observation.tasks.ok ? observation.tasks.list : [] }
  const records = input.records.find(({ release }) => release === objects.release)
  const succession = locations && successionOf(locations, records, services.list, input)
  const written = servicesToWrite(objects, plan).map(({ Name }) => Name)
  for (const service of writers) {
    const name = nameIn(service)
    const isWritten = written.includes(name)
    for (const { severity, text } of succession ? placementProblems(service, isWritten, succession) : []) {
      if (severity === 'refusal') report.refusals.push({ text })
      else report.warnings.push(text)
    }
    const overlaps = overlapsOf(service, swarm, (live) => standingOf(live, input))
    const { refusals, warnings } = overlapReport(service, overlaps, {
      isWritten,
      dropped,
      declaredWith: (other) => declarationsOf(records, name, other),
    })
    report.refusals.push(...refusals)
    report.warnings.push(...warnings, ...startFirstWarnings(service))
    if (isWritten) report.waits.push(...waitsOf(service, services.list, input))
  }
  return report
}

/** Plans with the recorded locations of the application's volumes. The nodes are listed only if the plan depends on them. */
export const planWithVolumeNodes = async <Plan>(
  plan: (locations?: VolumeLocations) => Promise<Plan>,
  { store, signal, rendered }: { store: Store; signal: AbortSignal; rendered: Rendered },
  { swarm, clusterId }: SwarmPlace,
  { records }: Snapshot,
): Promise<Plan> => {
  const declared = rendered.releases.flatMap(({ objects }) => objects.services as unknown as JsonMap[])
  const volumes = declared.flatMap(writableMountsOf).map(({ name }) => name)
  if (volumes.length === 0) return plan()
  const lastRuns = await store.read((session) => lastRunsOn(session, clusterId, volumes))
  const now = await store.now()
  let needsNodes = false
  const noteNeed: VolumeLocations['nodes'] = () => {
    needsNodes = true
    return unread('the nodes were not listed')
  }
  const first = await plan({ lastRuns, now, places: [], nodes: noteNeed })
  if (!needsNodes) return first
  const nodes = await nodesOn({ swarm, signal })
  const uids = records.kind === 'read' ? records.records.releases.map(({ uid }) => uid) : []
  const places = await store.read((session) => placesOn(session, clusterId, uids))
  return plan({ lastRuns, now, places, nodes: () => nodes })
}
