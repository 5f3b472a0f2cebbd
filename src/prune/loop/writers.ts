/** Checks the writers of an application's volumes, for its plan and again just before each release is applied. */
import { labelOf, nameIn, type LiveObject } from '../../model/prune/diff/observed.ts'
import type { ReleasePlan } from '../../model/prune/diff/plan.ts'
import type { JsonMap } from '../../model/prune/document.ts'
import { newestOf } from '../../model/prune/history.ts'
import { readManifest } from '../../model/prune/manifest.ts'
import type { DeclaredRelease } from '../../model/prune/places.ts'
import type { DroppedServices, Refusal } from '../../model/prune/swarm/dropped.ts'
import type { LastRun } from '../../model/prune/swarm/last-runs.ts'
import { droppedMoveText, moveWarnings, placementProblems, type MoveWarning } from '../../model/prune/swarm/placement.ts'
import { servicesToWrite } from '../../model/prune/swarm/published-ports.ts'
import { sharingOf } from '../../model/prune/swarm/sharing.ts'
import { uidLabel } from '../../model/prune/swarm/stamp.ts'
import { takeoversBy, type Succession, type VolumeLocations } from '../../model/prune/swarm/successors.ts'
import type { ReleaseObjects } from '../../model/prune/swarm/types.ts'
import { reusableMountsOf } from '../../model/prune/swarm/volume-mounts.ts'
import {
  anonymousVolumeWarnings,
  overlapReport,
  replacedVolumeWarnings,
  startFirstWarnings,
  stoppingText,
  type DeclaredOverlap,
} from '../../model/prune/swarm/writer-text.ts'
import {
  newlyWritten,
  overlapsOf,
  startsTasks,
  stoppingWriters,
  type ServiceWrite,
  type Standing,
  type SwarmServices,
} from '../../model/prune/swarm/writers.ts'
import { unread } from '../../model/prune/sweep/facts.ts'
import { lastRunsOn } from '../../store/prune/last-runs.ts'
import { placesOn } from '../../store/prune/volumes.ts'
import type { Store } from '../../store/store.ts'
import type { Observation } from '../apply/observe.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { droppedMovesOf, volumesUsedBy } from '../volumes/dropped-moves.ts'
import { nodesOn } from '../volumes/nodes.ts'
import { applicationBehind } from './ownership.ts'
import type { Rendered } from './render.ts'
import type { Snapshot } from './snapshots.ts'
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
  /** Both are missing just before an apply, when `pruneFirst` and the placement check have had their turn. */
  dropped?: DroppedServices
  locations?: VolumeLocations | undefined
}

