/** The in-memory state of one application: its spec, its status and its work in progress. */
import type { Application } from '../model/app-set.ts'
import type { Drift, Health, Sync } from '../../model/swarm/stored.ts'
import { specHash } from '../model/application.ts'
import type { Fault } from '../../lib/yaml/fault.ts'
import type { DeclaredFrom, ApplicationFacts } from '../model/holds.ts'
import { noHistory, unknownRollout, type Rollout, type RolloutHistory, type RolloutRelease } from '../model/rollout/types.ts'
import type { ApplicationRow, ApplicationStatus } from '../../store/swarm/applications.ts'
import type { Rendered } from './render.ts'
import type { ReleasePlanView, ReleaseView } from './service.ts'

/** The latest plan, stored as JSON. */
export interface StoredPlan {
  releases: readonly ReleasePlanView[]
  orphaned: readonly string[]
  refused: readonly string[]
}

/** The rest of the status, stored as JSON. */
export interface StoredBody {
  releases: readonly ReleaseView[]
  error: string | null
  faults: readonly Fault[]
  waitsForPerson: boolean
  /** The commit that its revision resolves to; null if the latest reconciliation could not resolve it. */
  resolved: string | null
  /** Both are missing in rows that earlier versions wrote. */
  rollout?: Rollout
  rolloutHistory?: RolloutHistory
}

export interface Shown extends Omit<StoredBody, 'rollout' | 'rolloutHistory'> {
  clusterId: string | null
  /** The commit of the displayed plan. */
  commit: string | null
  sync: Sync
  health: Health
  drift: Drift
  plan: StoredPlan | null
  planHash: string | null
  declared: readonly string[] | null
  declaredFrom: DeclaredFrom | null
  plannedAt: number | null
  syncedAt: number | null
  failures: number
}

export interface Entry {
  application: Application
  specHash: string
  state: 'waiting' | 'active' | 'draining'
  shown: Shown
  rendered: Rendered | null
  /** Whether its commit has worked. Sweeps update this too, so it is not part of `shown`. */
  rollout: Rollout
  rolloutHistory: RolloutHistory
  /** The releases that `rollout` is about; null until this process has a complete plan. */
  rolloutReleases: readonly RolloutRelease[] | null
  /** The names and aliases of the deployed objects that it no longer declares. */
  dropped: readonly string[]
  /** Consecutive reconciliations that could not reach git or the Swarm. Only these slow the polling. */
  outages: number
  /** Whether this process has finished a reconciliation of it. */
  reconciled: boolean
  /** When the next reconciliation is due, in ms of the store's clock. */
  dueAt: number
  running: Promise<void> | null
  /** The pending sync request, as the JSON in its row; null if there is none. */
  request: string | null
  /** The last request that had to be deferred. It does not wake the application again. */
  deferredRequest: string | null
  /** The last request that ended. A tick may have read it from its row just before that, and it must not run again. */
  endedRequest: string | null
  /** Git may have a commit that the running reconciliation has not fetched. */
  isPollDue: boolean
  /** The images that automated sync waits for. */
  missingImages: readonly string[]
  /** The commit whose apply waits for dropped objects to be deleted (`pruneFirst`); null if there is none. */
  prunesFirstAt: string | null
  /** The `refusalCauses` of the plan in `shown`; empty until this process has planned. */
  refusalCauses: readonly (string | null)[]
  /** The `departedPredecessors` of its last complete plan. */
  departedPredecessors: readonly string[]
  /** A commit that a sweep resolved (null if that failed) and that no reconciliation has seen yet. */
  newer: { commit: string | null } | null
  /** Aborts its work when it leaves the app set or this process is no longer active. */
  abort: AbortController
  /** Interrupts its waits when newer work supersedes them. */
  hurry: AbortController
}

const nothing: Shown = {
  releases: [],
  error: null,
  faults: [],
  waitsForPerson: false,
  resolved: null,
  clusterId: null,
  commit: null,
  sync: 'unknown',
  health: 'unknown',
  drift: 'unknown',
  plan: null,
  planHash: null,
  declared: null,
  declaredFrom: null,
  plannedAt: null,
  syncedAt: null,
  failures: 0,
}

