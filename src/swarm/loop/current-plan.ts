/** The plan of a reconciliation. It also updates the application's rollout from the same snapshot. */
import type { Application } from '../model/app-set.ts'
import { specHash } from '../model/application.ts'
import type { DeclaredRelease } from '../model/places.ts'
import type { ReleaseObjects } from '../model/objects/types.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { findOldVolume, planWithOldVolumes } from '../volumes/old.ts'
import type { Reach } from '../volumes/reach.ts'
import { withReusedVolumes } from '../volumes/reused.ts'
import type { LoopContext } from './context.ts'
import type { Entry } from './entry.ts'
import type { Leader } from './leader.ts'
import { reportMoves } from './placement.ts'
import { planApplication, type PlannedApplication } from './plan.ts'
import { keepsItsReleases, noteRenames } from './renames.ts'
import type { Rendered } from './render.ts'
import { checkRollout, withServerHealth } from './rollout.ts'
import type { Snapshot } from './snapshots.ts'
import type { SwarmPlace, Swarms } from './swarm-place.ts'
import { noteDisposable, noteDropped } from './succession.ts'
import { readLocations } from './writers.ts'

export interface PlanContext {
  loop: LoopContext
  leader: Leader
  swarms: Swarms
  /** The releases in all applications' last plans. */
  declared(): DeclaredRelease[]
  /** The releases that all applications last rendered for a Swarm. */
  rendered(clusterId: string): ReleaseObjects[]
  entryOf(application: string): Entry | undefined
  reach: Reach
  graceMs: number
}

export interface CurrentPlan extends PlannedApplication {
  /** In ms of the store's clock. */
  plannedAt: number
}

type Planner = (rendered: Rendered, reading: Promise<Snapshot>) => Promise<CurrentPlan>

/** @param application as the reconciliation found it; the entry's may change meanwhile */
export const plannerFor =
  (context: PlanContext, entry: Entry, application: Application, place: SwarmPlace): Planner =>
  async (rendered, reading) => {
    const { loop, swarms, leader, reach } = context
    const [now, snapshot] = await Promise.all([loop.store.now(), reading])
    const others = context.declared()
    const obstacles = await loop.store.read((session) => readObstacles(session, now))
    const locations = await readLocations(loop.store, place, rendered, entry.abort.signal)
    const planned = await planWithOldVolumes(
      (oldVolumes) =>
        planApplication(application, rendered, snapshot, {
          clusterId: place.clusterId,
          controllerId: loop.controllerId,
          signer: loop.identity.signer,
          others: context.declared(),
          hasDeparted: (name) => (context.entryOf(name)?.state ?? 'draining') === 'draining',
          rendered: context.rendered(place.clusterId),
          oldVolumes,
          locations,
          obstacles,
        }),
      async (volume) => {
        const writer = await swarms.writer(place, () => leader.isLeader(), entry.abort.signal)
        if (writer.kind !== 'may') return { state: 'unknown', where: `the nodes were not checked: ${writer.why}` }
        return findOldVolume(reach, writer.context, snapshot.observation.tasks, volume)
      },
    )
    const isComplete = planned.sync !== 'unknown' && snapshot.observation.objects.services.ok
    if (isComplete) entry.departedPredecessors = planned.parts.flatMap((part) => part.departedPredecessors)
    await reportMoves(leader, application.name, planned)
    if (snapshot.records.kind === 'read')
      noteDropped(entry, planned, snapshot.records.records.releases, { controllerId: loop.controllerId, others, now })
    checkRollout(entry, planned, snapshot, now, context.graceMs)
    // A commit that cannot be rendered is planned from an older rendering, which may predate the policy.
    if (rendered.specHash === specHash(application)) noteDisposable(entry, application, planned)
    const checked = withServerHealth(planned, entry, snapshot)
    const staying = others.filter(
      (one) => one.application !== application.name && keepsItsReleases(context.entryOf(one.application), application, rendered.commit),
    )
    if (snapshot.records.kind === 'read') await noteRenames(loop, entry, planned, snapshot.records.records.releases, staying)
    return { ...(await withReusedVolumes(loop, checked, snapshot, now)), plannedAt: now }
  }
