/**
 * The types of API responses and `--json` output. Times are ISO 8601 UTC with milliseconds. Absent, null and empty differ: a field that
 * does not apply yet is null, and only an optional field is ever omitted.
 */
import type { Stopped } from '../lease/stopped.ts'
import type { MachineSpec } from '../provision/machine.ts'
import type { RemovalState } from '../removal/state.ts'
import type { Money, Price } from './cost.ts'
import type { Role } from './dashboard.ts'

export type * from './cost.ts'
export type * from './dashboard.ts'
export type * from './fleets.ts'
export type * from './installation.ts'
export type * from './notifications.ts'
export type * from './status.ts'
export type * from './sweeps.ts'

/** `provisioning` counts as live. The last three states are terminal (I9). */
export type LeaseState = 'provisioning' | 'active' | 'released' | 'expired' | 'failed'
/** The page size of the API's lists. */
export const defaultLimit = 100

export const leaseStates: readonly LeaseState[] = ['provisioning', 'active', 'released', 'expired', 'failed']
export type InstanceState = 'pending' | 'provisioning' | 'idle' | 'busy' | 'terminating' | 'terminated'

export interface CleanupView {
  /**
   * none: no removal was ordered; failed: the last try failed and `retryAt` is set; held: blocked by a hold or a freeze; gave-up: retries
   * are exhausted; closed: closed by an operator; wiping: the box is being wiped for its fleet; returned: the wipe is verified and the box
   * is back in its fleet.
   */
  state: 'none' | RemovalState | 'failed' | 'held' | 'wiping' | 'returned'
  removalID: string | null
  reason: string | null
  attempts: number
  error: string | null
  failedAt: string | null
  retryAt: string | null
  startedAt: string | null
  claimExpiresAt: string | null
  goneAt: string | null
  /** True from the third consecutive failure. */
  stuck: boolean
  heldBy: string | null
  /** Who closed it without verification: an operator, or `system` if another removal took over. Null if it was not closed. */
  closedBy: string | null
  /**
   * For a closed removal, the resources whose deletion is not verified; empty if they are unknown. Null if nothing remains or it is not
   * closed.
   */
  mayBeLeft: string[] | null
  /** For an ended removal, the resources that a sweep has since found under its ref and that still exist. */
  foundAgain: string[]
  /**
   * The installation that owns it after a fork of this database, so that this one must not delete it. Null if this installation owns it.
   */
  leftTo: string | null
  /** The last try failed, and retries will too until a person lifts a protection, resolves a conflict or grants a permission. */
  needsPerson?: true
  /** The resources of any create attempt of the lease whose deletion was requested and is not verified. */
  remaining?: string[]
}

export interface LeaseView {
  id: string
  slug: string
  state: LeaseState
  project: string
  owner: string
  ownerName?: string
  /** The name under which it was created for reuse. */
  reuse?: string
  provider: string
  backend: string
  scope: string | null
  location: string | null
  instanceID: string
  ref: string
  /** The provider's own id of the resource; null until an attempt is bound. */
  cloudID: string | null
  cloudImmutableID: string | null
  createdAt: string
  updatedAt: string
  lastTouchedAt: string
  expiresAt: string
  ttlSeconds: number
  idleTimeoutSeconds: number
  keep: boolean
  labels: Record<string, string>
  createAttemptID: string | null
  releasedAt: string | null
  endedAt: string | null
  retainedAt: string | null
  retainUntil: string | null
  releaseDeletesServer: boolean | null
  failureCode: string | null
  failureError: string | null
  provisioningResourceMayExist: boolean
  accessWarning: string | null
  /** Null: unknown. */
  price: Price | null
  /** What a provisioning lease is waiting for, such as an image pull. */
  progress?: string
  /** The fleet that it was requested from. */
  fleet: string | null
  /** Present if the lease or its fleet chose a machine. */
  machine?: MachineSpec
  cleanup: CleanupView
  /** When the backstop destroys the box and its disk. Present only if it should have been postponed, and could not be. */
  destroyedAt?: string
  /** Present only while its create or removal waits for the account's rate limit, until this time. */
  waitsUntil?: string
  /** The requested filters that cannot be evaluated for it. Present only in a filtered list, and only if there are any. */
  unknown?: string[]
  // Flat copies of the fields of `cleanup`, each present only while it has a value.
  cleanupAttempts?: number
  cleanupError?: string
  cleanupFailedAt?: string
  cleanupRetryAt?: string
  cleanupStartedAt?: string
  cleanupClaimExpiresAt?: string
}