export const parsed = <T>(text: string | null): T | null => (text === null ? null : (JSON.parse(text) as T))

export const rolloutHistoryIn = (row: ApplicationRow | undefined): RolloutHistory =>
  parsed<StoredBody>(row?.body ?? null)?.rolloutHistory ?? noHistory

/** Restores the status that another process, or an earlier run, stored. */
const shownOf = (row: ApplicationRow): Shown => ({
  ...(JSON.parse(row.body) as StoredBody),
  clusterId: row.cluster_id,
  commit: row.commit_id,
  sync: row.sync,
  health: row.health,
  drift: row.drift,
  plan: parsed<StoredPlan>(row.plan),
  planHash: row.plan_hash,
  declared: parsed<string[]>(row.declared),
  declaredFrom: parsed<DeclaredFrom>(row.declared_from),
  plannedAt: row.planned_at,
  syncedAt: row.synced_at,
  failures: row.failures,
})

/** @param now in ms of the store's clock; the entry is due at once */
export const createEntry = (application: Application, row: ApplicationRow | undefined, now: number): Entry => {
  const hash = specHash(application)
  // The stored status is shown until the first reconciliation here ends. A changed spec resets the failure count.
  const before = row === undefined ? nothing : shownOf(row)
  return {
    application,
    specHash: hash,
    state: row === undefined || row.state === 'waiting' ? 'waiting' : 'active',
    // A commit that another process resolved may be outdated.
    shown: { ...before, resolved: null, failures: row?.spec_hash === hash ? before.failures : 0 },
    rendered: null,
    rollout: unknownRollout,
    rolloutHistory: rolloutHistoryIn(row),
    dropped: [],
    rolloutReleases: null,
    outages: 0,
    reconciled: false,
    dueAt: now,
    running: null,
    request: row?.request ?? null,
    deferredRequest: null,
    endedRequest: null,
    isPollDue: false,
    missingImages: [],
    prunesFirstAt: null,
    refusalCauses: [],
    departedPredecessors: [],
    newer: null,
    abort: new AbortController(),
    hurry: new AbortController(),
  }
}

/** The status as it is stored in its row. */
export const statusOf = ({
  application,
  specHash: hash,
  state,
  shown,
  dueAt,
  running,
  rollout,
  rolloutHistory,
}: Entry): ApplicationStatus => {
  const { releases, error, faults, waitsForPerson, resolved } = shown
  const body: StoredBody = { releases, error, faults, waitsForPerson, resolved, rollout, rolloutHistory }
  return {
    application: application.name,
    cluster_id: shown.clusterId,
    spec: JSON.stringify(application),
    spec_hash: hash,
    state,
    commit_id: shown.commit,
    sync: shown.sync,
    health: shown.health,
    drift: shown.drift,
    body: JSON.stringify(body),
    plan: shown.plan === null ? null : JSON.stringify(shown.plan),
    plan_hash: shown.planHash,
    declared: shown.declared === null ? null : JSON.stringify(shown.declared),
    declared_from: shown.declaredFrom === null ? null : JSON.stringify(shown.declaredFrom),
    failures: shown.failures,
    due_at: running === null ? dueAt : null,
    planned_at: shown.plannedAt,
    synced_at: shown.syncedAt,
  }
}

/** @param clusterId the id that its destination Swarm now reports; null if that is unreachable */
export const applicationFactsOf = (
  { application, specHash: hash, state, shown, reconciled, rendered }: Entry,
  clusterId: string | null,
): ApplicationFacts => ({
  application: application.name,
  state,
  // The last known Swarm applies only while the app set entry is unchanged.
  clusterId: clusterId ?? (shown.declaredFrom?.specHash === hash ? shown.clusterId : null),
  specHash: hash,
  resolved: shown.resolved,
  starting: !reconciled,
  unread: rendered?.specHash !== hash || rendered.commit !== shown.resolved,
  declared: shown.declared,
  declaredFrom: shown.declaredFrom,
})
