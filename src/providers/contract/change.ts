/** Deleting or changing a box that exists. */
import type { Contents } from '../../model/lease/stopped.ts'
import type { MovingLabels } from '../../model/direct/labels.ts'
import type { FailedStart } from '../../model/provision/start.ts'
import type { Access } from '../../model/wire/index.ts'
import type { DirectRequest, CreateRequest } from './create.ts'
import type { Address, CallContext, Config, Rated, ResourceIdentity } from './resource.ts'

/** Versions from the read just before a delete. Ignore them if the service has no conditional delete. */
export interface Precondition {
  version?: string
  /** The versions of the resources that the delete cascades to. */
  along?: readonly { nativeId: string; version: string }[]
}

/** Set these if the resource was already gone or being deleted, so that the receipt does not credit this call with its deletion. */
export interface AlreadyEnding {
  /** `none`: no delete request was sent. `redundant`: one was sent, and changed nothing. */
  request?: 'none' | 'redundant'
  /** The service's reason for the end, if it gives one. */
  why?: string
}

export type RemoveOutcome = Rated &
  AlreadyEnding &
  (
    | /** In progress. The engine reads the resource until it is absent, and polls `operation` if there is one. */
      { kind: 'accepted'; requestId: string | null; operation?: string }
    /** Deleted, or already absent. */
    | { kind: 'gone'; requestId: string | null }
    | { kind: 'blocked'; by: string }
    /** Nothing was done. Counts as a failure unless `rate.throttled` is set. */
    | { kind: 'retryLater'; why: string; afterSeconds: number | null }
    /** The service allows no deletion for `afterSeconds`, as with a minimum allocation period. The engine waits and counts no failure. */
    | { kind: 'notBefore'; why: string; afterSeconds: number }
    | { kind: 'denied'; permission: string }
    /** The precondition failed and nothing was done. The engine reads the resource again. */
    | { kind: 'changed'; why: string }
    | { kind: 'unknown'; error: string }
  )

export interface RelabelRequest extends Pick<DirectRequest, 'nowMs'> {
  labels: MovingLabels
  /** The labels retain the box, so also write them on a stopped machine that still has its disk. */
  evenIfStopped?: boolean
  /** A hold has raised `expires_at`, so also write the labels if the cloud limits the machine's lifetime to less. */
  evenIfLimited?: boolean
}

export type RelabelOutcome = Rated &
  (
    | /** Reads show the new labels, and the guard will not act on the old ones. `guardIsArmed` saves a read after a create. */
      { kind: 'moved'; guardIsArmed?: boolean; /** With `evenIfLimited`: the limit, in ms. */ destroyedAt?: number }
    /** The box is gone, has stopped, or is being ended by its guard. This is not proof of absence. */
    | { kind: 'ended'; why: string }
    /** The resource is not the direct box that the identity names. Nothing was written. */
    | { kind: 'replaced'; why: string }
    /** The labels are either all old or all new. */
    | { kind: 'unknown'; error: string }
  )

/** The result of `rearm`, `grant` and `addLabels`, which throw if they fail for any reason but the rate limit. */
export type UpdateOutcome = Rated | void

export interface RefreshOutcome extends Rated {
  /** Why the box cannot be entered; null if it can. */
  warning: string | null
  /** The current address, which replaces the stored one. */
  address?: Address
}

export interface WipeContext extends CallContext {
  /** False once the box may have another holder. Check it immediately before each change. */
  stands: () => boolean
}

export interface RearmContext extends WipeContext {
  /**
   * Grows with each holder of the box. A late call with a lower order must not undo a call with a higher one: use a conditional write,
   * or store the order beside the deadline and let the box obey the highest.
   */
  order: number
  /** Change nothing if the box has no backstop: whoever removed it may have taken the box over. */
  onlyIfArmed?: boolean | undefined
  /** The call postpones the backstop, so it must take effect even if the box has a higher order, as after a restore of the database. */
  outranks?: boolean | undefined
}

/** After `failed` the box is deleted instead of reused. */
export type WipeOutcome = { kind: 'wiped' } | { kind: 'failed'; why: string }

/** Only a `complete` result with nothing `left` allows reuse. `looked` says what was checked. */
export type LeftoverOutcome = { kind: 'complete'; left: string[]; looked: string } | { kind: 'incomplete'; why: string }

/** Resets a fleet's box for its next holder. */
export interface Wipe {
  /** Ends every process and deletes every file that the create did not add. Compare the immutable id first. Must be idempotent. */
  clear(resource: ResourceIdentity, config: Config, context: WipeContext): Promise<WipeOutcome>
  /** Lists everything that the create did not add. Called after `clear`, as an independent check. */
  leftovers(resource: ResourceIdentity, config: Config, context: CallContext): Promise<LeftoverOutcome>
}

export interface StartRequest extends Pick<CreateRequest, 'secretEnvironment' | 'setup'> {
  /** Of a direct box: the labels that its guard must obey from its first moment. */
  direct?: RelabelRequest
  /** Of another box: a new backstop. Default: it keeps its deadline. */
  lifetimeSeconds?: number
}

/** A `lost` box cannot be started again, even after a repair. */
export type StoppedState = 'running' | 'stopped' | 'lost'

/** `resumed`: the box was paused, and still has its processes. A `refusal` is final, the engine judges a `failure`, and a thrown error may pass. */
export type StartOutcome = 'restarted' | 'resumed' | { refusal: string } | { failure: FailedStart }

export interface RepairContext {
  /** Commits new facts of the box's identity. */
  record: (resource: ResourceIdentity) => Promise<void>
}

export type RepairOutcome =
  /** The box has the containers that it had. Its network may be new. */
  | { kind: 'intact' }
  /** It has new containers. Record `resource` only after `start` has succeeded, so that an interrupted start is repeated. */
  | { kind: 'repaired'; resource: ResourceIdentity }
  /** No retry will succeed. */
  | { kind: 'refused'; why: string }

/** For boxes that keep their files when they stop. Each call throws if it fails. */
export interface StoppedBoxes {
  /** Called before each command, so it must be cheap. */
  state(resource: ResourceIdentity, config: Config, context: CallContext): Promise<StoppedState>
  /** Where the files can be read without starting the box. */
  files(resource: ResourceIdentity, config: Config, context: CallContext): Promise<Access>
  start?: (resource: ResourceIdentity, request: StartRequest, config: Config, context: CallContext) => Promise<StartOutcome>
  /** Whether a running box needs a repair. Called before each command, so it must be cheap. */
  lacksService?(resource: ResourceIdentity, config: Config, context: CallContext): Promise<boolean>
  /** The contents whose volumes were all removed. Default: none. */
  lostContents?(resource: ResourceIdentity, config: Config, context: CallContext): Promise<Contents[]>
  /** Recreates the removed parts of a direct box on its volumes. It may pull an image, so it limits each of its own requests. */
  repair?: (resource: ResourceIdentity, request: CreateRequest, context: RepairContext) => Promise<RepairOutcome>
  /** Writes a direct box's labels without starting it. */
  relabel?(resource: ResourceIdentity, request: RelabelRequest, config: Config, context: CallContext): Promise<void>
}
