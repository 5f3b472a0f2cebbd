/**
 * What the API and the CLI can read about an installation's applications, and the two things that they can request: a fresh read-only plan,
 * and a sync. Status is read from the database, so any replica can answer. Only the leader writes it.
 *
 * Times are in ms of the store's clock. None of these types contains a secret.
 */
import type { Actor } from '../../engine/actor.ts'
import type { Drift, Health, LeftReason, Note, RequestOutcome, Sync } from '../../model/prune/application.ts'
import type { SyncPolicy } from '../../model/prune/app-set.ts'
import type { ControllerMode } from '../../model/prune/controller.ts'
import type { PlanAction } from '../../model/prune/diff/plan.ts'
import type { Fault } from '../../model/prune/fault.ts'
import type { PruneHold } from '../../model/prune/holds.ts'
import type { SwarmKind } from '../../model/prune/names.ts'
import type { Rollout } from '../../model/prune/rollout/types.ts'
import type { Source } from '../../model/prune/source.ts'
import type { PruneItemView, PruneSweepView } from '../sweep/view-types.ts'

export type { Drift, Health, LeftReason, Note, NoteCode, RequestOutcome, Sync } from '../../model/prune/application.ts'

// --- the installation ---------------------------------------------------------------------------------------------

/** The app set's status. */
export interface AppSetView {
  mode: 'file' | 'folder' | 'git'
  /** For display: a path, or repository, revision and path, without credentials. */
  source: string
  /** Null: it was not read from a repository, or never loaded. */
  commit: string | null
  /** Null if no app set has loaded since the leader started. The applications are then unknown, not absent. */
  loadedAt: number | null
  /** The last load attempt; null if there was none. */
  triedAt: number | null
  /** The errors of the latest load; empty if it succeeded. */
  faults: readonly Fault[]
  /** An older app set is in use, because the current one fails to load. */
  stale: boolean
  /** The app set loaded and has no applications, which needs manual review. */
  empty: boolean
  applications: number
}

/** One Swarm that the installation may deploy to. */
export interface SwarmView {
  /** Its name in the settings; `''` for the default Swarm. */
  name: string
  /** As the Swarm reports it; null if it was never reached. */
  clusterId: string | null
  nodes: number | null
  /** Null if it is reachable and usable. */
  error: string | null
  /** Whether this installation may write there, and who else owns the id; null if it was not contacted yet. */
  standing: ControllerMode | null
  lookedAt: number | null
}

/** A release of this controller that is not declared for its Swarm. `sweeps` shows what happens to it. */
export interface LeftView {
  reason: LeftReason
  release: string
  uid: string
  application: string
}

/** A declared release whose stamp does not name its application. It is never claimed automatically. */
export interface UnclaimedView {
  release: string
  application: string
  /** The controller in its head's stamp; null if there is none. */
  controller: string | null
  /** The numbers of its revisions that carry no stamp. */
  unstamped: readonly number[]
  /** Identifies exactly these revisions for a claim; null if there are none. */
  fingerprint: string | null
}

/** The releases on one Swarm that differ from the declarations in ownership or existence. */
export interface LeftoversView {
  swarm: string
  clusterId: string
  lookedAt: number
  /** Why the listing is incomplete, in which case the other fields prove nothing; null if it is complete. */
  unknown: string | null
  left: readonly LeftView[]
  unclaimed: readonly UnclaimedView[]
  /** Stacks without a record of this controller: another controller's, or unowned. */
  unmanaged: readonly { release: string; controller: string | null }[]
  /** Records that can't be read. */
  poison: readonly { name: string; code: string; why: string }[]
}

export interface StatusView {
  controllerId: string
  /** The leader; null if there is none. */
  holder: string | null
  /** When the leader's lock expires. */
  holderUntil: number | null
  appSet: AppSetView
  swarms: readonly SwarmView[]
  leftovers: readonly LeftoversView[]
  /** The applications that block pruning because they may be about to declare a leftover release, sorted by name. */
  pruneHeldBy: readonly PruneHold[]
  /** Prune's status on each Swarm. */
  sweeps: readonly PruneSweepView[]
  applications: readonly ApplicationView[]
  /** When the leader last wrote this; null if never. */
  updatedAt: number | null
}

// --- an application -----------------------------------------------------------------------------------------------

export interface ReleaseView {
  release: string
  wave: number
  /** Null: it has no record yet. */
  uid: string | null
  /** The current one; null: none was committed. */
  revision: number | null
  sync: Sync
  health: Health
  /** The services that are not healthy, each with its cause; null: none. */
  healthReason: string | null
  drift: Drift
  /** The number of objects for each action. */
  actions: Partial<Record<PlanAction, number>>
  /** Owned objects that are no longer declared. They are only candidates for deletion. */
  orphaned: readonly { kind: SwarmKind; name: string }[]
  notes: readonly Note[]
}

export interface RequestView {
  id: string
  by: string
  at: number
  /** The hash of the approved plan; null applies whatever the plan is at that time. */
  approve: string | null
}
export interface EndedRequestView extends RequestView {
  endedAt: number
  outcome: RequestOutcome
  /** One readable line. */
  text: string
}

