/** API types for the coordinator's status. */
import type { CapView, RunningTotal } from './cost.ts'
import type { NotificationTroubleView } from './notifications.ts'
import type { StopView } from './installation.ts'
import type { RemovalState } from '../removal/state.ts'

export interface CircuitView {
  provider: string
  scope: string
  /** Listings that failed in a row. */
  failures: number
  failedAt: string
  /** null: it is closed. */
  openUntil: string | null
  error: string
}
/** An account's current rate limit. Unlimited buckets are not shown. */
export interface BudgetView {
  provider: string
  scope: string
  /** `all`: the account as a whole, by a setting. */
  operation: 'all' | 'create' | 'read' | 'delete'
  /** null: nothing but `blockedUntil` limits it. */
  callsPerSecond: number | null
  /** Available calls; negative if calls were borrowed. */
  left: number
  /** No call is allowed before this time. */
  blockedUntil: string | null
  throttledAt: string | null
  /** Throttled responses since its rate was last unlimited. */
  throttles: number
}
/** A provider's sweep settings. */
export interface SweepModeView {
  provider: string
  mode: 'report' | 'delete' | 'off'
  /** `default`, or the variable or file that sets the mode. */
  origin: string
  intervalSeconds: number
  graceSeconds: number
  /** False if the provider cannot be swept at all. */
  canList: boolean
  /** How many backends it has; draining ones are not counted. */
  backends: number
}
/** A removal that is failing or has exhausted its retries. */
export interface TroubleView {
  removalID: string
  name: string
  project: string
  backend: string
  leaseID: string | null
  state: RemovalState
  /** Consecutive failures. */
  failures: number
  error: string | null
  /** Null if it is not retried automatically. */
  retryAt: string | null
}
/** A process that works on this database. */
export interface ReplicaView {
  id: string
  host: string
  pid: number
  version: string
  startedAt: string
  /** Its last heartbeat. */
  aliveAt: string
  /** Its wall clock minus the database's clock, at its last heartbeat. */
  clockSkewMs: number
  self: boolean
  locks: number
  /** Its row locks, by pipeline. */
  locksOf: { pipeline: 'provision' | 'expire' | 'remove' | 'sweep' | 'fleet'; count: number; oldestRenewedAt: string }[]
}
export interface ReviewItemView {
  findingID: string
  code: string
  target: string
  message: string
  /** A group counts as one; a plan counts each of its entries. */
  resources: number
  since: string
  ageSeconds: number
  /** The command that resolves it. */
  command: string
}
/** What waits for an operator. */
export interface ReviewQueueView {
  findings: number
  resources: number
  /** 0 if nothing waits. */
  oldestAgeSeconds: number
  /** Oldest first, at most 20. */
  items: ReviewItemView[]
}
export interface StatusView {
  version: string
  installation: string
  database: 'sqlite' | 'postgresql'
  now: string
  /** Wall clock minus the clock that the coordinator works by. */
  clockSkewMs: number
  expiryPaused: string | null
  freezes: FreezeView[]
  /** The scopes in which removals are stopped because this database may be a copy. */
  stops: StopView[]
  /** Accounts whose listings fail. From the third consecutive failure, their sweeps pause for a while. */
  circuits: CircuitView[]
  /** Accounts whose rate a setting or their provider limits. */
  budgets: BudgetView[]
  /** How many creates, removals and sweeps wait for them. */
  waiting: { creates: number; removals: number; sweeps: number }
  sweeps: SweepModeView[]
  /** Removals that are failing or have exhausted their retries, newest failure first, at most 20. */
  troubles: TroubleView[]
  /** Counts of open findings. */
  findingsByCode: Record<string, number>
  /** Which of these codes need manual review. */
  forPerson: string[]
  review: ReviewQueueView
  running: RunningTotal
  caps: CapView[]
  /** Targets that are stuck or recently refused an event. Empty for a project's token. */
  notificationTroubles: NotificationTroubleView[]
  /** Swarm applications whose rollout or last reconciliation failed. Empty for a project's token. */
  applicationTroubles: { application: string; message: string }[]
  replicas: ReplicaView[]
  counts: { leases: Record<string, number>; instances: Record<string, number>; removals: Record<string, number>; findings: number }
}

export interface FreezeView {
  /** `*` stops every scope. */
  scope: string
  reason: string
  createdBy: string
  createdAt: string
  /** Only on a new freeze: a backstop that will destroy a machine anyway. */
  warning?: string
}

/** What metrics show of cleanup. An age is 0 if there is nothing. */
export interface CleanupHealth {
  oldestOrphanSeconds: number
  /** Among the removals that are neither finished nor blocked. */
  oldestRemovalSeconds: number
  /** Of each backend's latest sweep. */
  coverage: { labels: Record<'project' | 'backend' | 'location' | 'kind', string>; isComplete: boolean; listedAt: number }[]
}
