/** What an application has dropped, also under its former names. A rename must not end prune's wait for its commit. */
import type { Application } from '../model/app-set.ts'
import { applicationOf } from '../../model/swarm/owner.ts'
import type { DeclaredRelease } from '../model/places.ts'
import { noHistory, type RolloutHistory } from '../model/rollout/types.ts'
import type { ApplicationRow } from '../../store/swarm/applications.ts'
import { claimsOf, type ReleaseRecords } from '../records/read.ts'
import { rolloutHistoryIn, type Entry } from './entry.ts'
import { applicationBehind } from './ownership.ts'
import type { PlannedApplication } from './plan.ts'

const sourceOf = ({ source, swarm }: Application): string => JSON.stringify([swarm, source])

/**
 * The history that a new application starts with. Its first check discards that of the services that it does not declare.
 * @param leaving the applications that left the app set in the same change
 */
export const inheritedHistory = (application: Application, leaving: readonly ApplicationRow[]): RolloutHistory => {
  const renamed = leaving.filter((row) => sourceOf(JSON.parse(row.spec) as Application) === sourceOf(application))
  return {
    ...noHistory,
    services: Object.fromEntries(leaving.flatMap((row) => Object.entries(rolloutHistoryIn(row).services))),
    droppedAt: Object.fromEntries(leaving.flatMap((row) => Object.entries(rolloutHistoryIn(row).droppedAt ?? {}))),
    renames: leaving.flatMap((row) => rolloutHistoryIn(row).renames ?? []),
    arrivals: renamed.length === 1 ? rolloutHistoryIn(renamed[0]).arrivals : undefined,
    isInstalled: renamed.length > 0,
    renamedFrom: renamed.flatMap((row) => [row.application, ...(rolloutHistoryIn(row).renamedFrom ?? [])]),
    formerNames: renamed.flatMap((row) => [row.application, ...(rolloutHistoryIn(row).formerNames ?? [])]),
  }
}

/** Services reach each other by their names without the release's prefix too. */
const namesOf = (release: string, { kind, name }: { kind: string; name: string }): string[] =>
  kind === 'service' ? [name, name.slice(release.length + 1)] : [name]

/** Updates the entry's former names from the owners of its releases' revisions, and then its dropped objects. */
export const noteDropped = (
  entry: Entry,
  { parts, orphaned, clusterId, sync }: PlannedApplication,
  records: readonly ReleaseRecords[],
  { controllerId, others, now }: { controllerId: string; others: readonly DeclaredRelease[]; now: number },
): void => {
  const { name } = entry.application
  const own = new Set(parts.map((one) => one.planned.uid))
  const revisions = records.filter((one) => own.has(one.uid)).flatMap((one) => one.revisions)
  const owners = revisions.flatMap(({ body }) => applicationOf(body.owner, controllerId) ?? [])
  const formerNames = [...new Set([...(entry.rolloutHistory.formerNames ?? []), ...owners])].filter((one) => one !== name)
  const isInherited = (one: ReleaseRecords): boolean => formerNames.some((former) => former === applicationBehind(one, controllerId))
  const releases = records
    .filter((one) => !own.has(one.uid) && (orphaned.includes(one.release) || isInherited(one)))
    .filter(({ release }) => !others.some((one) => one.release === release && one.clusterId === clusterId && one.application !== name))
  const objects = parts.flatMap(({ planned }) => planned.plan.entries).filter(({ action }) => action === 'delete' || action === 'kept')
  const ids = [...releases.map(({ uid }) => uid), ...objects.flatMap(({ id }) => id ?? [])]
  const { droppedAt: before = {} } = entry.rolloutHistory
  // An object that could not be listed keeps its time.
  const isPartial = parts.some(({ planned }) => planned.plan.unknown.length > 0)
  const droppedAt = { ...(isPartial && before), ...Object.fromEntries(ids.map((id) => [id, before[id] ?? now])) }
  const applied = Object.values(droppedAt).map((at) => [at, entry.rolloutHistory.appliedAt?.[at] ?? (sync === 'synced' ? now : null)])
  const appliedAt = Object.fromEntries(applied.filter(([, at]) => at !== null)) as Record<number, number>
  entry.rolloutHistory = { ...entry.rolloutHistory, formerNames, droppedAt, appliedAt }
  entry.dropped = [
    ...releases.flatMap((one) => claimsOf(one).flatMap((claim) => namesOf(one.release, claim))),
    ...parts.flatMap(({ planned }) =>
      planned.plan.entries.flatMap((one) => (one.kind === 'service' && one.action === 'delete' ? namesOf(planned.release, one) : [])),
    ),
  ]
}

/** `syncPolicy.disposable` does not reach back: it covers a release only once the application has declared it under that policy. */
export const noteDisposable = (entry: Entry, { syncPolicy }: Application, { parts, orphaned, sync }: PlannedApplication): void => {
  const dropped = (entry.rolloutHistory.disposable ?? []).filter((release) => sync === 'unknown' || orphaned.includes(release))
  const disposable = syncPolicy.disposable ? [...new Set([...dropped, ...parts.map((one) => one.entry.name)])] : []
  entry.rolloutHistory = { ...entry.rolloutHistory, disposable }
}
