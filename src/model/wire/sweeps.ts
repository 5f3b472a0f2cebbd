/** API types for sweeps, plans and explanations. See `index.ts`. */
import type { PlanState } from '../sweep/plans.ts'

export interface SweepCellView {
  location: string
  kind: string
  state: 'complete' | 'partial' | 'denied'
  /** Why it is partial, or which permission is missing. */
  why: string | null
  pages: number
  resources: number
  /** The time up to which the cell is verifiably covered; null if it never was. A denied cell keeps its earlier value. */
  cleanAt: string | null
  /**
   * The hash of its last page: SHA-256 of the previous hash (empty at first) and each immutable id after a newline. Null if no page
   * arrived.
   */
  pageChain: string | null
  /** The result of the permission probe just before the listing; null if there was none. */
  probe: 'allowed' | 'denied' | null
}
export interface SweepPlanView {
  /** begin: within the limits; wait: beyond them, so nothing starts. */
  kind: 'begin' | 'wait'
  id: string | null
  /** The targets to delete, as `provider/location/native-id`. */
  removals: string[]
  /** How many more wait. */
  waiting: number
  why: string | null
  whatToDo: string | null
}
/** A group that a plan would delete, with the evidence. */
export interface PlannedRemoval {
  /** `provider/location/native-id` of the group's leader. */
  target: string
  provider: string
  kind: string
  rule: string
  fingerprint: string
  /** Each member's provider state at the time; missing in plans of older versions. */
  states?: string
  name: string
  ref: string
  findingID: string | null
  firstSeenAt: string
  lastSeenAt: string
  timesSeen: number
  /** Why it may be deleted; missing in plans of older versions. */
  why?: string
  proof: string[]
}
export interface PlanView {
  /** `pl_` and the SHA-256 of its entries. */
  id: string
  project: string
  backend: string
  provider: string
  scope: string
  state: PlanState
  /** The limit that it exceeds; null if an operator requested the plan. */
  why: string | null
  removals: PlannedRemoval[]
  /** Targets that are neither started nor dropped yet. */
  pending: string[]
  /** Targets that changed or got a hold before they could start. */
  dropped: string[]
  /** The dropped targets that a hold blocked, with that hold. */
  held: { target: string; by: string }[]
  /** For a plan that was just approved: what currently blocks its removals. For an outdated one: the plan that replaces it. */
  warning?: string
  /** The managed groups in the account when the plan was made. */
  oursInScope: number
  madeBy: string
  madeByName?: string
  madeAt: string
  seenAt: string
  approvedBy: string | null
  approvedAt: string | null
  approvalReason: string | null
  settledAt: string | null
}
export interface HeldBackView {
  what: string
  /** Null if the block does not expire. */
  until: string | null
}
export interface SweepOrphanView {
  /** `provider/location/native-id` of the group's leader. */
  target: string
  name: string
  reason: string
  findingID: string | null
  /** Its removal, once one is open. */
  removalID: string | null
  eligibleAt: string | null
  heldBack: HeldBackView[]
}
/** A resource with Leasehold's labels that this database cannot claim. */
export interface UntrackedView {
  /** `provider/location/native-id` of the group's leader. */
  target: string
  kind: string
  name: string
  why: 'no-ref' | 'unknown-ref' | 'other-installation'
  /** These two come from its labels, and are not verified. */
  installation: string | null
  owner: string | null
  /** The later of its expiry label and its newest backstop, if that has passed. */
  expiredAt: string | null
}
export interface UntrackedListView {
  count: number
  /** At most 100, the longest expired first. */
  resources: UntrackedView[]
  /** Why resources without a ref may be missing. */
  error: string | null
}
/** One sweep of one backend, with its report. */
export interface SweepView {
  /** Null if no sweep has ended yet, or for a dry run, which is not stored. */
  id: string | null
  project: string
  backend: string
  /** null: the backend is gone. */
  provider: string | null
  scope: string | null
  mode: 'report' | 'delete' | 'off'
  /** pending: requested and not finished yet. */
  state: 'ended' | 'pending' | 'dry-run'
  /** Why it listed. */
  reasons: string[]
  startedAt: string | null
  endedAt: string | null
  outcome: 'clean' | 'unsettled' | 'failed' | null
  /** Why it is not clean. */
  why: string[]
  error: string | null
  /** `passed`, or why the inventory sanity check failed. */
  guard: string | null
  /** The coverage matrix: absence is concluded from complete cells only. */
  cells: SweepCellView[]
  counts: { listed: number; expected: number; seen: number; groups: number; oursInScope: number }
  /** The number of groups for each reason code, without the plainly tracked ones. */
  verdicts: Record<string, number>
  /** Null if there was nothing to delete, or in report mode. */
  plan: SweepPlanView | null
  /** The open orphans and what blocks each; null for an earlier sweep. */
  orphans: SweepOrphanView[] | null
  /** Missing if nothing was listed, and in reports of older versions. */
  untracked?: UntrackedListView
}
export interface ExplanationNodeView {
  fact: string
  /** The source of the fact. */
  source: string
  /** When the fact began or was observed; null if it has no timestamp. */
  at: string | null
  children: ExplanationNodeView[]
}
export interface ExplanationView {
  key: string
  /** The type of object that the key names. */
  type: string
  subject: string
  project: string | null
  verdict: string
  /** The reason code of a sweep's verdict. */
  reason: string | null
  /** When this explanation was generated, by the database's clock. */
  at: string
  tree: ExplanationNodeView
  heldBack: HeldBackView[]
  /** What would change this verdict. */
  change: string
}
