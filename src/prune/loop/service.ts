/**
 * What the doors see of the applications of an installation, and the two things that they may ask for: a plan, made now and read-only, and a sync. Status is
 * read from the database, so that any replica can answer; only the one that holds the controller writes it and works.
 *
 * Times are ms of the store's clock. Nothing in here holds a secret.
 */
import type { Actor } from '../../engine/actor.ts'
import type { Drift, Health, LeftReason, Note, RequestOutcome, Sync } from '../../model/prune/application.ts'
import type { SyncPolicy } from '../../model/prune/app-set.ts'
import type { Standing } from '../../model/prune/controller.ts'
import type { PlanAction } from '../../model/prune/diff/plan.ts'
import type { Fault } from '../../model/prune/fault.ts'
import type { PruneHold } from '../../model/prune/holds.ts'
import type { SwarmKind } from '../../model/prune/names.ts'
import type { Source } from '../../model/prune/source.ts'
import type { PruneItemView, PruneSweepView } from '../sweep/view-types.ts'

export type { Drift, Health, LeftReason, Note, NoteCode, RequestOutcome, Sync } from '../../model/prune/application.ts'

// --- the installation ---------------------------------------------------------------------------------------------

/** Where the app set stands. */
export interface AppSetView {
  mode: 'file' | 'folder' | 'git'
  /** For people: a path, or repository, revision and path. Without credentials. */
  source: string
  /** Null: it was not read from a repository, or never loaded. */
  commit: string | null
  /** Null: no set ever loaded since the holder began: nothing is known of applications, which is not that there are none. */
  loadedAt: number | null
  /** When it was tried last; null: not yet. */
  triedAt: number | null
  /** Of the newest try; empty: it loaded. */
  faults: readonly Fault[]
  /** An older set runs, because what is in its place now does not load. */
  stale: boolean
  /** A set that loaded and has no application in it: a person must look (prune R18). */
  empty: boolean
  applications: number
}

/** One Swarm that the installation may deploy to. */
export interface SwarmView {
  /** As the settings call it; `''`: the one that is meant where none is named. */
  name: string
  /** As the Swarm itself says; null: it never answered. */
  clusterId: string | null
  nodes: number | null
  /** Null: it answers, and may be worked with. */
  error: string | null
  /** Whether this installation may write there, and who else holds the id; null: it was not asked yet. */
  standing: Standing | null
  lookedAt: number | null
}

/** A release of this controller on a Swarm that nobody declares there. `sweeps` says what becomes of it. */
export interface LeftView {
  reason: LeftReason
  release: string
  uid: string
  application: string
}

/** A release that an application declares, and that is not the application's by its stamp: never claimed by itself (prune R11). */
export interface UnclaimedView {
  release: string
  application: string
  /** Of whose stamp its head is; null: nobody's. */
  controller: string | null
  /** The numbers of its revisions that carry no stamp. */
  unstamped: readonly number[]
  /** Stands for exactly these, where a person may claim them; null: there are none. */
  fingerprint: string | null
}

/** What stands on one Swarm beside what is declared. */
export interface LeftoversView {
  swarm: string
  clusterId: string
  lookedAt: number
  /** Not null: it could not be listed whole, so nothing follows from the rest (prune R24). */
  unknown: string | null
  left: readonly LeftView[]
  unclaimed: readonly UnclaimedView[]
  /** Stacks that no record of this controller speaks of: another controller's, or nobody's. */
  unmanaged: readonly { release: string; controller: string | null }[]
  /** Records that can't be read. */
  poison: readonly { name: string; code: string; why: string }[]
}

export interface StatusView {
  controllerId: string
  /** The process that works; null: none does now. */
  holder: string | null
  /** Until when it is known to. */
  holderUntil: number | null
  appSet: AppSetView
  swarms: readonly SwarmView[]
  leftovers: readonly LeftoversView[]
  /** Who may be about to declare what is left over, and why: nothing of it may be judged before that is known (prune R21, R30). By name. */
  pruneHeldBy: readonly PruneHold[]
  /** What prune would do and does, on each Swarm. */
  sweeps: readonly PruneSweepView[]
  applications: readonly ApplicationView[]
  /** When the holder wrote this last; null: never. */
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
  /** How many objects of each. */
  actions: Partial<Record<PlanAction, number>>
  /** Ours, and not declared any more; candidates, and nothing more (prune R56, R70). */
  orphaned: readonly { kind: SwarmKind; name: string }[]
  notes: readonly Note[]
}

export interface RequestView {
  id: string
  by: string
  at: number
  /** The hash of the plan that was approved; null: whatever the plan is when it is carried out. */
  approve: string | null
}
export interface EndedRequestView extends RequestView {
  endedAt: number
  outcome: RequestOutcome
  /** One line for people. */
  text: string
}

