/**
 * The tables, as Kysely sees them. One database for all doors. Times are integers in milliseconds since the epoch, booleans are
 * 0 or 1, JSON is text: what both databases store alike. `null` means "does not apply (yet)".
 */
import type { Generated } from 'kysely'
import type { InstanceState, LeaseState, Role } from '../../model/wire/index.ts'
import type { AttemptsTable, RemovalsTable } from './attempts.ts'
import type {
  BudgetsTable,
  CellsTable,
  CircuitsTable,
  CleanupsTable,
  FindingsTable,
  PlansTable,
  RemovalTallyTable,
  SweepsTable,
} from './sweeps.ts'
import type { CompactedTable, FleetsTable } from './fleets.ts'
import type { PruneTables } from './prune.ts'
import type { ReplicasTable } from './replicas.ts'
import type { StopCode } from '../../model/stop.ts'
import type { AuditKind } from '../../model/wire/audit.ts'
import type { AttemptId, InstallationId, InstanceId, LeaseId, Ref, RemovalId, ScopeId } from '../../model/ids.ts'
import type { Due } from './due.ts'

export interface InstallationTable {
  id: 1
  installation_id: InstallationId
  /** From which lease tokens are derived; never leaves the database. */
  secret: string
  created_at: number
  /** Counted up at each start and adoption; written into the keyed tag of what is made. */
  epoch: Generated<number>
  /** JSON of a `Place`: where it lived when a start, or a person, last found it right; null: none has looked yet. */
  place: Generated<string | null>
  /** Counted up while it runs; what stands beside an SQLite file is never newer than the file. */
  mark: Generated<number>
  adopted_at: Generated<number | null>
  /** JSON list: ids that it had before it was forked. */
  former: Generated<string>
  /** ms: what was made before belongs to a former one; 0: it was never forked. */
  held_since: Generated<number>
}
/** Keys of the keyed tag; retired ones still verify. No secret ever leaves the database. */
export interface KeysTable {
  id: string
  secret: string
  created_at: number
  retired_at: number | null
}
/** Why no removal begins, in one scope or in all (`*`), until a person says which database is the true one. */
export interface StopsTable {
  scope: string
  code: StopCode
  why: string
  /** JSON. */
  evidence: string
  /** The newest epoch that was seen on what is there; null: none. */
  epoch: number | null
  since_at: number
}
/** The clock that every statement works by (I4). */
export interface ClockTable {
  id: 1
  /** The newest time that this database ever answered on SQLite. */
  newest: number
  /** Written by tests only. */
  offset_ms: number
  frozen_ms: number | null
}
export interface ProjectsTable {
  /** See `CapColumns`. */
  cap_micros: Generated<number | null>
  cap_currency: Generated<string | null>
  spent_micros: Generated<number | null>
  spent_at: Generated<number | null>
  name: string
  created_at: number
  deleted_at: number | null
}
export interface OutboxTable {
  name: string
  after_seq: number
  failures: number
  error: string | null
  delivered_at: number | null
  busy_until: number
  sender: string | null
}
/** Sign-in links and browser sessions. */
export interface SessionsTable {
  hash: string
  kind: 'link' | 'session'
  token_id: string
  role: Role
  expires_at: number
}
export interface OidcSessionsTable {
  hash: string
  /** Its name in the setting `oidc`. */
  issuer: string
  /** JSON. The role and project are not stored: the current rules decide them. */
  claims: string
  expires_at: number
}
export interface TokensTable {
  id: string
  name: string
  role: Role
  project: string | null
  hash: string
  created_at: number
  expires_at: number | null
  revoked_at: number | null
}
export interface BackendsTable {
  project: string
  name: string
  provider: string
  config: string
  scope: ScopeId | null
  is_default: number
  created_at: number
  /** Deleted: it drains, and takes no new work (orphans R34, U7). */
  deleted_at: number | null
  /** When the machines of its active leases are next checked; null before the first check. */
  check_due_at: Generated<number | null>
}
export interface ScopesTable {
  name: ScopeId
  provider: string
  description: string
  first_seen_at: number
}
export interface InstancesTable extends Due {
  id: InstanceId
  project: string
  backend: string
  provider: string
  scope: ScopeId | null
  location: string
  name: string
  ref: Ref
  state: InstanceState
  lease_id: LeaseId | null
  /** The bound attempt. */
  attempt_id: AttemptId | null
  created_at: number
  changed_at: number
  terminated_at: number | null
  gave_up_at: number | null
  /** It waits for its account's rate while it is due at this very moment. */
  waits_until: Generated<number | null>
  /** The fleet of its project that it is of; null: it was made for one lease alone. */
  fleet: Generated<string | null>
  /** ms, when it ends by itself, as its dead-man clock was armed last; null: not known. */
  dead_at: Generated<number | null>
  /** ms, when it was last seen alive while nobody had it. */
  checked_at: Generated<number | null>
  /** Its holder gave it back, and what is left of that one is being wiped: nobody may have it. */
  wiping_since: Generated<number | null>
  /** How many leases it has had. */
  served: Generated<number>
  /** When an exact read first failed to find the machine of its active lease; null once it is seen again. */
  not_found_since: Generated<number | null>
  /** JSON: a `MachineSpec`; null: the backend's default. */
  machine: Generated<string | null>
  /** The setup script of its fleet or backend when it was reserved. */
  setup: Generated<string | null>
  /** Set if the instance is a dedicated host. */
  host_zone: Generated<string | null>
  /** Since when every read has shown the host empty. */
  idle_since: Generated<number | null>
}
export interface LeasesTable extends Due {
  id: LeaseId
  slug: string
  project: string
  owner: string
  provider: string
  backend: string
  instance_id: InstanceId
  state: LeaseState
  keep: number
  ttl_seconds: number
  idle_seconds: number
  labels: string
  created_at: number
  updated_at: number
  last_touched_at: number
  expires_at: number
  /** The client's `createAttemptID`, or null. */
  request_key: string | null
  /** 1: the client chose the id by PUT, so that its create can be replayed (leases R11). */
  fixed_id: number
  request_hash: string
  cancelled_at: number | null
  released_at: number | null
  ended_at: number | null
  /** What a release decided: 1 the box goes, 0 it is retained; null before a release. */
  release_deletes: number | null
  retained_at: number | null
  retain_until: number | null
  failure_code: string | null
  failure_error: string | null
  may_exist: number
  access_warning: string | null
  /** The end of which its holder was warned that it comes near (case G9); null: of none. */
  idle_warned_for: Generated<number | null>
  /** The fleet that it was asked of. */
  fleet: Generated<string | null>
  /** Its box went back to its fleet, wiped and proved so. */
  returned_at: Generated<number | null>
  /** The holder's SSH public key. */
  ssh_key: Generated<string | null>
  /** What it waits for while it is provisioning. */
  progress: Generated<string | null>
}
/** What a `createAttemptID` stands for; `canceled` is the tombstone that wins over a late arrival (leases R10). */
export interface CreateRequestsTable {
  project: string
  request_key: string
  lease_id: string
  state: 'created' | 'canceled'
  request_hash: string | null
  created_at: number
}
/** Every ref ever issued; no row is ever deleted (I2, orphans R14). */
export interface LedgerTable {
  ref: Ref
  project: string
  owner_kind: 'instance'
  owner_id: string
  owner_name: string
  /** JSON: ids of what the owner belongs to (lease, fleet). */
  parents: string
  issued_at: number
  owner_closed_at: number | null
}
export interface HoldsTable {
  id: string
  target_type: 'resource' | 'instance' | 'lease' | 'project' | 'scope'
  target_id: string
  project: string | null
  reason: string
  created_by: string
  created_at: number
  until_at: number | null
  removed_at: number | null
  removed_by: string | null
}
export interface FreezesTable {
  scope: string
  reason: string
  created_by: string
  created_at: number
}
/** The feed. `seq` is given by the publisher after the commit, so that a reader never misses a late one. */
export interface EventsTable {
  id: string
  seq: number | null
  at: number
  code: string
  level: 'info' | 'warning' | 'error'
  project: string | null
  actor: string
  message: string
  payload: string
}
export interface EventTargetsTable {
  event_id: string
  type: string
  id: string
  name: string
}
/**
 * Intents and outcomes of destructive calls, proofs of absence, and what operators did; append-only, kept for ever (I7). An outcome names its intent.
 */
