/** One application as it runs in this process: what it is, what is known of it, and what is under way. */
import type { Application } from '../../model/prune/app-set.ts'
import type { Drift, Health, Sync } from '../../model/prune/application.ts'
import { specHash } from '../../model/prune/application.ts'
import type { Fault } from '../../model/prune/fault.ts'
import type { DeclaredFrom, Judged } from '../../model/prune/holds.ts'
import type { ApplicationRow, ApplicationStatus } from '../../store/prune/applications.ts'
import type { Rendered } from './render.ts'
import type { ReleasePlanView, ReleaseView } from './service.ts'

/** What the newest plan said; kept as JSON. */
export interface StoredPlan {
  releases: readonly ReleasePlanView[]
  orphaned: readonly string[]
  refused: readonly string[]
}

/** The rest of what is shown; kept as JSON. */
export interface StoredBody {
  releases: readonly ReleaseView[]
  error: string | null
  faults: readonly Fault[]
  waitsForPerson: boolean
  /** What the revision is now; null: the newest pass could not find it out. */
  resolved: string | null
}

export interface Shown extends StoredBody {
  clusterId: string | null
  /** Of the plan that is shown. */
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
  /** ms of the store's clock: when the next pass is due. */
  dueAt: number
  running: Promise<void> | null
  /** JSON of what somebody asked for, as it stands in the row; null: nothing. */
  request: string | null
  /** The last request that a pass could not carry out yet: it does not wake the application again. */
  heldRequest: string | null
  /** The commit whose apply waits for what it dropped to be gone (`pruneFirst`); null: none does. */
  prunesFirstAt: string | null
  /** What a sweep found its revision to be (null: it could not), where no pass has seen that yet. */
  newer: { commit: string | null } | null
  /** Ends its work: it left the app set, or this process does not work any more. */
  abort: AbortController
  /** Ends a wait of its work: something newer is wanted. */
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

const parsed = <T>(text: string | null): T | null => (text === null ? null : (JSON.parse(text) as T))

/** What another process, or this one before, wrote down of it. */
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

/** @param now ms of the store: it is due at once */
export const createEntry = (application: Application, row: ApplicationRow | undefined, now: number): Entry => {
  const hash = specHash(application)
  // What is known of it stays shown until its first pass here has ended; with another spec it begins without failures.
  const before = row === undefined ? nothing : shownOf(row)
  return {
    application,
    specHash: hash,
    state: row === undefined || row.state === 'waiting' ? 'waiting' : 'active',
    // What its revision was for another process says nothing of now (prune R30).
    shown: { ...before, resolved: null, failures: row?.spec_hash === hash ? before.failures : 0 },
    rendered: null,
    dueAt: now,
    running: null,
    request: row?.request ?? null,
    heldRequest: null,
    prunesFirstAt: null,
    newer: null,
    abort: new AbortController(),
    hurry: new AbortController(),
  }
}

/** As it is written to its row. */
export const statusOf = ({ application, specHash: hash, state, shown, dueAt, running }: Entry): ApplicationStatus => {
  const { releases, error, faults, waitsForPerson, resolved } = shown
  const body: StoredBody = { releases, error, faults, waitsForPerson, resolved }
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

/** @param clusterId of the Swarm that it goes to, as that says now; null: it does not answer */
export const judgedOf = ({ application, specHash: hash, state, shown }: Entry, clusterId: string | null): Judged => ({
  application: application.name,
  state,
  // One that the app set sends elsewhere does not go where it went.
  clusterId: clusterId ?? (shown.declaredFrom?.specHash === hash ? shown.clusterId : null),
  specHash: hash,
  resolved: shown.resolved,
  declared: shown.declared,
  declaredFrom: shown.declaredFrom,
})
