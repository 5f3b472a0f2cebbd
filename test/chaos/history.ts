/** The record of a chaos run: the responses that clients got, and the final state of the database, the feed and the machine. */
import type { UnaskedEnd } from './replica.ts'

/** One client's requests and responses for one lease. Times are ISO 8601, as the coordinators returned them. */
export interface Told {
  lease: string
  /** A create returned the lease, so it must not be lost. */
  created: boolean
  /** A response showed it as active. */
  active: boolean
  /** The latest expiry that a heartbeat or create response promised. */
  aliveUntil: string | null
  released: boolean
  cancelled: boolean
  /** The ids returned for its idempotency key. */
  ids: string[]
  /** A response showed it as ended. */
  over: boolean
  /** A later response showed it as live. */
  revived: string | null
  /** Its box was absent right after a response showed the lease as active. */
  boxMissing: string | null
}

export interface LeaseFact {
  id: string
  state: string
  createdAt: number
  lastTouchedAt: number
  ttlSeconds: number
  idleSeconds: number
  endedAt: number | null
  failureCode: string | null
  instance: string
}

export interface EventFact {
  id: string
  /** null: it has no number. */
  seq: number | null
  at: number
  code: string
  /** The ids of its targets. */
  targets: string[]
}

export interface RemovalFact {
  id: string
  attempt: string
  instance: string
  lease: string | null
  state: string
  cause: string
  openedAt: number
}

export interface AttemptFact {
  id: string
  instance: string
  outcome: string
}

export interface InstanceFact {
  id: string
  state: string
  /** The attempt that made its box; null: it never had one. */
  attempt: string | null
}

export interface History {
  told: Told[]
  leases: LeaseFact[]
  instances: InstanceFact[]
  attempts: AttemptFact[]
  removals: RemovalFact[]
  /** The feed at the end, by number. */
  events: EventFact[]
  /** The events that a follower received during the run, from changing replicas. */
  followed: { seq: number; id: string }[]
  /** The names of created resources that still exist. */
  left: string[]
  /** Problems found by verifying the audit chain. */
  audit: string[]
  /** Provider calls that match no recorded attempt. */
  strangers: string[]
  ends: UnaskedEnd[]
  /** Answers that no fault explains. */
  unexpected: string[]
}