export interface AccessAnswer {
  access: Access
  /** For a fleet's box, which was created before its lease: extra values for a command's environment. */
  holder?: { leaseID: string; leaseToken: string }
  /** For a box with a setup script: the folder in the box with its `log` and, once it has ended, its exit `status`. */
  setupFolder?: string
  /** After a refresh. `unanswered`: the provider could not be asked, so the lease's `accessWarning` says nothing new about the box. */
  refresh?: 'answered' | 'unanswered'
  /** With `ifStopped`, for a box that had stopped. */
  stopped?: Stopped
}

export interface LeaseAnswer {
  lease: LeaseView
  /** Only in the response to a create. It can read, renew and release this lease, and nothing else. */
  leaseToken?: string
  /** Warnings, such as caps that were applied; absent if there are none. */
  warnings?: string[]
  /** The warnings about caps, as data. */
  capped?: Capped[]
  /** The request's `reuse` named this existing lease. */
  reused?: boolean
}

export interface Capped {
  field: 'ttlSeconds' | 'idleTimeoutSeconds'
  requestedSeconds: number
  capSeconds: number
  warning: string
}

export interface ErrorAnswer {
  error: string
  message: string
  [detail: string]: unknown
}

export interface InstanceView {
  id: string
  ref: string
  name: string
  state: InstanceState
  project: string
  backend: string
  provider: string
  scope: string | null
  location: string | null
  leaseID: string | null
  /** Its fleet; null if it was created for a single lease. */
  fleet: string | null
  cloudID: string | null
  cloudImmutableID: string | null
  createdAt: string
  changedAt: string
  terminatedAt: string | null
  /** When its removal exhausted its retries. It stays `terminating` until its absence is verified. */
  gaveUpAt: string | null
  /** Why its latest removal has not succeeded; null if there is none or nothing failed. */
  removalError: string | null
  attempts: AttemptView[]
  /** As on a lease. */
  unknown?: string[]
}

export interface AttemptView {
  id: string
  number: number
  outcome: 'open' | 'bound' | 'absent' | 'abandoned'
  openedAt: string
  endedAt: string | null
  deadlineAt: string
  error: string | null
}

export interface EventTarget {
  type: string
  id: string
  name: string
}
export interface EventView {
  id: string
  /** Position in the feed: `GET /v1/events?after=<seq>` continues from here. */
  seq: number
  at: string
  code: string
  level: 'info' | 'warning' | 'error'
  project: string | null
  actor: string
  message: string
  targets: EventTarget[]
  payload: Record<string, unknown>
}

export const roles: readonly Role[] = ['reader', 'user', 'operator', 'approver', 'admin']

