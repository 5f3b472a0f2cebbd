/**
 * What the API and the CLI can read about an installation's applications, and the two things that they can request: a fresh read-only plan,
 * and a sync. Status is read from the database, so any replica can answer. Only the leader writes it.
 *
 * Times are in ms of the store's clock. None of these types contains a secret.
 */
import type { Actor } from '../../engine/actor.ts'
import type { Drift, Health, Sync } from '../../model/swarm/stored.ts'
import type * as api from '../../model/wire/swarm.ts'
import type { PruneItemView } from '../sweep/view-types.ts'
import type { Internal } from '../wire.ts'

export type AppSetView = Internal<api.AppSetView>
export type SwarmView = Internal<api.SwarmView>
export type LeftoversView = Internal<api.LeftoversView>
export type StatusView = Internal<api.PruneStatusView>
export type ReleaseView = Internal<api.ReleaseView>
export type RequestView = Internal<api.RequestView>
export type EndedRequestView = Internal<api.EndedRequestView>
export type ApplicationView = Internal<api.ApplicationView>
export type PlanEntryView = Internal<api.PlanEntryView>
export type ReleasePlanView = Internal<api.ReleasePlanView>
export type PlanView = Internal<api.ApplicationPlanView>
export type PlanAnswer = Internal<api.PlanAnswerView>
export type DiffView = Internal<api.DiffView>
export type RevisionView = Internal<api.RevisionView>
export type HistoryView = Internal<api.HistoryView>
export type ApplyAnswer = Internal<api.ApplyAnswerView>
export type LeftView = LeftoversView['left'][number]
export type UnclaimedView = LeftoversView['unclaimed'][number]

export interface ApplicationFilter {
  /** The Swarm's name in the settings, or its cluster id. */
  swarm?: string
  sync?: Sync
  health?: Health
  drift?: Drift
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
  apply(name: string, wanted: { approve?: string; pull?: boolean; actor: Actor }): Promise<ApplyAnswer>
  diff(name: string): Promise<DiffView>
  history(name: string, signal?: AbortSignal): Promise<HistoryView>
  swarms(): Promise<SwarmView[]>
  /** See `explainPrune`. */
  explain(key: string): Promise<PruneItemView[]>
  /** See `overrideBlock`. */
  letPass(name: string, word: { actor: Actor; reason: string }): Promise<{ application: string; endsAt: number; services?: string[] }>
}
