/** The tables of sweeps; see `index.ts`. */
import type { Generated } from 'kysely'
import type { BucketName } from '../../model/budget.ts'
import type { AttemptId, Ref, ScopeId } from '../../model/ids.ts'
import type { PlanState } from '../../model/sweep/plans.ts'
import type { Due } from './due.ts'

/** Schedules the sweeps of one backend. */
export interface CleanupsTable extends Due {
  /** `project/backend`. */
  id: string
  project: string
  backend: string
  enrolled_at: number
  /** The watermark: the inventory is verified up to this time. It never moves back. */
  clean_at: number | null
  clean_mode: string | null
  /** Failed sweeps in a row. */
  failures: Generated<number>
  /** When the newest listing began. */
  listed_at: number | null
  outcome: string | null
  /** When the extra sweep is due that ends a quarantine in `approve` mode. */
  follow_up_at: Generated<number | null>
  /** When an operator requested a sweep. */
  requested_at: number | null
  /** JSON: an operator's one-time override of the inventory sanity check. */
  let_pass: string | null
  /** The row waits for its account's rate limit as long as `due_at` equals this time. */
  waits_until: Generated<number | null>
}
/** A backend's listing coverage of one location and kind. */
export interface CellsTable {
  project: string
  backend: string
  scope: ScopeId
  location: string
  kind: string
  state: 'complete' | 'partial' | 'denied'
  /** Why it is partial, or the permission that is missing. */
  why: string | null
  /** When the newest listing began. */
  listed_at: number
  /** The cell's watermark. A denied cell keeps its old one. */
  clean_at: number | null
  /** Resources whose tags could be read at the last complete and plausible listing; null: there was none. */
  readable: number | null
  /** JSON list of the immutable ids whose tags could not be read then. */
  unreadable: Generated<string>
}
/** The circuit breaker of one account: its consecutive failed listings, through any backend. */
export interface CircuitsTable {
  provider: string
  scope: ScopeId
  failures: number
  /** The time of the latest counted failure. */
  failed_at: number
  /** Null: closed. */
  open_until: number | null
  error: string
}
/** An account's rate budget, for one class of operations or for all. Calls are in thousandths, and rates in thousandths per second. */
export interface BudgetsTable {
  provider: string
  scope: ScopeId
  class: BucketName
  /** Null: nothing limits it. */
  rate: number | null
  tokens: number
  at: number
  blocked_until: number | null
  throttled_at: number | null
  throttles: number
  peak: number | null
  removal_tokens: number | null
}
/** A deletion plan from a sweep or an operator. It starts when it is approved by its id. */
export interface PlansTable {
  /** `pl_` and the SHA-256 of its entries. */
  id: string
  project: string
  backend: string
  provider: string
  scope: ScopeId
  /** JSON. */
  entries: string
  /** JSON: targets neither begun nor dropped yet. */
  pending: string
  /** JSON: targets that changed before they could begin. */
  dropped: string
  /** The number of managed groups in the scope when the plan was made. */
  ours: number
  /** The limit that the plan exceeds; null: an operator requested the plan. */
  why: string | null
  state: PlanState
  made_by: string
  made_at: number
  /** When a sweep last produced the same plan. */
  seen_at: number
  approved_by: string | null
  approved_at: number | null
  approval_reason: string | null
  settled_at: number | null
}
export interface ApprovalWaitsTable {
  /** A project, or for prune the backend name of a controller. */
  planner: string
  scope: string
  /** JSON. */
  body: string
}
/** One sweep. `certificate` is its report. */
export interface SweepsTable {
  id: string
  project: string
  backend: string
  scope: ScopeId | null
  mode: string
  started_at: number
  finished_at: number | null
  outcome: string | null
  certificate: string | null
}
export interface FindingsTable {
  id: string
  code: string
  state: 'open' | 'resolved'
  project: string | null
  scope: ScopeId | null
  target_type: string
  target_id: string
  target_name: string
  message: string
  evidence: string
  fingerprint: string
  first_seen_at: number
  last_seen_at: number
  times_seen: number
  reported_at: number | null
  resolved_at: number | null
  /** An operator dismissed it. The engine still tracks it as open, but users see it as resolved until it changes. */
  dismissed_at: Generated<number | null>
  reviewed_by: Generated<string | null>
  review_reason: Generated<string | null>
  // Set for findings from sweeps:
  backend: string | null
  ref: Ref | null
  attempt_id: AttemptId | null
  /** 1 if its resources include the machine, so that the attempt's price applies. */
  has_machine: Generated<number>
  /** Since when the fingerprint is unchanged. The quarantine counts from here. */
  standing_since: number | null
  /** The number of complete inventories that showed it unchanged, and the time of the last. */
  complete_sightings: Generated<number>
  last_complete_at: number | null
  sweep_id: string | null
}

/** The old removals, counted once. */
export interface RemovalTallyTable {
  /** Always 1. */
  id: number
  /** The id of the last removal that is counted. */
  through: string
  /** JSON: pairs of a project and its count. */
  counts: string
}