export interface AuditTable {
  id: string
  at: number
  kind: AuditKind
  intent_id: string | null
  removal_id: RemovalId | null
  project: string | null
  scope: ScopeId | null
  ref: Ref | null
  actor: string
  body: string
  /** Given by the sealer. */
  seq: number | null
  hash: string | null
}
/** How far the audit is chained. One row, `audit`; whoever moves it on must know its fence. */
export interface ChainTable {
  id: 'audit'
  seq: number
  hash: string
  sealed_at: number | null
  lock_fence: Generated<number>
  /** The replica that seals; another one takes over when `lock_until` has passed. */
  lock_owner: string | null
  lock_until: number | null
}

export interface Schema extends PruneTables {
  installation: InstallationTable
  keys: KeysTable
  stops: StopsTable
  clock: ClockTable
  replicas: ReplicasTable
  projects: ProjectsTable
  tokens: TokensTable
  sessions: SessionsTable
  oidc_sessions: OidcSessionsTable
  outbox: OutboxTable
  backends: BackendsTable
  scopes: ScopesTable
  fleets: FleetsTable
  instances: InstancesTable
  leases: LeasesTable
  create_requests: CreateRequestsTable
  compacted: CompactedTable
  /** Those that gave a fleet's box back: many to a ref. */
  compacted_leases: CompactedTable
  ledger: LedgerTable
  attempts: AttemptsTable
  cleanups: CleanupsTable
  cells: CellsTable
  circuits: CircuitsTable
  budgets: BudgetsTable
  sweeps: SweepsTable
  plans: PlansTable
  findings: FindingsTable
  removals: RemovalsTable
  removal_tally: RemovalTallyTable
  holds: HoldsTable
  freezes: FreezesTable
  events: EventsTable
  event_targets: EventTargetsTable
  audit: AuditTable
  chain: ChainTable
}