export interface ApplicationView {
  name: string
  /** `draining`: it left the app set, and its work is being ended. `waiting`: no pass of it has ended yet. */
  state: 'waiting' | 'active' | 'draining'
  /** As the app set calls it. */
  swarm: string
  /** Null: the Swarm never answered. */
  clusterId: string | null
  source: Source
  policy: SyncPolicy
  /** The commit that the newest pass read; null: none did. */
  commit: string | null
  sync: Sync
  health: Health
  drift: Drift
  /** There is something to write and the policy leaves it to a person. */
  waitsForPerson: boolean
  /** Of the newest pass; null: it came to its end. */
  error: string | null
  faults: readonly Fault[]
  /** Passes that failed one after the other. */
  failures: number
  releases: readonly ReleaseView[]
  /** Names of the releases of the last plan that was made whole; null: none ever was. */
  declared: readonly string[] | null
  planHash: string | null
  plannedAt: number | null
  /** The end of the last apply that came to its end. */
  syncedAt: number | null
  /** When the next pass is due; null: one is under way, or nobody works. */
  dueAt: number | null
  /** Asked for and not ended yet. */
  request: RequestView | null
  /** The last that ended. */
  ended: EndedRequestView | null
  updatedAt: number
}

export interface ApplicationFilter {
  /** Its Swarm, by the name in the settings or by the id of the cluster. */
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
}

export interface ReleasePlanView {
  release: string
  wave: number
  uid: string | null
  /** What an apply would do: nothing, write it for the first time, or change it. */
  action: 'unchanged' | 'install' | 'upgrade' | 'refused' | 'unknown'
  entries: readonly PlanEntryView[]
  /** External networks, configs and secrets that are not there. */
  missing: readonly { kind: SwarmKind; name: string }[]
  unknown: readonly { kind: SwarmKind; why: string }[]
  notes: readonly Note[]
  /** For people; ends in a line feed. */
  text: string
}

/** What an apply would do, if it was begun now. */
export interface PlanView {
  application: string
  swarm: string
  clusterId: string
  commit: string
  /** SHA-256 in hex: names exactly this plan, of this commit, on this Swarm as it is. */
  hash: string
  madeAt: number
  /** In the order in which they would be applied. */
  releases: readonly ReleasePlanView[]
  /** Releases of this application that the file names no more: shown, never deleted here. */
  orphaned: readonly string[]
  /** Whether an apply would write anything. */
  changes: boolean
  /** Not empty: an apply would be refused, and why. */
  refused: readonly string[]
  text: string
}
/** `failed`: it could not be made, and nothing is known. `prune`: what the newest sweep of a Swarm would take away. */
export type PlanAnswer =
  | { kind: 'prune'; sweep: PruneSweepView }
  | { kind: 'plan'; plan: PlanView }
  | { kind: 'failed'; application: string; error: string; faults: readonly Fault[] }

export interface DiffView {
  application: string
  /** False: no plan was ever made of it, so nothing is known; `releases` is null then. */
  planned: boolean
  plannedAt: number | null
  commit: string | null
  hash: string | null
  /** As the last pass saw it. */
  releases: readonly ReleasePlanView[] | null
  text: string | null
}

// --- history ------------------------------------------------------------------------------------------------------

export interface RevisionView {
  release: string
  uid: string
  number: number
  state: 'intent' | 'committed'
  /** Whether it is what runs. */
  current: boolean
  /** The owner id that it was written under. */
  owner: string
  /** When it was begun, by the store's clock. */
  createdAt: number
  /** The commit that it was read from; null: its record does not say. */
  commit: string | null
}
export interface HistoryView {
  application: string
  clusterId: string
  /** By release, newest first. */
  revisions: readonly RevisionView[]
  /** Why something of it may be missing. */
  doubts: readonly string[]
}

// --- the service --------------------------------------------------------------------------------------------------

export interface ApplyAnswer {
  request: RequestView
  /** The same was asked for already, and waits. */
  coalesced: boolean
}

/**
 * Who may ask for what is the doors' business but for `apply`, whose actor is kept.
 * @throws LeaseholdError not_found (no such application), not_ready (its Swarm does not answer, or no app set was ever loaded)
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
  /** Made now by the process that is asked; writes nothing anywhere. Without a name: of all applications. */
  plan(name?: string, signal?: AbortSignal): Promise<PlanAnswer[]>
  /**
   * Asks for a sync, which the holder carries out: poll `application` until `ended.id` is the request's. Where `request` and `ended` are both of other ids, a later
   * request took its place.
   * @throws LeaseholdError bad_request (the hash is none)
   */
  apply(name: string, wanted: { approve?: string; actor: Actor }): Promise<ApplyAnswer>
  diff(name: string): Promise<DiffView>
  history(name: string, signal?: AbortSignal): Promise<HistoryView>
  swarms(): Promise<SwarmView[]>
  /** See `explainPrune`. */
  explain(key: string): Promise<PruneItemView[]>
  /** See `letPass`. */
  letPass(name: string, word: { actor: Actor; reason: string }): Promise<{ application: string; endsAt: number }>
}
