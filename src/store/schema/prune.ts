/** The tables of prune's controllers; see `index.ts`. What is deployed stands on the Swarm and not here. */
import type { Generated } from 'kysely'
import type { Drift, Health, Sync } from '../../model/prune/application.ts'
import type { VolumeCoverageTable, VolumePlacesTable } from './volumes.ts'
import type { PruneState } from '../../model/prune/sweep/unit.ts'

export interface ControllerKeysTable {
  /** SPKI, DER, base64. */
  public_key: string
  controller_id: string
  instance_uid: string
  /** PKCS 8, DER, base64; null: another installation's, which a person took over from. Never leaves the database but to sign. */
  private_key: string | null
  created_at: number
  /** Who said that it may be trusted; null: it was made here. */
  pinned_by: string | null
}

export interface ControllerLeasesTable {
  cluster_id: string
  controller_id: string
  /** Of the process that wrote to the Swarm last; null: none did. */
  nonce: string | null
  /** The highest beat that any process of this database may have written there. */
  beat: Generated<number>
  lock_fence: Generated<number>
  lock_owner: string | null
  lock_until: number | null
}

export interface AppSetsTable {
  controller_id: string
  /** JSON: of the app set and the Swarms, as the holder saw them last; null: none has yet. */
  body: string | null
  updated_at: number | null
  /** Any replica counts a push webhook here; the holder fetches when the count changes. */
  pushes: Generated<number>
  lock_fence: Generated<number>
  lock_owner: string | null
  lock_until: number | null
}

export interface ApplicationsTable {
  controller_id: string
  application: string
  /** As its Swarm calls itself; null: it never answered. */
  cluster_id: string | null
  /** JSON of what the app set says of it. */
  spec: string
  spec_hash: string
  state: 'waiting' | 'active' | 'draining'
  /** Of the newest pass that read one. */
  commit_id: string | null
  sync: Sync
  health: Health
  drift: Drift
  /** JSON: releases, error, faults. */
  body: string
  /** JSON of the newest plan, without secrets; null: none was made. */
  plan: string | null
  plan_hash: string | null
  /** JSON list of releases of the last plan that was made whole; null: none was. */
  declared: string | null
  /** JSON: the cluster, the hash of the spec and the commit that `declared` is of (prune R30). */
  declared_from: string | null
  failures: Generated<number>
  due_at: number | null
  planned_at: number | null
  synced_at: number | null
  /** JSON: a sync that somebody asked for; null: none waits. */
  request: string | null
  /** JSON: the last one that ended, and how. */
  ended: string | null
  updated_at: number
}

export interface PruneRemovalsTable {
  id: string
  controller_id: string
  cluster_id: string
  release_name: string
  application: string
  state: PruneState
  /** JSON of a `PruneRemovalBody`. */
  body: string
  opened_at: number
  /** Null: it is open. */
  ended_at: number | null
}

export interface PruneOverridesTable {
  controller_id: string
  application: string
  /** JSON of a `HoldOverride`. */
  body: string
  until_at: number
}

export interface OwnedReleasesTable {
  controller_id: string
  cluster_id: string
  swarm_name: string
  /** JSON list of names; never empty. */
  releases: string
}

export interface PruneTables {
  owned_releases: OwnedReleasesTable
  controller_keys: ControllerKeysTable
  controller_leases: ControllerLeasesTable
  volume_places: VolumePlacesTable
  volume_coverage: VolumeCoverageTable
  app_sets: AppSetsTable
  applications: ApplicationsTable
  prune_removals: PruneRemovalsTable
  prune_overrides: PruneOverridesTable
}
