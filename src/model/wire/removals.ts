/** API types for removals. See `index.ts`. */
import type { RemovalState } from '../removal/state.ts'

export interface RemovalMemberView {
  location: string
  kind: string
  nativeID: string
  immutableID: string
  /**
   * gone: deletion verified; missing: a lookup by id does not find it, and no action of this installation explains that; left: anything
   * else.
   */
  state: 'left' | 'gone' | 'missing'
}
export interface RemovalView {
  id: string
  state: RemovalState
  version: number
  project: string
  backend: string
  provider: string
  scope: string
  location: string
  name: string
  ref: string
  instanceID: string
  leaseID: string | null
  /** The owner of its lease. */
  owner: string | null
  ownerName?: string
  cause: string
  openedAt: string
  ageSeconds: number
  failures: number
  /** Why it is not progressing, or its last failure. */
  reason: string | null
  retryAt: string | null
  heldBy: string | null
  /** It waits for its account's rate limit until then. */
  waitsUntil: string | null
  /** It needs manual review, has failed three times in a row, or was accepted an hour ago and is not verified. */
  stuck: boolean
  nextStep: string
  /** When a backstop that nothing postpones destroys the machine and its disk. */
  destroyedAt?: string
  /** In deletion order; empty if none is bound yet. */
  members: RemovalMemberView[]
  /** Identifies exactly the state shown here. An operator passes it to acknowledge an absence or close the removal. */
  fingerprint: string
  /** The resources whose deletion is not verified; empty if there are none or they are unknown. */
  left: string[]
  /** When `left` was last read from the provider; null if it comes from the records. */
  leftSeenAt: string | null
  /** What is missing without an explanation, each as `kind native-id`. */
  missing: string[]
  closedAt: string | null
  closedBy: string | null
  closedReason: string | null
}
