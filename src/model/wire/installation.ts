/** API types for the installation. See `index.ts`. */
import type { StopCode } from '../installation/stop.ts'

/** A stop blocks removals until an admin confirms which database is authoritative. */
export interface StopView {
  /** `*`: in every scope. */
  scope: string
  code: StopCode
  why: string
  since: string
}
/** A tag signing key. Its secret is never shown. */
export interface KeyView {
  id: string
  createdAt: string
  /** Since then it only verifies existing tags. Null for the current key. */
  retiredAt: string | null
}
export interface InstallationView {
  installation: string
  /** Incremented at each start and adoption. */
  epoch: number
  createdAt: string
  adoptedAt: string | null
  /** Ids that this database had before it was forked. */
  former: string[]
  /** Resources created before this time belong to a former installation. Null if it was never forked. */
  heldSince: string | null
  /** The database's last accepted location; null if no start has recorded one yet. */
  place: string | null
  /** Its current location. */
  found: string
  stops: StopView[]
  keys: KeyView[]
  /** Only in the answer to a fork: the boxes that the original database may not know. */
  warning?: string
}
