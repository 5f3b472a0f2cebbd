/**
 * An apply waits until any removal of something that it declares is cancelled and, with `pruneFirst`, until no dropped service is running.
 */
import type { Application } from '../model/app-set.ts'
import { drainOf } from '../model/sweep/drain.ts'
import { known, unread, type FindingStage } from '../model/sweep/facts.ts'
import { pruneFirst } from '../model/sweep/prune-first.ts'
import { openPruneRemovals } from '../../store/swarm/removals.ts'
import type { Snapshot } from '../loop/snapshots.ts'
import type { PlannedApplication } from '../loop/plan.ts'
import type { SwarmPlace } from '../loop/swarm-place.ts'
import { claimsOf } from '../records/read.ts'
import type { SweepParts } from './context.ts'
import { declaresAgain, sameName } from './declarations.ts'
import { readOf, runningOf } from './object-facts.ts'
import { nodesOn } from '../volumes/nodes.ts'
import { ownStackOn } from './survey.ts'
import type { PruneItemView } from './view-types.ts'

/** `restore` and `prune-first` name what the apply waits for. `refuse` needs manual review. */
export type BeforeApply = { kind: 'apply' } | { kind: 'restore' | 'prune-first' | 'refuse'; why: string }

const stageOf = (item: PruneItemView | undefined): FindingStage | null => {
  if (item === undefined) return null
  if (item.stage === 'quarantine' && item.nextAt !== null) return { stage: 'watching', eligibleAt: item.nextAt }
  return { stage: 'waiting', for: 'hold', why: item.why }
}

/** The live services that the application dropped and that its policy allows to be pruned. */
const droppedBy = (parts: SweepParts, { syncPolicy }: Application, planned: PlannedApplication, { observation, records }: Snapshot) => {
  const { services } = observation.objects
  const running = services.ok ? services.list.map((one) => runningOf('service', one)) : []
  const declared = parts.declarations().applications.flatMap(({ plan }) => (plan?.clusterId === planned.clusterId ? plan.releases : []))
  const inside = (syncPolicy.pruneResources ? planned.parts : []).flatMap(({ planned: { release, plan } }) =>
    running.filter(({ id }) => plan.entries.some((one) => one.action === 'delete' && one.id === id)).map((one) => ({ ...one, release })),
  )
  const whole = (syncPolicy.prune && records.kind === 'read' ? records.records.releases : [])
    .filter(({ release }) => planned.orphaned.includes(release) && !declared.some((name) => sameName(name, release)))
    .flatMap((one) => {
      const claims = claimsOf(one).filter(({ kind }) => kind === 'service')
      return running
        .filter(({ id, name, uid }) =>
          claims.some((claim) => (claim.object === null ? claim.name === name && uid === one.uid : claim.object === id)),
        )
        .map((service) => ({ ...service, release: one.release }))
    })
  const own = ownStackOn(parts, observation) ?? ''
  return [...inside, ...whole].filter(({ release }) => !sameName(own, release))
}

/** @param items from the latest sweep of that Swarm */
export const beforeApply = async (
  parts: SweepParts,
  place: SwarmPlace,
  application: Application,
  planned: PlannedApplication,
  items: readonly PruneItemView[],
): Promise<BeforeApply> => {
  const { store, controllerId, signal } = parts.loop
  const open = await store.read((session) => openPruneRemovals(session, { controllerId, clusterId: place.clusterId }))
  const back = open.find((one) =>
    declaresAgain(
      planned.parts.map((part) => part.objects),
      one,
    ),
  )
  if (back !== undefined) {
    const waits = planned.parts.flatMap((part) => part.waits)
    return { kind: 'restore', why: [`the sync is waiting for removal ${back.id} of ${back.release} to be cancelled`, ...waits].join('; ') }
  }
  if (!application.syncPolicy.pruneFirst || planned.sync === 'synced') return { kind: 'apply' }

  const snapshot = await place.snapshots.within(0)
  if (snapshot.records.kind !== 'read')
    return { kind: 'refuse', why: `pruneFirst: the records could not be read: ${snapshot.records.error}` }
  const { services } = snapshot.observation.objects
  const candidates = droppedBy(parts, application, planned, snapshot)
  // Otherwise the other dropped services would be deleted for an apply that never starts.
  const labelled = candidates.find((one) => one.kept !== null)
  if (labelled !== undefined)
    return {
      kind: 'refuse',
      why: `pruneFirst: service ${labelled.name} must be deleted first, but ${labelled.kept}, or disable pruneFirst`,
    }
  const own = open.filter((one) => one.application === application.name && one.state !== 'residual' && one.body.retention === undefined)
  const bound = own.flatMap(({ release, body }) =>
    body.members.filter(({ kind }) => kind === 'service').map((one) => ({ ...one, release })),
  )
  const dropped = [...new Map([...candidates, ...bound].map((one) => [one.id, one])).values()]
  const now = await store.now()
  const seen = { tasks: readOf(snapshot.observation.tasks), nodes: await nodesOn({ swarm: place.swarm, signal }) }
  const decision = pruneFirst({
    ...seen,
    dropped: services.ok
      ? known(
          dropped.map(({ id, name, release }) => ({
            id,
            name,
            there: known(services.list.some((one) => one.ID === id)),
            finding: stageOf(
              items.find((one) => one.objects.some((object) => object.id === id)) ?? items.find((one) => one.release === release),
            ),
          })),
        )
      : unread(services.why),
    drain: drainOf({
      ...seen,
      services: dropped.map((one) => one.id),
      graceMs: Math.max(0, ...own.map(({ body }) => body.stopGraceMs)),
      removedAt: Math.min(now, ...own.map(({ body }) => body.servicesGoneAt ?? now)),
      now,
    }),
  })
  if (decision.kind === 'apply') return decision
  return decision.kind === 'wait'
    ? { kind: 'prune-first', why: `the sync is waiting (pruneFirst): ${decision.why}` }
    : { kind: 'refuse', why: `pruneFirst: ${decision.why}` }
}
