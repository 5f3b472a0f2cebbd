/** The result of listing and classifying the resources of one backend. */
import type { Expectation, Inventory } from '../../model/sweep/inventory.ts'
import type { VerdictReason } from '../../model/sweep/verdict-reasons.ts'
import type { Judged } from './judge-all.ts'
import type { Listing } from './listing.ts'
import type { StillTold } from './shown.ts'
import type { Vanished } from './vanished.ts'

export interface Inspected {
  kind: 'inspected'
  scope: string
  /** The account in the provider's words. */
  account: string
  listing: Listing
  inventory: Inventory
  judged: Judged[]
  vanished: Vanished[]
  /** What was told of before and is not listed as ours. */
  stillTold: StillTold
  verdicts: Partial<Record<VerdictReason, number>>
  /** Groups that are proved ours, the tracked ones included: what a copy of our tags adds raises no limit (I8). */
  oursInScope: number
  /** With those of which nobody knows. */
  mayBeOurs: number
  expected: number
  seen: number
  /** What the guard on counts was asked. */
  counts: Expectation
}
