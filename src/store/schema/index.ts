/**
 * The tables, as Kysely types. Coordinators and direct mode use the same schema. Both databases store times as integer ms since the epoch,
 * booleans as 0 or 1, and JSON as text. `null` means "does not apply (yet)".
 */
import type { Generated } from 'kysely'
import type { ReplaceCause } from '../../model/fleet/replace.ts'
import type { InstanceState, LeaseState, Role } from '../../model/wire/index.ts'
import type { AttemptsTable, OrphanChargesTable, RemovalsTable } from './attempts.ts'
import type {
  BudgetsTable,
  CellsTable,
  CircuitsTable,
  CleanupsTable,
  FindingsTable,
  PlansTable,
  ApprovalWaitsTable,
  RemovalTallyTable,
  SweepsTable,
} from './sweeps.ts'
import type { CompactedTable, FleetsTable } from './fleets.ts'
import type { PruneTables } from './prune.ts'
import type { ReplicasTable } from './replicas.ts'
import type { StopCode } from '../../model/installation/stop.ts'
import type { AuditKind } from '../../model/wire/audit.ts'
import type { AttemptId, InstallationId, InstanceId, LeaseId, Ref, RemovalId, ScopeId } from '../../model/ids.ts'
import type { Due } from './due.ts'

export interface InstallationTable {
  id: 1
  installation_id: InstallationId
  /** Lease tokens are derived from it. It never leaves the database. */
  secret: string
  created_at: number
  /** Incremented at each start and adoption, and written into the signed tag of new resources. */
  epoch: Generated<number>
  /** JSON: the database's last accepted location; null before the first start. */
  place: Generated<string | null>
  /** Incremented while running. The marker file next to a SQLite database is never ahead of it. */
  mark: Generated<number>
  adopted_at: Generated<number | null>
  /** JSON list: the installation ids from before each fork. */
  former: Generated<string>
  /** Records created before this time belong to a former installation; 0: never forked. */
  held_since: Generated<number>
}
/** Tag signing keys; retired ones still verify. The secrets never leave the database. */
export interface KeysTable {
  id: string
  secret: string
  created_at: number
  retired_at: number | null
}
/** Stops removals in one scope or in all (`*`), until an operator says which copy of the database is authoritative. */
export interface StopsTable {
  scope: string
  code: StopCode
  why: string
  /** JSON. */
  evidence: string
  /** The newest epoch seen on a listed resource; null: none. */
  epoch: number | null
  since_at: number
}
/** The clock that every statement takes its time from (I4). */
export interface ClockTable {
  id: 1
  /** On SQLite, the latest time that any transaction has used. */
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
  committed_micros: Generated<number | null>
  /** Null: only the general maximum applies. */
  max_ttl_seconds: Generated<number | null>
  allow_retain: Generated<number>
  /** The month and cap of the latest alert, and the percentage that it reported. */
  cap_alert_for: Generated<string | null>
  cap_alert_percent: Generated<number | null>
  /** The month and cap of the latest alert about a refused lease. */
  cap_refused_for: Generated<string | null>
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
  /** How many events the receiver refused permanently, and the time and reason of the latest. */
  set_aside: Generated<number>
  set_aside_at: Generated<number | null>
  set_aside_error: Generated<string | null>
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
export interface OwnerNamesTable {
  owner: string
  /** As of the person's last sign-in. */
  name: string
  /** The name, followed by the owner if someone else has that name too. */
  shown: string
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
  /** A deleted backend drains, and accepts no new work. */
  deleted_at: number | null
  /** When the machines of its active leases are next checked; null before the first check. */
  check_due_at: Generated<number | null>
  /** `Health` as JSON; null if nothing is failing. */
  health: Generated<string | null>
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
  /** The row waits for its account's rate limit as long as `due_at` equals this time. */
  waits_until: Generated<number | null>
  /** The name of its fleet; null: it has none. */
  fleet: Generated<string | null>
  /** When the box's backstop fires, as last set; null: unknown. */
  dead_at: Generated<number | null>
  /** The last successful check while the box was idle. */
  checked_at: Generated<number | null>
  /** Set while a returned box is being wiped. It cannot be leased meanwhile. */
  wiping_since: Generated<number | null>
  /** How many leases it has had. */
  served: Generated<number>
  /** When an exact read first failed to find the machine of its active lease; null once it is seen again. */
  not_found_since: Generated<number | null>
  /** JSON: a `MachineSpec`; null: the backend's default. */
  machine: Generated<string | null>
  /** For a fleet's box: its `madeFrom` when it was reserved. Null if an earlier version reserved it. */
  made_from: Generated<string | null>
  /** Set when an operator asks for its replacement, or when its fleet deletes it as outdated. */
  replace_cause: Generated<ReplaceCause | null>
  /** The setup script of its fleet or backend when it was reserved. */
  setup: Generated<string | null>
  /** JSON. Their variables are secrets, so no view shows it. */
  services: Generated<string | null>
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
  /** A copy of `owner_names.shown`, so that reading a lease needs no join. */
  owner_name: string | null
  reuse: string | null
  /** Null once the name has moved to another lease. */
  reuse_key: string | null
  /** Of a lease with a reuse name: JSON, the `settingDigests` of its backend at its creation. */
  made_from: string | null
  /** In a capped project, the hourly price of the first placement. It counts until the machine has its own. */
  quote_micros: number | null
  quote_currency: string | null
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
  /** 1: the client chose the id with PUT, so the create can be replayed. */
  fixed_id: number
  request_hash: string
  cancelled_at: number | null
  released_at: number | null
  ended_at: number | null
  /** 1: the release deletes the box; 0: it retains the box; null before a release. */
  release_deletes: number | null
  retained_at: number | null
  retain_until: number | null
  failure_code: string | null
  failure_error: string | null
  may_exist: number
  access_warning: string | null
  /** The expiry time that the holder was last warned of; null: no warning yet. */
  idle_warned_for: Generated<number | null>
  /** The TTL deadline that the holder was last warned of; null: no warning yet. */
  ttl_warned_for: Generated<number | null>
  /** The fleet that the lease was requested from. */
  fleet: Generated<string | null>
  /** When the box returned to its fleet after a verified wipe. */
  returned_at: Generated<number | null>
  /** The slug that its creator asked for, if that was taken. */
  asked_slug: Generated<string | null>
  /** When a newer lease took its slug, because it had expired without ending; 0 if none did. */
  slug_ceded_at: Generated<number>
  /** JSON of the `Job` that created it; null if no CI job did. */
  job: Generated<string | null>
  /** The holder's SSH public key. */
  ssh_key: Generated<string | null>
  /** What it waits for while it is provisioning. */
  progress: Generated<string | null>
}
/** Maps a `createAttemptID` to its lease. `canceled` is the tombstone that rejects a late create. */
export interface CreateRequestsTable {
  project: string
  request_key: string
  lease_id: string
  state: 'created' | 'canceled'
  request_hash: string | null
  created_at: number
}
/** Every ref ever issued. No row is ever deleted (I2). */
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
  /** The creator's `ownerOf`. Null in the holds of older versions and of the system. */
  owner: string | null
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
/** The event feed. `seq` is assigned after the commit, so that a reader never misses a late one. */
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
/** Intents and outcomes of destructive calls, verifications and operator actions. Append-only, and kept forever (I7). */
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
/** The head of the audit chain, in one row. Advancing it requires its fence. */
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
  owner_names: OwnerNamesTable
  outbox: OutboxTable
  backends: BackendsTable
  scopes: ScopesTable
  fleets: FleetsTable
  instances: InstancesTable
  leases: LeasesTable
  create_requests: CreateRequestsTable
  compacted: CompactedTable
  /** Compacted leases that returned a fleet box. A ref can have many. */
  compacted_leases: CompactedTable
  ledger: LedgerTable
  attempts: AttemptsTable
  orphan_charges: OrphanChargesTable
  cleanups: CleanupsTable
  cells: CellsTable
  circuits: CircuitsTable
  budgets: BudgetsTable
  sweeps: SweepsTable
  plans: PlansTable
  approval_waits: ApprovalWaitsTable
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
