/** The result of listing and classifying the resources of one backend. */
import type { Expectation, Inventory } from '../../model/sweep/inventory.ts'
import type { VerdictReason } from '../../model/sweep/verdict-reasons.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { Classified } from './classify.ts'
import type { Listing } from './listing.ts'
import type { Rechecks } from '../reports/member-snapshot.ts'
import type { Untracked } from './untracked.ts'
import type { Vanished } from './vanished.ts'

export interface Inspected {
  kind: 'inspected'
  scope: string
  /** The provider's name for the account. */
  account: string
  listing: Listing
  inventory: Inventory
  classified: Classified[]
  vanished: Vanished[]
  untracked: Untracked
  /** Earlier findings whose resources are not listed as managed. */
  rechecks: Rechecks
  /** The ids of the findings whose leader a lookup found gone. */
  gone: readonly string[]
  /** The refs that needed approval, and whose members are all gone or in use again. */
  endedWaits: readonly string[]
  /** Findings from reads of boxes, whose conflict a repeated read no longer shows. */
  endedConflicts: FindingRow[]
  verdicts: Partial<Record<VerdictReason, number>>
  /** The groups among these that need review, without orphans. */
  forReview: Partial<Record<VerdictReason, number>>
  /** Groups with verified ownership, tracked ones included. Copied tags must not raise a limit. */
  oursInScope: number
  /** Also counts groups whose ownership is unknown. */
  mayBeManaged: number
  expected: number
  seen: number
  /** The input of the inventory sanity check. */
  counts: Expectation
}
