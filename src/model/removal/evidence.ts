/** The evidence for a removal. It is stored with the removal and each intent, because findings and events expire and a receipt must not. */
import type { FactSource } from '../sweep/evidence.ts'
import type { SweepSnapshot } from './fresh-protection.ts'
import type { Proof } from '../sweep/ownership.ts'

/** A plan has none if it was within the limits, or an older version started it. */
export interface PlanApproval {
  by: string
  /** May be empty. */
  reason: string
  at: number
  /** A token's name, or `system` for a sweep that exceeded the limits. */
  madeBy: string
}

export interface FoundEvidence {
  /** The reason code of the verdict. */
  reason: string
  finding: string | null
  fingerprint: string
  /** The first and last listing that showed this fingerprint, and the number of complete listings that did. */
  firstSeenAt: number
  lastSeenAt: number
  timesSeen: number
  sweep: string
  /** When the sweep's listing began. */
  listedAt: number
  /** The listing's coverage of the resource's location. */
  coverage: { location: string; kind: string; state: string; resources: number }[]
  /** `id` ends in the SHA-256 of the plan's contents. */
  plan: { id: string; size: number; approval?: PlanApproval } | null
  /** The plan showed that the machine had been started after it was seen stopped. */
  restarted?: true
  /** Missing if an older version ordered the removal. */
  members?: readonly SweepSnapshot[]
  /** Each member's matching tags and immutable attribute (I6). */
  proofs: readonly Proof[]
  facts: readonly { fact: string; source: FactSource; at: number | null }[]
}

/** Why `cleanup` ordered the removal of a direct lease. */
export interface DirectEvidence {
  why: string
  claimRevision: string
  /** The time against which its labels were evaluated. */
  at: number
}

/** The machine of an active lease was found to be gone, or to have ended for good. */
export interface VanishedEvidence {
  /** The provider's reason for terminating it, if it gave one. */
  reason: string | null
}

/** The actor of automatic actions. No token can have this name. */
export const systemActor = 'system'

export interface RemovalEvidence {
  /** A token's name, or `system`. */
  orderedBy: string
  /** What that person gave as the reason for a stop. */
  reason?: string
  found?: FoundEvidence
  direct?: DirectEvidence
  vanished?: VanishedEvidence
}
