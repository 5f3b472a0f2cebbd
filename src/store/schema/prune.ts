/** The tables of the Swarm controller; see `index.ts`. The deployed state is stored on the Swarm, not here. */
import type { Generated } from 'kysely'
import type { Drift, Health, Sync } from '../../model/swarm/stored.ts'
import type { VolumeCoverageTable, VolumePlacesTable, VolumeWritersTable } from './volumes.ts'
import type { PruneState } from '../../model/swarm/unit.ts'

export interface ControllerKeysTable {
  /** SPKI, DER, base64. */
  public_key: string
  controller_id: string
  instance_uid: string
  /** PKCS 8, DER, base64, used only for signing; null for the key of an installation that was taken over. */
  private_key: string | null
  created_at: number
  /** The operator who trusted this key; null: it was generated here. */
  pinned_by: string | null
}

export interface ControllerLeasesTable {
  cluster_id: string
  controller_id: string
  /** The nonce of the process that last wrote to the Swarm; null: none has. */
  nonce: string | null
  /** The highest heartbeat number that any process of this database may have written to the Swarm. */
  beat: Generated<number>
  lock_fence: Generated<number>
  lock_owner: string | null
  lock_until: number | null
}

export interface AppSetsTable {
  controller_id: string
  /** JSON: the lock holder's latest status of the app set and the Swarms; null before the first. */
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
  /** The Swarm's own id; null: it has never responded. */
  cluster_id: string | null
  /** JSON: the application's entry in the app set. */
  spec: string
  spec_hash: string
  state: 'waiting' | 'active' | 'draining'
  /** From the latest reconciliation that read a commit. */
  commit_id: string | null
  sync: Sync
  health: Health
  drift: Drift
  /** JSON: releases and errors. */
  body: string
  /** JSON of the newest plan, without secrets; null: none was made. */
  plan: string | null
  plan_hash: string | null
  /** JSON list of the releases in the last complete plan; null: there was none. */
  declared: string | null
  /** JSON: the cluster, spec hash and commit that `declared` came from. */
  declared_from: string | null
  failures: Generated<number>
  due_at: number | null
  planned_at: number | null
  synced_at: number | null
  /** JSON: the pending sync request, if any. */
  request: string | null
  /** JSON: the last finished request and its result. */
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

export interface ChartDigestsTable {
  repository: string
  name: string
  version: string
  /** The archive's SHA-256, in hex. */
  digest: string
}

export interface PruneTables {
  chart_digests: ChartDigestsTable
  owned_releases: OwnedReleasesTable
  controller_keys: ControllerKeysTable
  controller_leases: ControllerLeasesTable
  volume_places: VolumePlacesTable
  volume_writers: VolumeWritersTable
  volume_coverage: VolumeCoverageTable
  app_sets: AppSetsTable
  applications: ApplicationsTable
  prune_removals: PruneRemovalsTable
  prune_overrides: PruneOverridesTable
}
