/**
 * The interface between the engine and a provider. A provider creates, reads, lists and deletes resources; the engine makes every decision.
 *
 * To write one, implement `Provider` in a folder of its own, add it to `registry.ts`, and run the conformance suite against it.
 * `cloud/` has the code that clouds share. The engine calls a provider in this order:
 *
 * 1. `parseConfig` and `scope` when a backend is added.
 * 2. `create` for each attempt, then `read` until the box is ready. After a crash or an `uncertain` result it calls `find`.
 * 3. `inspect` and `read`, then `remove` for each member, then `read` until that member is absent.
 * 4. `list` in each sweep.
 *
 * Return outcomes as values: an exception counts as `uncertain` or `unknown`. Turn off the client library's retries: retry only reads.
 */
import type { Ref } from '../model/ids.ts'
import type { Drift } from '../model/lease/drift.ts'
import type { MachineChoices, MachineSpec, Placement } from '../model/provision/machine.ts'
import type { MissingMemberPolicy } from '../model/removal/missing-member.ts'
import type { Topology } from '../model/removal/topology.ts'
import type { Access, DoctorCheck } from '../model/wire/index.ts'
import type * as Change from './contract/change.ts'
import type {
  CreateContext,
  CreateOutcome,
  CreateRequest,
  DedicatedHosts,
  OperationOutcome,
  PrepareContext,
  PrepareOutcome,
} from './contract/create.ts'
import type { FindOutcome, InspectOutcome, InspectRequest, ListingItem, ReadOutcome, ScopeOutcome } from './contract/read.ts'
import type { CallContext, Config, ResourceIdentity, FoundResource } from './contract/resource.ts'
import type { TotalQuota } from '../model/provision/refusals.ts'

export type * from './contract/change.ts'
export type * from './contract/create.ts'
export type * from './contract/read.ts'
export type * from './contract/resource.ts'

/** How slow the service can be, in seconds. */
export interface Timing {
  /** How long a new resource can be missing from reads and listings. */
  readonly visibilitySeconds: number
  /** How long one `create` call can take. */
  readonly createDeadlineSeconds: number
  /** The deadline of every other call. */
  readonly callDeadlineSeconds: number
  /** How long a created box may take to become ready before it is deleted and replaced. Default: 600. */
  readonly bootDeadlineSeconds?: number
  /** How long after its lease's TTL a box ends itself. Default: 300, so that the coordinator's removal comes first. */
  readonly backstopSeconds?: number
  /** How far the service's clock may differ from the coordinator's. Default: 600. */
  readonly marginSeconds?: number
}

export interface AccessPolicy {
  name: 'report' | 'full'
  description: string
  document: Record<string, unknown>
}

export interface ListPrice {
  perHour: number
  /** An ISO 4217 code. */
  currency: string
}

export interface DoctorContext extends CallContext {
  scope?: string
  isDirect?: boolean
  /** The setting `sweeps.policyLabels`. */
  policyLabels?: readonly string[] | undefined
}

/** Its own timing is the default of its backends. */
export interface Provider extends Timing {
  readonly name: string
  /** The timing that a backend's settings give. Default: the values of those names in the result of `parseConfig`. */
  timingOf?(config: Config): Partial<Timing>
  /** The kind of the resource that is the box, such as `instance`. The other resources of an attempt are its companions. */
  readonly ownerKind: string
  /** Every kind that `list` covers, the owner's first. */
  readonly kinds: readonly string[]
  readonly locations: readonly string[]
  /** What the backstop does to a box that outlives its lease. A machine whose identity has the fact `backstop: 'stops'` is only stopped. */
  readonly backstop: 'none' | 'stops' | 'destroys'
  /** Boxes are entered over SSH: `create` receives keys, and reads report an `address`. */
  readonly ssh?: true
  /** Boxes are entered through the service's API: reads report an `address`, and the registry names a `door`. */
  readonly exec?: true
  /** Calling `create` again with the same token is safe, even while the first call is still running, and completes a partial create. */
  readonly createIsRepeatable?: true
  /** A create cannot complete once the process that called it has died. Otherwise an attempt stays open until its deadline. */
  readonly createEndsWithCaller?: true
  /** `create` writes `mac` (up to 63 characters of a-z, 0-9 and -) on every resource. */
  readonly writesMac?: true
  /** `create` writes every label on every resource, and listings show them. */
  readonly writesLabels?: true
  /** Labels cannot be changed after the create, so none of them shows that a person wants to keep the box. */
  readonly hasFixedLabels?: true
  /** Its scope is no account, but an Engine that a reset replaces. Its `read` verifies the scope, and its errors give the next step. */
  readonly isEngine?: true
  /** How long one `remove` call can take. Default: `callDeadlineSeconds`. */
  readonly removeDeadlineSeconds?: number
  /** The backstop is the guest script of `cloud/`, which obeys an explicit keep label on its machine. */
  readonly backstopReadsLabels?: true
  /** The backstop also ends a machine that is stopped. */
  readonly backstopEndsStopped?: true
  /** An account's limit can bring `backstopAt` forward, so a new box's is compared with its lease. */
  readonly hasMaximumLifespan?: boolean
  /** Listings do not show a machine's `power`, so sweeps read each orphaned machine. */
  readonly powerNeedsRead?: true
  /** All types of a region share one spot quota, so `spotFallback` skips the others after a quota refusal. */
  readonly hasOneSpotQuota?: true
  readonly totalQuota?: TotalQuota
  /** The provider calls `context.charge` before each request. Otherwise each method call counts as one request. */
  readonly countsRequests?: true
  /**
   * The service has one slowly refilled token bucket for the whole account. All locations then share a budget that saves up this many
   * requests, and waiting steps resume in groups so that their reads can be batched. Report the bucket's level with `context.remaining`.
   */
  readonly accountBurst?: number
  /** `create` runs `request.setup` in the box at boot. Otherwise backends and fleets refuse a setup script. */
  readonly runsSetup?: true
  /** Runs a short command in a box, and returns its stdout. With it, a pool's box is ready only once its setup script has succeeded. */
  outputOf?(resource: ResourceIdentity, words: string[], config: Config, context: CallContext): Promise<string>
  /** The default of the backend setting with this name. Default: `continue`. */
  readonly onMissingMember?: MissingMemberPolicy

