/** Finds the other writers on an application's volumes, for its plan and again just before each release is applied. */
import { labelOf, nameIn, type LiveObject } from '../../model/prune/diff/observed.ts'
import type { ReleasePlan } from '../../model/prune/diff/plan.ts'
import type { JsonMap } from '../../model/prune/document.ts'
import { newestOf } from '../../model/prune/history.ts'
import type { DeclaredRelease } from '../../model/prune/places.ts'
import { servicesToWrite, type PortQuestion } from '../../model/prune/swarm/published-ports.ts'
import { uidLabel } from '../../model/prune/swarm/stamp.ts'
import type { ReleaseObjects } from '../../model/prune/swarm/types.ts'
import { writerReport, type NodesOfVolume, type WriterReport } from '../../model/prune/swarm/writer-text.ts'
import { overlapsOf, startsWriter, type Standing } from '../../model/prune/swarm/writers.ts'
import { placesOn } from '../../store/prune/volumes.ts'
import type { Store } from '../../store/store.ts'
import type { Observation } from '../apply/observe.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { nodesOn } from '../volumes/nodes.ts'
import { applicationBehind } from './ownership.ts'
import type { Snapshot } from './snapshots.ts'
import type { SwarmPlace } from './swarm-place.ts'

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
  /** Missing just before an apply, when `pruneFirst` has had its turn. */
  dropped?: PortQuestion['dropped']
  nodesOf?: NodesOfVolume | undefined
}

const standingOf = ({ Spec }: LiveObject, { controllerId, own, others, records, dropped }: WriterInput): Standing | null => {
  const name = nameIn(Spec)
  if (own.some(({ services }) => services.some(({ Name }) => Name === name))) return null
  const missing = dropped?.get(name)
  if (missing !== undefined) return { kind: 'dropped-here', missing }
  const release = records.find(({ uid }) => uid === labelOf(Spec, uidLabel))
  if (release === undefined || applicationBehind(release, controllerId) === null) return { kind: 'foreign', application: null }
  const application = others.find((one) => one.release === release.release)?.application
  const isDeployed = newestOf(release.revisions)?.body.claims.some((one) => one.kind === 'service' && one.name === name)
  return application !== undefined && isDeployed ? { kind: 'foreign', application } : { kind: 'dropped-elsewhere' }
}

export const checkWriters = (objects: ReleaseObjects, plan: ReleasePlan, input: WriterInput): WriterReport => {
  const { tasks } = input.observation
  const { services } = input.observation.objects
  // A plan without a list of the services writes none.
  const swarm = { services: services.ok ? services.list : [], tasks: tasks.ok ? tasks.list : [] }
  const declared = services.ok ? (objects.services as unknown as JsonMap[]) : []
  const overlaps = declared.flatMap((service) => overlapsOf(service, swarm, (live) => standingOf(live, input)))
  const written = servicesToWrite(objects, plan)
  const report = writerReport(overlaps, (name) => written.some(({ Name }) => Name === name), input.nodesOf ?? (() => null))
  if (tasks.ok) return report
  const unverified = written.filter((one) => startsWriter(one as unknown as JsonMap, swarm.services))
  const waits = unverified.map(
    ({ Name }) => `the volumes of service ${Name} may be in use, and the tasks could not be listed: ${tasks.why}`,
  )
  return { ...report, waits }
}

/** Plans, and if another writer is in the way, plans again with the nodes that have its volumes. */
export const planWithVolumeNodes = async <Plan>(
  plan: (nodesOf?: NodesOfVolume) => Promise<Plan>,
  { store, signal }: { store: Store; signal: AbortSignal },
  { swarm, clusterId }: SwarmPlace,
  { records }: Snapshot,
): Promise<Plan> => {
  let isAsked = false
  const first = await plan(() => {
    isAsked = true
    return null
  })
  if (!isAsked) return first
  const listed = await nodesOn({ swarm, signal })
  if (listed.read && listed.value.length <= 1) return first
  const uids = records.kind === 'read' ? records.records.releases.map(({ uid }) => uid) : []
  const places = await store.read((session) => placesOn(session, clusterId, uids))
  const hostnames = new Map(listed.read ? listed.value.map(({ id, hostname }) => [id, hostname]) : [])
  return plan(({ nodeIds, volume }) => {
    // A service at zero has no tasks that show its nodes.
    const recorded = places.flatMap((one) => (one.volume === volume.name ? [one.nodeId] : []))
    return [...new Set(nodeIds.length > 0 ? nodeIds : recorded)].map((id) => ({ id, hostname: hostnames.get(id) ?? null }))
  })
}
