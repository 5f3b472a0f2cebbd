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
  /** The process's wall clock minus the database's clock, at its last heartbeat. */
  skew_ms: number
  /** Since when a clock jump has paused its expiry; null if none does. */
  jumped_at: Generated<number | null>
  stopped_at: number | null
  /** JSON of `ReplicaSettings`; null for versions that do not record them. */
  settings: Generated<string | null>
}
