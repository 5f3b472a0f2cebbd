/** How a provider describes a resource, and what every call has in common. */
import type { Dependent } from '../../model/keeping/member.ts'
import type { BootFailure } from '../../model/provision/boot.ts'
import type { OperationClass, RateReport } from '../../model/budget.ts'
import type { GuardState } from '../../model/direct/guard-files.ts'
import type { ScopeId } from '../../model/ids.ts'

export type { BootFailure, Dependent }

/** A backend's configuration, as `parseConfig` returned it. */
export type Config = Record<string, unknown>

export interface CallContext {
  /** Aborts at the call's deadline, or when the worker loses its lock. Pass it to every request. */
  signal: AbortSignal
  /** Set on periodic reads and listings, which should not spend requests on `dependents`. */
  skipsDependents?: boolean
  /** Set on the reads that wait for a new box: the time since its create was called. */
  bootAgeMs?: number
  /** The caller excludes a removal, so the read may create what it needs to reach the labels in a box's remains. */
  readsRemains?: boolean
  /** The native id of a contradiction that an earlier read showed. Report it while it exists, even if nothing links it to the box any more. */
  reported?: string
  /** The lease's holder wants the labels of its direct box. No removal relies on this read, so the box itself may answer it. */
  isForHolder?: boolean
  /**
   * For providers that set `countsRequests`: await this before each request to the service. It counts the request against the rate
   * budget of that location and delays it when the budget is used up.
   */
  charge?: (operation: OperationClass, location: string) => Promise<void>
  /** For providers that set `accountBurst`: reports how many requests the service has left, according to its latest response. */
  remaining?: (requests: number) => Promise<void>
}

/** Any outcome can report the rate limit. `throttled` means that the request did nothing: the engine retries it and counts no failure. */
export interface Rated {
  rate?: RateReport
}

/** Two resources are the same if scope, location, kind and `immutableId` are equal. */
export interface ResourceIdentity {
  /** The account. */
  scope: ScopeId
  location: string
  kind: string
  /** The id or name that users type. It may be reused, so it never identifies a resource by itself. */
  nativeId: string
  /** Set at creation and never reused by the service. */
  immutableId: string
  /**
   * Other immutable attributes, kept as evidence. No secrets. Empty in an identity that a sweep planned, so `read` must work without them. The engine reads only `backstop` (see `Provider`) and `destroyedAt`: the ISO time from which the service
   * may delete a direct box, whatever its labels say. It also shows the fact `warning` to the user who created the box.
   */
  facts: Record<string, string>
}

/** The values of the ownership tags, each null if missing or unreadable. */
export interface OwnershipTags {
  ref: string | null
  installation: string | null
  /** The attempt token. */
  attempt: string | null
  /** The signed tag, verbatim. The engine verifies it. */
  mac: string | null
}

/** Where a machine accepts SSH connections. */
export interface SshAddress {
  host: string
  port: number
  user: string
  /** The working directory of commands. */
  folder: string
}

/** How the CLI runs commands through the provider's API; see `cloud/exec.ts`. It is stored, and shown only to the lease's holder. */
export interface ExecAddress {
  /** Names the box, including its immutable id. No secrets. */
  target: Record<string, string>
  /** A short-lived credential for this box alone. */
  token?: string
  /** An ISO time. From shortly before it, `refreshAccess` is called before the address is used. */
  expiresAt?: string
  /** The working directory of commands. */
  folder: string
}

export type Address = SshAddress | ExecAddress

/** A resource as a read shows it. Omit an optional field only if the service cannot report it. */
export interface FoundResource {
  resource: ResourceIdentity
  tags: OwnershipTags
  /**
   * The attempt token, read from an attribute that tag edits and clones cannot reproduce, such as a client token. Null if the kind has
   * none: the resource is then deleted only if its id was recorded when it was created.
   */
  fixedAttemptToken: string | null
  /** The service's own name for the state. */
  providerState: string
  /** A stopped machine `exists`. */
  existence: 'exists' | 'going' | 'gone'
  /** Of a machine: whether it can be used yet. Default: `ready` as soon as it exists. */
  readiness?: 'starting' | 'ready' | 'failed'
  /** Why the boot failed or, while `starting`, what blocks it. The waiting user sees it at once. */
  readinessReason?: string
  /** The lease's failure code if the last attempt fails this way. Default: `boot_failed`. */
  readinessCode?: string
  /** What follows the failure or, while `starting`, the boot deadline. */
  readinessRetry?: NonNullable<BootFailure['retry']>
  /** Of a machine that is stopping, stopped or `going`: the reason, only if the service itself ended it, as with spot. */
  endReason?: string
  /** Of a machine that still exists, but can neither run again nor give up its files: why. A coordinator then fails its lease. */
  ended?: string
  /** Of a machine of an `ssh` or `exec` provider, which is not ready without one. */
  address?: Address
  /** Of a dedicated host: why it is not free, such as an instance on it. */
  inUse?: string | null
  /** Every label or tag. Null means unreadable, which is different from none. */
  labels?: Record<string, string> | null
  /** Metadata beside the labels that a person can edit. */
  annotations?: Record<string, string>
  /** What is deleted with it and is no member, such as a volume or claim. If that cannot be read, the whole read fails. */
  dependents?: Dependent[]
  /** A warning that the credentials lack an optional permission for `dependents`. */
  unchecked?: string
  /** Of a direct box, whose reads must also include `labels`, even after it has stopped. */
  guard?: GuardState
  /** Why a sweep must not delete it, such as an attachment outside its group. */
  reportOnly?: string | null
  name?: string
  /** Native ids of what it is attached to, such as a disk's machine. */
  attachedTo?: string[]
  /** Native ids of what the service deletes together with it. */
  takesAlong?: string[]
  /** Native ids of what is attached to it and survives its deletion. Members of its own group may be left out. */
  leavesBehind?: string[]
  /** Of a machine: the native ids of disks that the service made with it unasked. A removal names those that it leaves. */
  madeWith?: string[]
  /** Of a disk or address, if the service stores its delete-with-the-machine flag on it: whether that flag is off. */
  outlivesMachine?: boolean
  /** The service's own protection against deletion, such as `deletion protection`, if it is on. */
  protection?: string | null
  /** Of a machine. Omit it while the machine is being created, or its state is unknown. */
  power?: 'running' | 'stopped'
  /** Of a machine: when its newest backstop fires, in ms, if it has one. */
  backstopAt?: number | undefined
  /** Of a machine that is no direct box: why its backstop cannot fire although it runs, such as a removed tag. */
  backstopLost?: string
  /** From `readUnlisted`: Leasehold created it for all boxes, and never deletes it. */
  isShared?: true
  /** In ms; null if the service does not report it. */
  createdAt?: number | null
  /** Of a machine: when it was first launched, in ms. A restart does not change it. */
  launchedAt?: number | null
  /**
   * Of a member without a `fixedAttemptToken` that a person can attach: when it was attached, in ms; null if it is not, or that is unknown.
   * Unless its id was recorded, it is a member only if it was created and attached at the machine's launch.
   */
  attachedAt?: number | null
  /** An etag or row version, passed back in `Precondition`. */
  version?: string
}

/** Something that carries a ref tag but cannot have been created by an attempt. It is reported and never deleted. */
export interface Contradiction {
  nativeId: string
  location: string
  why: string
  /** The ref that it carries. Refs that this installation never issued are not reported. */
  ref?: string
}
