/** Keeps each application's answer to "has its commit worked?" current. Reconciliations store it, and sweeps check it again. */
import { tasksByService } from '../model/diff/by-release.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { healthOf, worst } from '../model/health.ts'
import { roleOf } from '../model/role.ts'
import { rolloutOf } from '../model/rollout/index.ts'
import { unknownRollout, type Rollout, type RolloutInput, type RolloutRelease } from '../model/rollout/types.ts'
import { observeServices } from '../apply/observe.ts'
import type { LoopContext } from './context.ts'
import { dueAtOnce } from './declarations.ts'
import type { Entry } from './entry.ts'
import type { PlannedApplication, PlannedPart } from './plan.ts'
import type { Snapshot } from './snapshots.ts'
import type { Swarms } from './swarm-place.ts'

export const rolloutRelease = ({ objects, planned }: PlannedPart): RolloutRelease => ({
  release: planned.release,
  revision: planned.sync === 'synced' ? `${planned.uid}.${planned.revision}` : null,
  services: objects.services,
  unchanged: new Map(planned.plan.entries.filter((one) => one.action === 'unchanged').map(({ id, version }) => [id, version])),
})

type Reading = Omit<RolloutInput, 'history' | 'before'>

const update = (entry: Entry, reading: Reading, graceMs: number): void => {
  const { rollout, history } = rolloutOf({
    ...reading,
    dropped: entry.dropped,
    history: entry.rolloutHistory,
    before: { step: 'prune', graceMs },
  })
  entry.rollout = rollout
  entry.rolloutHistory = history
}

/** Checks the rollout against the snapshot that the plan was made from. */
export const checkRollout = (entry: Entry, planned: PlannedApplication, { observation }: Snapshot, now: number, graceMs: number): void => {
  const declared = planned.parts.flatMap(({ objects }) => objects.services.map((one) => one.Name))
  const names = { services: declared, networks: [], configs: [], secrets: [] }
  const { services, networks } = observation.releases.of({ release: '', uid: null, names })
  const { tasksOf, networkName } = observation.releases
  entry.rolloutReleases = planned.sync === 'unknown' || !networks.ok ? null : planned.parts.map(rolloutRelease)
  if (entry.rolloutReleases === null) entry.rollout = unknownRollout
  else update(entry, { releases: entry.rolloutReleases, services, tasksOf, networkName, now }, graceMs)
}

/** A plan has no history, so it takes a server that only the rollout recognizes for a task that may end. */
export const withServerHealth = (planned: PlannedApplication, { rollout }: Entry, { observation }: Snapshot): PlannedApplication => {
  const servers = rollout.services.flatMap((one) => (one.role === 'server' && one.state !== 'worked' ? [one.service] : []))
  const parts = planned.parts.map((part) => {
    const { services } = part.objects
    if (!services.some((one) => servers.includes(one.Name) && roleOf(one as unknown as JsonMap) === 'unknown')) return part
    const names = services.map((one) => one.Name)
    return { ...part, planned: { ...part.planned, health: healthOf(names, observation.objects.services, observation.tasks, servers) } }
  })
  return { ...planned, parts, health: worst(parts.map((one) => one.planned.health.health)) }
}

/** Records that these releases passed a wave's barrier. Otherwise only the next reconciliation would find them steady. */
export const noteSteady = (entry: Entry, passed: ReadonlySet<string>): void => {
  const releases = (entry.rolloutReleases ?? []).filter((one) => passed.has(one.release))
  const revisions = new Map(releases.flatMap(({ services, revision }) => services.map((one) => [one.Name, revision])))
  for (const history of Object.values(entry.rolloutHistory.services))
    if (history.since !== null) history.steadyRevision = revisions.get(history.lineage?.name ?? '') ?? history.steadyRevision
}

/** An override covers the services that the stored rollout shows as failing, so each service's state counts. */
const statesOf = (rollout: Rollout): string => [rollout, ...rollout.services].map(({ state }) => state).join()

/** Lists the services and tasks of each destination once. An application whose state changed is reconciled at once, which stores it. */
export const recheckRollouts = async (entries: readonly Entry[], swarms: Swarms, loop: LoopContext, graceMs: number): Promise<void> => {
  const synced = entries.filter((one) => one.shown.sync === 'synced')
  for (const [name, group] of Map.groupBy(synced, (one) => one.application.swarm)) {
    const found = swarms.found(name)
    // An application on an unreachable Swarm does not count as applied.
    if (found.kind !== 'found') continue
    const { swarm, snapshots } = found.place
    const now = await loop.store.now()
    const { services, tasks } = await observeServices(swarm, loop.signal)
    const tasksOf = tasksByService(tasks)
    const networkName = (id: string): string => snapshots.last()?.observation.releases.networkName(id) ?? id
    for (const entry of group) {
      const { rollout, rolloutReleases: releases } = entry
      if (releases === null) continue
      update(entry, { releases, services, tasksOf, networkName, now }, graceMs)
      if (statesOf(entry.rollout) !== statesOf(rollout)) dueAtOnce(entry)
    }
  }
}