  /** Validates a configuration and returns it normalised. Throws `ConfigError`. Accept references to credentials, never their values. */
  parseConfig(config: unknown): Config
  /** Fills in defaults that come from the environment, such as a region. Called before a configuration is stored. Throws `ConfigError`. */
  completeConfig?(config: Config, context: CompleteContext): Promise<Config>
  /** The stored settings that an existing backend keeps if its declaration omits them, such as a default that has since changed. */
  keptSettings?(stored: Config): Config
  /** The setting in which `completeConfig` pins the credentials' account. A move to another account clears it. */
  readonly accountSetting?: string
  /** The locations of one backend, the preferred one first. Default: `locations`. */
  locationsOf?(config: Config): readonly string[]
  /**
   * Asks the service which account the credentials belong to. If it has no account id, create a marker, but only for a new backend.
   * With `isFresh`, bypass any cache: the caller wants to know whether the account can still be read.
   */
  scope(config: Config, context: CallContext & { isNewBackend?: true; isFresh?: true }): Promise<ScopeOutcome>
  /** Checks the configuration and permissions without side effects. `scope` is that of an existing backend. */
  doctor(config: Config, context: DoctorContext): Promise<DoctorCheck[]>
  /** The least permissions that this backend needs, in the service's own format: `report` for listing only, and `full`. No request is made. */
  policy?(config: Config): AccessPolicy[]

  /** What a lease may choose on this backend. Default: only the region. */
  machineChoices?(config: Config): MachineChoices
  /** Where to try to create this machine, in order; each attempt uses one. Default: `machine.region`, or else the first location. */
  placements?(machine: MachineSpec, config: Config, freeHosts: readonly ResourceIdentity[]): Placement[]
  /** The hourly list price of a machine; null unless the service names exactly one. Throws if the lookup fails. The engine caches it. */
  price?(placement: Placement, config: Config, context: CallContext): Promise<ListPrice | null>
  readonly hosts?: DedicatedHosts
  /** Why the service would refuse these user labels; null if it accepts them. Checked before a lease is reserved. */
  labelProblem?(labels: Readonly<Record<string, string>>, config?: Config): string | null
  /** Slow work before `create` that leaves nothing to delete, such as pulling an image. It is aborted when the box is no longer wanted. */
  prepare?(machine: MachineSpec, config: Config, context: PrepareContext): Promise<PrepareOutcome>
  create(request: CreateRequest, context: CreateContext): Promise<CreateOutcome>
  /** Finds the owners with this ref, from any attempt and in any location, even if only their token still matches. Companions may be included. */
  find(ref: Ref, config: Config, context: CallContext, attempt?: Omit<InspectRequest, 'ref'>): Promise<FindOutcome>
  /** Reads one resource by its identity, bypassing any cache. */
  read(resource: ResourceIdentity, config: Config, context: CallContext): Promise<ReadOutcome>
  /** Reads a machine's `protection`, if that takes a request of its own. Null if it is off. Throws if the read fails. */
  readProtection?(resource: ResourceIdentity, config: Config, context: CallContext): Promise<string | null>
  /** Reads a foreign disk that the machine's `takesAlong` names. Null if that is no disk. Throws if the read fails. `scratchLabel` needs it. */
  readDisk?(machine: ResourceIdentity, nativeId: string, config: Config, context: CallContext): Promise<FoundResource | null>
  /** Polls an `operation` that `create` or `remove` returned for this resource. */
  poll?(resource: ResourceIdentity, operation: string, config: Config, context: CallContext): Promise<OperationOutcome>