export interface TokenView {
  id: string
  name: string
  role: Role
  /** null: every project. */
  project: string | null
  createdAt: string
  expiresAt: string | null
  revokedAt: string | null
}
export interface ProjectView {
  name: string
  createdAt: string
  deletedAt: string | null
  defaultBackend: string | null
  /** Present if one is set. `spent` is this month's total in its currency. */
  monthlyCap?: Money & { spent: number }
  /** Null: only the general maximum of 24 hours applies. */
  maxTtlSeconds: number | null
  allowRetain: boolean
}
export interface BackendView {
  name: string
  project: string
  provider: string
  scope: string | null
  isDefault: boolean
  /** Secrets are never shown: their values are `"***"`. */
  config: Record<string, unknown>
  createdAt: string
  /** Set when the backend was deleted and is being drained. */
  deletedAt: string | null
}
export interface HoldView {
  id: string
  targetType: 'resource' | 'instance' | 'lease' | 'project' | 'scope'
  targetID: string
  project: string | null
  reason: string
  createdBy: string
  createdAt: string
  /** null: until removed. */
  until: string | null
  removedAt: string | null
  /** Only in the response to adding a hold on a target that has not been seen yet. */
  warning?: string
}
/** An orphan's progress towards being eligible for deletion. */
export interface QuarantineView {
  /** Since when its fingerprint has been unchanged. */
  since: string
  /** Complete inventories that showed it unchanged, and when the last of them began. */
  timesSeen: number
  lastSeenAt: string
  /** From this time, a complete inventory can end the quarantine. */
  eligibleAt: string
}
export interface FindingView {
  id: string
  code: string
  state: 'open' | 'resolved'
  project: string | null
  backend: string | null
  ref: string | null
  /** The reason code of the sweep verdict behind it. */
  reason: string | null
  quarantine: QuarantineView | null
  /** The price of an orphaned machine; null for other findings or if unknown. */
  price: Price | null
  target: EventTarget
  message: string
  evidence: Record<string, unknown>
  firstSeenAt: string
  lastSeenAt: string
  timesSeen: number
  resolvedAt: string | null
  /** Set if an operator resolved or dismissed it. */
  review: { action: 'resolve' | 'dismiss'; by: string; reason: string } | null
  /** As on a lease. */
  unknown?: string[]
}
export interface AuditRow {
  leaseID: string
  slug: string
  state: LeaseState
  project: string
  owner: string
  ownerName?: string
  provider: string
  cloudID: string | null
  expiresAt: string
  retainUntil: string | null
  /** Why this lease is in the list: `cleanup-error`, `cleanup-open`, `gave-up`, `may-exist`, `retained-overdue`, `removal-closed`, `state`. */
  debt: string[]
  cleanupAttempts: number
  cleanupError: string | null
  cleanupRetryAt: string | null
  cloudStatus: 'found' | 'missing' | 'error'
  cloudState: string | null
  message: string | null
}
/** How the CLI connects to a box directly. No command data passes through the coordinator. */
export type Access =
  | {
      kind: 'namespace'
      /** The box's folder. */
      folder: string
      /** Enter by this process's PID namespace after comparing the inode: a pid alone is no identity. */
      pid: number
      pidNamespaceInode: string
      userNamespace: boolean
      machineID: string
      bootID: string
    }
  | { kind: 'session'; folder: string; machineID: string; bootID: string }
  | {
      kind: 'docker'
      /** The Engine's address. */
      host: string
      /** For `tcp://`: paths of PEM files. */
      tls?: { ca: string; cert: string; key: string }
      /** The id of the container. */
      container: string
      /** The working directory of commands. */
      folder: string
      /** The user that commands run as; root if missing. */
      user?: string
      /** The container ids of the box's services, by name. */
      services?: Record<string, string>
    }
  | {
      kind: 'ssh'
      host: string
      port: number
      user: string
      /** The only host key to accept, in OpenSSH format. */
      hostKey: string
      /** The working directory of commands. */
      folder: string
    }
  | {
      /** Commands run through the provider's API. */
      kind: 'exec'
      provider: string
      /** Names the box, in the provider's own terms. */
      target: Record<string, string>
      /** A credential for this box alone, and when it expires. Without one, the CLI uses its own credentials. */
      token?: string
      expiresAt?: string
      folder: string
    }
  /** Commands cannot run in this box. */
  | { kind: 'none'; why: string }
export interface DoctorCheck {
  name: string
  level: 'ok' | 'warning' | 'error'
  message: string
  /** What to do about it; null when ok. */
  remedy: string | null
}

export interface BackendResources {
  resources: { kind: string; location: string; id: string }[]
  /** Why the listing may have missed some; null if it is complete. */
  incomplete: string | null
}
