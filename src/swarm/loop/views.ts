/** Converts stored rows to views. */
import type { Application } from '../model/app-set.ts'
import { unknownRollout } from '../model/rollout/types.ts'
import type { ApplicationRow, AppSetRow } from '../../store/swarm/applications.ts'
import { parsed, type StoredBody, type StoredPlan } from './entry.ts'
import type { StoredAppSet } from './loop.ts'
import { planTextOf } from './plan.ts'
import type { ApplicationFilter, ApplicationView, AppSetView, DiffView, EndedRequestView, RequestView, StatusView } from './service.ts'

export const applicationView = (row: ApplicationRow): ApplicationView => {
  const spec = JSON.parse(row.spec) as Application
  const body = JSON.parse(row.body) as StoredBody
  return {
    name: row.application,
    state: row.state,
    swarm: spec.swarm,
    clusterId: row.cluster_id,
    source: spec.source,
    policy: { ...spec.syncPolicy, disposable: spec.syncPolicy.disposable ?? false },
    commit: row.commit_id,
    sync: row.sync,
    health: row.health,
    drift: row.drift,
    rollout: body.rollout ?? unknownRollout,
    waitsForPerson: body.waitsForPerson,
    error: body.error,
    faults: body.faults,
    failures: row.failures,
    // Rows written by earlier versions have no reason.
    releases: body.releases.map((one) => ({ ...one, healthReason: one.healthReason ?? null })),
    declared: parsed<string[]>(row.declared),
    planHash: row.plan_hash,
    plannedAt: row.planned_at,
    syncedAt: row.synced_at,
    dueAt: row.due_at,
    request: parsed<RequestView>(row.request),
    ended: parsed<EndedRequestView>(row.ended),
    updatedAt: row.updated_at,
  }
}

export const passes = (one: ApplicationView, filter: ApplicationFilter): boolean =>
  (filter.swarm === undefined || one.swarm === filter.swarm || one.clusterId === filter.swarm) &&
  (filter.sync === undefined || one.sync === filter.sync) &&
  (filter.health === undefined || one.health === filter.health) &&
  (filter.drift === undefined || one.drift === filter.drift)

export const diffView = (row: ApplicationRow): DiffView => {
  const plan = parsed<StoredPlan>(row.plan)
  return {
    application: row.application,
    planned: plan !== null,
    plannedAt: row.planned_at,
    commit: plan === null ? null : row.commit_id,
    hash: row.plan_hash,
    releases: plan === null ? null : plan.releases,
    text: plan === null ? null : planTextOf(plan.releases, plan.orphaned, plan.refused),
  }
}

/** @param never the view of an app set that has not been read yet */
export const statusView = (
  controllerId: string,
  row: AppSetRow | undefined,
  applications: readonly ApplicationView[],
  now: number,
  never: AppSetView,
): StatusView => {
  const body = parsed<StoredAppSet>(row?.body ?? null)
  const held = row !== undefined && row.lock_owner !== null && (row.lock_until ?? 0) >= now
  return {
    controllerId,
    holder: held ? row.lock_owner : null,
    holderUntil: held ? row.lock_until : null,
    appSet: body?.appSet ?? never,
    swarms: body?.swarms ?? [],
    leftovers: body?.leftovers ?? [],
    pruneHeldBy: body?.pruneHeldBy ?? [],
    sweeps: body?.sweeps ?? [],
    applications,
    updatedAt: row?.updated_at ?? null,
  }
}
