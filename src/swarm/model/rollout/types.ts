/** The inputs and results of `rolloutOf`. Times are in ms of the controller's clock. */
import type { Listing, LiveObject, LiveTask } from '../diff/observed.ts'
import type { ServiceSpec } from '../objects/types.ts'
import type { RoleSigns } from '../role.ts'
import type { Role } from '../../../model/swarm/stored.ts'

/**
 * Ordered from worst to best.
 * - `failed`: a task failed recently, a server ended, or the service was rolled back or deleted.
 * - `pending`: the declared spec has not been applied.
 * - `progressing`: it was applied, but not all replicas run it.
 * - `settling`: all replicas run it, but not for long enough yet.
 * - `worked`: it has run steadily, or has completed.
 */
export const rolloutStates = ['unknown', 'failed', 'pending', 'progressing', 'settling', 'worked'] as const
export type RolloutState = (typeof rolloutStates)[number]

export interface ServiceRollout {
  release: string
  service: string
  state: RolloutState
  /** Null if it has worked. */
  why: string | null
  /** When it will count as steady if nothing fails; null unless it only needs time. */
  steadyAt: number | null
  /** This and the next field are missing in data from earlier versions. */
  role?: Role
  /** It may be a migration that has not finished, so prune deletes no volume. */
  blocksVolumes?: boolean
  /** Of the live service; null if it is not deployed or could not be read. This and the next field are missing in data from earlier versions. */
  image?: string | null
  /** `desired` is null for a global service or a job. */
  replicas?: { running: number; desired: number | null } | null
}

export interface Rollout {
  state: RolloutState
  /** Names the services that have not worked, each with its cause; null if the commit has worked. */
  why: string | null
  /** When all services will count as steady; null unless they only need time. */
  steadyAt: number | null
  /** When these revisions were first seen to have worked; null if never. */
  workedAt: number | null
  services: readonly ServiceRollout[]
}

/** What earlier checks saw of a service's successive specs. */
export interface Lineage extends RoleSigns {
  name: string
  version: number | null
  /** A digest of its live task template. */
  template: string
  /** It was added or changed after its application's first deploy, or was not steady yet when something was dropped. */
  isChanged: boolean
  /** Its role was unknown while a prune was pending, and it has not completed since. */
  wasInDoubt: boolean
  /** The names of the fields that commits have changed. */
  changedFields: readonly string[]
  /** When its live task template was first seen. This and the next fields are missing in data from earlier versions. */
  changedAt?: number
  /** Since when it has run without completing or being down. */
  runningSince?: number | null
  /** An earlier spec of it completed. */
  hasEverCompleted?: boolean
  /** Before it ever completed, a check saw a task of it running at an age of two grace periods. */
  ranSteadily?: true
}

/** What earlier checks saw of one service. */
export interface ServiceHistory {
  /** This and the next field are missing in data from earlier versions. */
  lineage?: Lineage
  /** The listed tasks of a server that exited with status 0, and when the last one appeared. */
  exits?: { tasks: readonly string[]; at: number | null }
  /** Since when every check found it healthy; null if the last one did not. */
  since: number | null
  /** The ids of some tasks that ran at `since`. */
  running: readonly string[]
  /** The ids of the failed tasks that Swarm listed last. */
  failed: readonly string[]
  /** The last failure that appeared between two checks. */
  failure: { task: string; at: number; message: string } | null
  /** The service's version when it was last seen completed. */
  completedVersion: number | null
  /** The last revision that it ran for its `monitor` period. */
  steadyRevision: string | null
  /** The `specKey` that it last ran for that period. Missing in data from earlier versions. */
  steadySpec?: string | undefined
  /** From when its current task template counts as down; null or missing if it has worked since. */
  downAt?: number | null
  /** When a check last found it `failed` or down. */
  failedAt?: number | undefined
}

/** A release that was dropped by the sync that added a similar one. */
export interface Rename {
  /** Of the dropped release. */
  uid: string
  to: string
  volumes: readonly string[]
  /** `to` existed before, and gained a similar service. */
  isMerge?: true
}

/** Since when an application has had a service, or the unfinished migration that the service replaced. */
export interface Arrival {
  release: string
  /** 0 if that is unknown. */
  at: number
  /** It may be a migration that has not completed. */
  isUnfinished: boolean
  /** An earlier commit dropped it, and no service of its release has replaced it. */
  isDropped?: true
}

/** What earlier checks saw of an application. It is stored with the application's status. */
export interface RolloutHistory {
  /** By service id, or by name once the service is deleted. */
  services: Readonly<Record<string, ServiceHistory>>
  worked: { revisions: string; at: number } | null
  /** All its releases have been deployed at some time. */
  isInstalled?: boolean
  /** The applications that it took over from, as in a rename. */
  formerNames?: readonly string[]
  /** Those of them that left the app set as it joined with the same source. */
  renamedFrom?: readonly string[]
  /** When it was first seen without a deployed release or object, by uid or id. */
  droppedAt?: Readonly<Record<string, number>>
  /** By a time in `droppedAt`, when the application was next seen in sync. */
  appliedAt?: Readonly<Record<number, number>>
  renames?: readonly Rename[]
  /** The releases that it has declared while `syncPolicy.disposable` was set. */
  disposable?: readonly string[]
  /** By service name. Missing in data from earlier versions. */
  arrivals?: Readonly<Record<string, Arrival>> | undefined
}

export const noHistory: RolloutHistory = { services: {}, worked: null }
export const unknownRollout: Rollout = {
  state: 'unknown',
  why: 'its services could not be checked yet',
  steadyAt: null,
  workedAt: null,
  services: [],
}

export interface RolloutRelease {
  release: string
  /** Identifies the revision that deployed this declaration; null if it is not deployed. */
  revision: string | null
  services: readonly ServiceSpec[]
  /** The apply in progress wrote it, so an earlier success does not count. */
  isWritten?: boolean
  /** By id, the versions at which a plan found services equal to their declaration. They need no second comparison. */
  unchanged?: ReadonlyMap<string | null, number | null>
}

/** When a wave does not wait for an unchanged service that has worked: if it has no node to run on, or whenever it is down. */
export type WaveExcuse = 'unplaced' | 'down'

export interface RolloutInput {
  releases: readonly RolloutRelease[]
  services: Listing<LiveObject>
  tasksOf: (serviceIds: readonly string[]) => Listing<LiveTask>
  networkName: (id: string) => string
  /** A wave needs each service's `monitor` period. A prune needs the grace period too. */
  before: { step: 'wave'; excuses?: WaveExcuse | undefined } | { step: 'prune'; graceMs: number }
  /** The names and aliases of the deployed objects that the application no longer declares. */
  dropped?: readonly string[]
  history: RolloutHistory
  now: number
}