export interface ApplicationView {
  name: string
  /** `draining`: it left the app set, and its work is being stopped. `waiting`: no reconciliation has finished yet. */
  state: 'waiting' | 'active' | 'draining'
  /** The destination's name in the app set. */
  swarm: string
  /** Null if the Swarm was never reached. */
  clusterId: string | null
  source: Source
  policy: SyncPolicy
  /** The commit that the latest reconciliation read; null if there is none. */
  commit: string | null
  sync: Sync
  health: Health
  drift: Drift
  /** Whether `commit` has worked, and the state of each service that it declares. */
  rollout: Rollout
  /** There are changes, and they need a manual sync. */
  waitsForPerson: boolean
  /** The latest reconciliation's error; null if it succeeded. */
  error: string | null
  faults: readonly Fault[]
  /** Consecutive failed reconciliations. */
  failures: number
  releases: readonly ReleaseView[]
  /** The releases in the last successful plan; null if there was none. */
  declared: readonly string[] | null
  planHash: string | null
  plannedAt: number | null
  /** When the last successful apply finished. */
  syncedAt: number | null
  /** When the next reconciliation is due; null if one is running or there is no leader. */
  dueAt: number | null
  /** The pending request. */
  request: RequestView | null
  /** The last finished request. */
  ended: EndedRequestView | null
  updatedAt: number
}

export interface ApplicationFilter {
  /** The Swarm's name in the settings, or its cluster id. */
  swarm?: string
  sync?: Sync
  health?: Health
  drift?: Drift
}

// --- plans --------------------------------------------------------------------------------------------------------

export interface PlanEntryView {
  kind: SwarmKind
  name: string
  action: PlanAction
  /** Values that look like secrets are masked. */
  changes: readonly { field: string; from: string | null; to: string | null }[]
  why: string | null
  /** An apply may replace the service's running tasks. Missing in plans that earlier versions stored. */
  restarts?: boolean
}

export interface ReleasePlanView {
  release: string
  wave: number
  uid: string | null
  /** What an apply would do: nothing, write it for the first time, or change it. */
  action: 'unchanged' | 'install' | 'upgrade' | 'refused' | 'unknown'
  entries: readonly PlanEntryView[]
  /** External networks, configs and secrets that do not exist. */
  missing: readonly { kind: SwarmKind; name: string }[]
  unknown: readonly { kind: SwarmKind; why: string }[]
  notes: readonly Note[]
  /** For display; ends in a line feed. */
  text: string
}

/** What an apply would do if it started now. */
export interface PlanView {
  application: string
  swarm: string
  clusterId: string
  commit: string
  /** A hex SHA-256 that identifies exactly this plan against the Swarm's current state. */
  hash: string
  madeAt: number
  /** In the order in which they would be applied. */
  releases: readonly ReleasePlanView[]
  /** This application's releases that its file no longer names. They are shown here, and only prune deletes them. */
  orphaned: readonly string[]
  /** Whether an apply would write anything. */
  changes: boolean
  /** Why an apply would be refused; empty if it would not be. */
  refused: readonly string[]
  text: string
}
/** `failed`: no plan could be made. `prune`: what the latest sweep of a Swarm would delete. */
export type PlanAnswer =
  | { kind: 'prune'; sweep: PruneSweepView }
  | { kind: 'plan'; plan: PlanView }
  | { kind: 'failed'; application: string; error: string; faults: readonly Fault[] }

export interface DiffView {
  application: string
  /** False if it was never planned, in which case `releases` is null. */
  planned: boolean
  plannedAt: number | null
  commit: string | null
  hash: string | null
  /** As of the last reconciliation. */
  releases: readonly ReleasePlanView[] | null
  text: string | null
}

// --- history ------------------------------------------------------------------------------------------------------

export interface RevisionView {
  release: string
  uid: string
  number: number
  state: 'intent' | 'committed'
  /** Whether it is the current revision. */
  current: boolean
  /** The owner id that it was written under. */
  owner: string
  /** When its deploy started, by the store's clock. */
  createdAt: number
  /** The commit that it was read from; null: its record does not say. */
  commit: string | null
}
export interface HistoryView {
  application: string
  clusterId: string
  /** By release, newest first. */
  revisions: readonly RevisionView[]
  /** Why the history may be incomplete. */
  doubts: readonly string[]
}

// --- the service --------------------------------------------------------------------------------------------------

export interface ApplyAnswer {
  request: RequestView
  /** An identical request was already pending. */
  coalesced: boolean
}

/**
 * Callers check permissions. `apply` records its actor.
 * @throws LeaseholdError not_found (no such application), not_ready (its Swarm is unreachable, or no app set has loaded)
 */
export interface PruneService {
  status(): Promise<StatusView>
  /** Finished prune removals by application. */
  pruned(): Promise<{ application: string; count: number }[]>
  /** Makes the active controller fetch the app set and all applications soon. It requests no sync. */
  pushed(): Promise<void>
  /** By name. */
  applications(filter?: ApplicationFilter): Promise<ApplicationView[]>
  application(name: string): Promise<ApplicationView>
  /** Plans now, in the calling process, and writes nothing. Without a name, plans all applications. */
  plan(name?: string, signal?: AbortSignal): Promise<PlanAnswer[]>
  /**
   * Requests a sync, which the leader performs. Poll `application` until `ended.id` is the request's. If both `request` and `ended` have
   * other ids, a later request replaced it.
   * @throws LeaseholdError bad_request (the hash is malformed)
   */
  apply(name: string, wanted: { approve?: string; actor: Actor }): Promise<ApplyAnswer>
  diff(name: string): Promise<DiffView>
  history(name: string, signal?: AbortSignal): Promise<HistoryView>
  swarms(): Promise<SwarmView[]>
  /** See `explainPrune`. */
  explain(key: string): Promise<PruneItemView[]>
  /** See `overrideBlock`. */
  letPass(name: string, word: { actor: Actor; reason: string }): Promise<{ application: string; endsAt: number }>
}
