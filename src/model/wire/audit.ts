/** API types for the audit log, its hash chain and receipts. See `index.ts`. */
import type { RemovalState } from '../removal/state.ts'

/**
 * intent: a call is about to be made; outcome: the provider's response; proof: a deletion was verified; operator: an operator changed a
 * safety control.
 */
export type AuditKind = 'intent' | 'outcome' | 'proof' | 'operator'
export const auditKinds: readonly AuditKind[] = ['intent', 'outcome', 'proof', 'operator']
export interface AuditRecordView {
  id: string
  /** Its position in the chain; null if it is not sealed yet. */
  seq: number | null
  at: string
  kind: AuditKind
  /** For an outcome: its intent. */
  intentID: string | null
  removalID: string | null
  project: string | null
  scope: string | null
  ref: string | null
  actor: string
  body: Record<string, unknown>
  /** The hex SHA-256 of the previous hash and this record. */
  hash: string | null
}
/** A position in the chain, with its hash. */
export interface AuditPointView {
  seq: number
  hash: string
}
export type AuditProblem =
  | 'changed'
  | 'gap'
  | 'truncated'
  | 'beyond-head'
  | 'not-as-expected'
  | 'outcome-without-intent'
  | 'gone-without-outcome'
  | 'removal-missing'
  | 'unsealed'
export interface AuditProblemView {
  what: AuditProblem
  /** The first broken position; null if the chain itself is intact. */
  seq: number | null
  recordID: string | null
  message: string
}
/** An intent without an outcome: the result of that call is unknown. */
export interface AuditDanglingView {
  seq: number
  recordID: string
  at: string
  removalID: string | null
  /** null: there is no such removal. */
  removalState: RemovalState | null
}
export interface AuditVerificationView {
  /** No problem was found in the checked range. */
  ok: boolean
  /** The end of the chain was reached. */
  complete: boolean
  /** The start of the verified range, whose hash is taken as given. */
  from: AuditPointView
  to: AuditPointView
  /** The stored chain head. */
  head: AuditPointView
  sealedAt: string | null
  /** How many records were checked. */
  checked: number
  problem: AuditProblemView | null
  /** The first 100. */
  dangling: AuditDanglingView[]
  danglingCount: number
  /** Records that are not in the chain yet. `count` is capped at 10 000. */
  unsealed: { count: number; oldestAt: string | null }
}
/** One audit record in a receipt, with the state of the chain at that record. */
export interface ReceiptRecordView {
  id: string
  kind: AuditKind
  at: string
  seq: number | null
  hash: string | null
  /**
   * verified: its hash matches the previous record and its own text; broken: it does not; cut: the previous record is missing; unsealed: it
   * is not in the chain yet.
   */
  chain: 'verified' | 'broken' | 'cut' | 'unsealed'
}
export interface ReceiptResourceView {
  location: string
  kind: string
  nativeID: string
  immutableID: string
}
/** The evidence on which a sweep ordered a removal. */
export interface ReceiptFoundView {
  reason: string
  reasonText: string
  findingID: string | null
  fingerprint: string
  firstSeenAt: string
  lastSeenAt: string
  timesSeen: number
  /** The sweep whose report names it. */
  sweepID: string
  listedAt: string
  /** The cells that it was listed in. */
  coverage: { location: string; kind: string; state: string; resources: number }[]
  /** From that sweep report, if it is still kept. */
  certificate: { outcome: string | null; guard: string | null } | null
  planID: string | null
  planSize: number | null
  /** Who approved the plan and who made it. Null if it needed no approval, or this was not recorded. */
  planApproval: { approvedBy: string; approvedAt: string; reason: string | null; madeBy: string; madeByName?: string } | null
  proofs: { resource: string; attemptID: string; by: string; text: string }[]
  facts: { fact: string; source: string; at: string | null }[]
}
export interface ReceiptCallView {
  at: string
  resource: ReceiptResourceView
  fence: number | null
  /** What the read just before the call showed. */
  readState: string | null
  readTags: { ref: string | null; installation: string | null; attempt: string | null } | null
  /** The call's own cause, if the removal was later resumed for a different one; otherwise null. */
  earlierGround: { cause: string; orderedBy: string; found: ReceiptFoundView | null } | null
  intent: ReceiptRecordView
  /** Null if the result is unknown. */
  answer: { at: string; kind: string; detail: string | null; requestID: string | null; record: ReceiptRecordView } | null
}
export interface ReceiptProofView {
  at: string
  resource: ReceiptResourceView
  proof: string
  record: ReceiptRecordView
}
/**
 * deleted: a call was accepted, and absence is verified; gone: calls were made, none is known to have been accepted, and absence is
 * verified; already-absent: absence is verified without any call; called: calls were made, and nothing is verified; not-called: no call was
 * made; unknown: some of its audit records are missing.
 */
export type ReceiptVerdict = 'deleted' | 'gone' | 'already-absent' | 'called' | 'not-called' | 'unknown'
export interface ReceiptRemovalView {
  removalID: string
  state: RemovalState
  verdict: ReceiptVerdict
  summary: string
  name: string
  ref: string
  project: string
  backend: string
  provider: string
  scope: string
  location: string
  instanceID: string
  leaseID: string | null
  attemptID: string
  attemptNumber: number | null
  cause: string
  causeText: string
  /** Null if it was opened by a version that did not record this. */
  orderedBy: string | null
  orderedAt: string
  resources: ReceiptResourceView[]
  found: ReceiptFoundView | null
  calls: ReceiptCallView[]
  proofs: ReceiptProofView[]
  goneAt: string | null
  /** What is still unresolved, or was never recorded. */
  open: string[]
  /** Required records that are missing. */
  missing: string[]
  /** Members that are gone without a confirmed delete call, each with what is known about the cause. */
  absences: string[]
}
export interface ReceiptDiscardView {
  at: string
  by: string
  reason: string
  record: ReceiptRecordView
}
export interface ReceiptView {
  key: string
  subject: string
  project: string | null
  at: string
  /** Every required record exists, and every sealed one is verified. */
  whole: boolean
  /** One sentence that summarizes all removals. */
  summary: string
  /** Newest first. Empty: no removal was ever ordered. */
  removals: ReceiptRemovalView[]
  /** Oldest first. Missing from older coordinators, and for a Swarm release. */
  discards?: ReceiptDiscardView[]
}
