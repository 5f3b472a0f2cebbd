/** The processes that work on the database; see `index.ts`. */
import type { Generated } from 'kysely'

export interface ReplicasTable {
  id: string
  host: string
  machine_id: string
  boot_id: string
  pid_namespace: string
  pid: number
  pid_start: string
  version: string
  started_at: number
  alive_at: number
  /** This process's wall clock minus the database's clock, at its last word. */
  skew_ms: number
  stopped_at: number | null
  /** JSON of `ReplicaSettings`; null: of a version that does not say them. */
  settings: Generated<string | null>
}