  /** The kinds of a group and their deletion order. Several kinds need `inspect`. Default: each recorded resource is deleted by itself. */
  topology?(config: Config): Topology
  /** Reads a whole group: the known members and everything else of the same attempt. */
  inspect?(group: InspectRequest, config: Config, context: CallContext): Promise<InspectOutcome>
  /**
   * Deletes exactly this resource. If its name can be reused, compare the immutable id first. If reads report a `version`, enforce the
   * precondition in the same request. A missing account or location is `unknown`, not `gone`.
   */
  remove(
    resource: ResourceIdentity,
    config: Config,
    context: CallContext,
    precondition?: Change.Precondition,
  ): Promise<Change.RemoveOutcome>
  /** A command or console address for deleting the resource by hand. No secrets. */
  manualRemoval?(resource: ResourceIdentity, config: Config): string
  /** A command that starts a cloud machine again, if its guard only stops it. No secrets. */
  manualStart?(machine: ResourceIdentity, config: Config): string

  /** Yields pages, and one coverage for each location and kind, including failed ones. Throws only if the whole account is unusable. */
  list?(locations: readonly string[], config: Config, context: CallContext): AsyncIterable<ListingItem>
  /** Cheaply rechecks whether a denied kind can be listed now. Throws if that is unknown. Default: the location is listed. */
  mayList?(location: string, kind: string, config: Config, context: CallContext): Promise<boolean>

  /** How the CLI enters the box. An `ssh` or `exec` provider omits this. */
  access?(resource: ResourceIdentity, config: Config): Access
  /** Repairs, renews or diagnoses the `current` access after a heartbeat, at most once a minute. A problem becomes a warning on the lease. */
  refreshAccess?(resource: ResourceIdentity, config: Config, context: CallContext, current?: Access): Promise<Change.RefreshOutcome>
  /** Authorizes the holder's SSH key on a fleet's box. Must be idempotent. Fleets on an `ssh` provider need it. */
  grant?(resource: ResourceIdentity, publicKey: string, config: Config, context: CallContext): Promise<Change.UpdateOutcome>
  /** Moves the backstop to this long from now, also on a stopped machine. Change nothing once the signal has aborted or `stands()` is false. */
  rearm?(resource: ResourceIdentity, lifetimeSeconds: number, config: Config, context: Change.RearmContext): Promise<Change.UpdateOutcome>
  /** Replaces the labels of a direct box in one step, after comparing its immutable id. Direct mode needs it. */
  relabel?(resource: ResourceIdentity, request: Change.RelabelRequest, config: Config, context: CallContext): Promise<Change.RelabelOutcome>
  /** Adds labels to a disk or address, and leaves its others unchanged. Needed if the topology has `cascadeKinds`. */
  addLabels?(
    resource: ResourceIdentity,
    labels: Record<string, string>,
    config: Config,
    context: CallContext,
  ): Promise<Change.UpdateOutcome>
  /** Without it, a fleet's box is replaced after each lease. */
  readonly wipe?: Change.Wipe
  /** Reads and restarts stopped boxes. It is for the built-in `docker` and `process` providers. */
  readonly stopped?: Change.StoppedBoxes
  /** Reads how a box differs from one that would be created now. The engine itself compares the backend's settings then and now. */
  drift?(resource: ResourceIdentity, machine: MachineSpec, config: Config, context: CallContext): Promise<Drift[]>
  /** Reads an object that listings omit, by any of its names, for `explain`. It is for the built-in `docker` and `aws` providers. */
  readUnlisted?(name: string, config: Config, context: CallContext, location: string): Promise<FoundResource | null>
}

/** Keys of a backend's configuration that the engine reads and validates. `parseConfig` must ignore them. */
export const engineConfigKeys: readonly string[] = ['onMissingMember', 'prices', 'currency', 'setup', 'scratchLabel']

export class ConfigError extends Error {
  readonly code = 'backend_config_invalid'
}

export interface CompleteContext extends CallContext {
  /** The settings as the user wrote them, without defaults. */
  given?: Config
  /** The command may delete what it finds, so no default may lead to another machine. */
  onlyLocal?: boolean
  warn?: (text: string) => void
}