export interface WriterReport {
  /** Placement problems come first, because they must be fixed whichever remedy ends an overlap. */
  refusals: Refusal[]
  /** The apply starts by itself once these have ended. */
  waits: string[]
  warnings: string[]
  /** Each is named in a warning or a refusal. */
  moves: MoveWarning[]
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

const successionOf = (
  locations: VolumeLocations,
  records: ReleaseRecords | undefined,
  { services, tasks }: SwarmServices,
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
    tasksOf(name) {
      const live = services.find(({ Spec }) => nameIn(Spec) === name)
      return tasks.filter(({ serviceId }) => serviceId === live?.ID)
    },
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

interface DeclaredService extends ServiceWrite {
  service: JsonMap
}

/** @param droppedMoves each gets a warning, unless a message about a successor already names it */
const checkPlacement = (
  declared: readonly DeclaredService[],
  droppedMoves: readonly LastRun[],
  succession: Succession,
): Omit<WriterReport, 'waits'> => {
  const moves = declared.flatMap(({ service }) => moveWarnings(service, succession))
  const takeovers = declared.flatMap((one) => takeoversBy(one.service, one, succession))
  const problems = placementProblems(takeovers, succession)
  const warnings = problems.filter(({ severity }) => severity === 'warning')
  const refusals = problems.filter(({ severity }) => severity === 'refusal')
  const isTakenOver = (run: LastRun): boolean =>
    takeovers.some(({ predecessor }) => predecessor.service === run.service && predecessor.volume === run.volume)
  // A dropped service still runs while its rename is refused, and can move meanwhile.
  const ofDropped = droppedMoves.flatMap((run) =>
    run.move ? [{ run: { ...run, move: run.move }, text: droppedMoveText(run, succession) }] : [],
  )
  return {
    moves: [...moves, ...ofDropped],
    refusals: refusals.map(({ text }) => ({ text })),
    warnings: [...moves, ...ofDropped.filter(({ run }) => !isTakenOver(run)), ...warnings].map(({ text }) => text),
  }
}

export const checkWriters = (objects: ReleaseObjects, plan: ReleasePlan, input: WriterInput): WriterReport => {
  const { observation, locations, dropped = new Map() } = input
  const { services } = observation.objects
  const report: WriterReport = { refusals: [], waits: [], warnings: [], moves: [] }
  // A plan without a list of the services writes none.
  if (!services.ok) return report
  const restarting = plan.entries.filter(({ restarts }) => restarts)
  const losses = restarting
    .flatMap(({ id }) => services.list.find(({ ID }) => ID === id) ?? [])
    .flatMap(({ Spec }) => [
      ...anonymousVolumeWarnings(Spec),
      ...replacedVolumeWarnings(Spec, declaredSpec([objects], nameIn(Spec)) ?? Spec),
    ])
  const users = (objects.services as unknown as JsonMap[]).filter((service) => reusableMountsOf(service).length > 0)
  const records = input.records.find(({ release }) => release === objects.release)
  const droppedMoves = records && locations ? droppedMovesOf(records, objects.services, services.list, locations) : []
  if (users.length === 0 && droppedMoves.length === 0) return { ...report, warnings: losses }

  const written = servicesToWrite(objects, plan).map(({ Name }) => Name)
  const declared = users.map((service): DeclaredService => {
    const name = nameIn(service)
    return { service, isWritten: written.includes(name), restarts: restarting.some((one) => one.name === name) }
  })
  const swarm = { services: services.list, tasks: observation.tasks.ok ? observation.tasks.list : [] }
  const placement = locations ? checkPlacement(declared, droppedMoves, successionOf(locations, records, swarm, input)) : report
  const overlaps = declared.flatMap((one) => {
    const found = overlapsOf(one.service, one, swarm, (live) => standingOf(live, input))
    return found.map((overlap) => ({ ...overlap, ...one, declared: declarationsOf(records, nameIn(one.service), overlap.other) }))
  })
  const overlap = overlapReport(overlaps, dropped)
  return {
    refusals: [...placement.refusals, ...overlap.refusals],
    waits: declared.flatMap(({ service, isWritten }) => (isWritten ? waitsOf(service, services.list, input) : [])),
    warnings: [...placement.warnings, ...overlap.warnings, ...startFirstWarnings(users), ...losses],
    moves: placement.moves,
  }
}

/** Plans with the recorded locations of the application's volumes. The nodes are listed only if the plan depends on them. */
export const planWithVolumeNodes = async <Plan>(
  plan: (locations?: VolumeLocations) => Promise<Plan>,
  { store, signal, rendered }: { store: Store; signal: AbortSignal; rendered: Rendered },
  { swarm, clusterId }: SwarmPlace,
  { records, observation }: Snapshot,
): Promise<Plan> => {
  const { services } = observation.objects
  // A plan without a list of the services writes none, so it needs no locations.
  if (!services.ok) return plan()
  const declared = rendered.releases.flatMap(({ objects }) => objects.services as unknown as JsonMap[])
  const recorded = records.kind === 'read' ? records.records.releases : []
  const own = recorded.filter(({ release }) => rendered.releases.some(({ objects }) => objects.release === release))
  const volumes = [...declared.flatMap(reusableMountsOf).map(({ name }) => name), ...volumesUsedBy(own, services.list)]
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
  const uids = recorded.map(({ uid }) => uid)
  const places = await store.read((session) => placesOn(session, clusterId, uids))
  return plan({ lastRuns, now, places, nodes: () => nodes })
}
