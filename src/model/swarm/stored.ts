/** The types of what the database stores about Swarms. */
import type { SwarmKind } from './names.ts'

/** Compares git with the records on the Swarm. */
export type Sync = 'synced' | 'out-of-sync' | 'unknown'

/** Compares the live objects with what was last deployed. */
export type Drift = 'none' | 'detected' | 'unknown'

/** Ordered from worst to best. */
export type Health = 'unknown' | 'missing' | 'degraded' | 'progressing' | 'healthy'

/**
 * A release is identified by its Swarm's cluster id and its name, never by the Swarm's configured name. Two names for one Swarm, or two
 * applications for one release, are reported and not acted on.
 */
export interface Place {
  clusterId: string
  release: string
}

export const roles = ['server', 'task', 'unknown'] as const

export type Role = (typeof roles)[number]

/** The kinds that a manager can list. Volumes are local to each node. */
export type ListedKind = Exclude<SwarmKind, 'volume'>

export type PlanBlock = 'never-planned' | 'plan-outdated'

/** An operator's override of one application's block, valid only for the state that was shown. */
export interface HoldOverride {
  id: string
  application: string
  /** `not-worked` ends the wait for a rollout, and does not affect the gate. */
  code: PlanBlock | 'not-worked'
  specHash: string
  commit: string | null
  /**
   * What `not-worked` covers: the `failing` services in any state, and the `awaited` ones unless they fail. An override of an earlier
   * version has no lists, and ends the wait for all services.
   */
  services?: { failing: readonly string[]; awaited: readonly string[] }
}

/**
 * - `done`: the release's volumes on the node were deleted. `nothing`: it has none.
 * - `drained`, `down`: it is in the Swarm but cannot run a task. `left`: it has left the Swarm.
 * - `refused`: it was checked and kept a volume that is in use or unverified. `failed`: the check failed.
 * - `unreached`: Leasehold has no access to it.
 */
export type Coverage = (typeof coverages)[number]

export const coverages = ['done', 'nothing', 'drained', 'down', 'left', 'refused', 'failed', 'unreached'] as const

/** An operator's acknowledgement that a node's volumes will not be checked. */
export interface Acknowledged {
  by: string
  reason: string
}

export interface CoverageRow {
  nodeId: string
  hostname: string | null
  coverage: Coverage
  /** The volumes deleted on the node, in this check or an earlier one. */
  deleted: readonly string[]
  /** The volumes known to remain on the node. */
  left: readonly string[]
  /** One sentence; null: there is nothing to add. */
  why: string | null
  acknowledged: Acknowledged | null
}

export interface VolumePlace {
  uid: string
  nodeId: string
  volume: string
}

export interface RepositoryChart {
  /** An HTTPS URL without a trailing slash. */
  repository: string
  name: string
  /** Without a leading `v`. */
  version: string
}

/** A start on other nodes than those of the last run. */
export interface Move {
  /** The other nodes that have a copy, starting with those that the service left last. */
  origin: readonly string[]
  /** When the latest move was first seen, in ms. */
  at: number
  /** Its event was emitted. */
  isReported?: true
}

/** A service that mounts a volume writable. */
export interface Writer {
  /** Its data is not on the node. */
  isRemote: boolean
  volume: string
  service: string
  repository: string
  isTask: boolean
  /** Empty if they are unknown. */
  nodeIds: readonly string[]
}

export interface LastRun extends Writer {
  serviceId: string
  move?: Move
}
