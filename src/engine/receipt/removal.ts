/** One removal in a receipt. */
import { counted } from '../../lib/counted.ts'
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import { ownCalls } from '../../model/removal/credit.ts'
import { unknownCause } from '../../model/removal/missing-member.ts'
import { removalStateTexts } from '../../model/removal/state.ts'
import { proofTexts } from '../../model/sweep/ownership.ts'
import type { FoundEvidence, PlanApproval, RemovalEvidence } from '../../model/removal/evidence.ts'
import { reasonText, type ReasonOf } from '../../model/sweep/verdict-reasons.ts'
import type {
  ReceiptCallView,
  ReceiptFoundView,
  ReceiptProofView,
  ReceiptRecordView,
  ReceiptRemovalView,
  ReceiptResourceView,
  ReceiptVerdict,
} from '../../model/wire/audit.ts'
import { type AttemptRow, identityOf } from '../../store/attempts.ts'
import { bodyOf, type AuditRecord } from '../../store/audit.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { SweepRow } from '../../store/sweeps.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import type { RemovalCause } from '../remove/request.ts'
import { baselineOf, boundMembers, goneOf, namesIn } from '../../model/removal/record.ts'
import { keyOf, membersOf } from './resolve.ts'
import type { LeaseFacts } from './lease-facts.ts'
import { missingRecords } from './missing-records.ts'
import { detailOf, evidenceIn, inner, numberIn, resourceIn, textIn, endReasonOf } from './record-fields.ts'
import type { Chained } from './verify-chain.ts'

export interface ReceiptInput {
  removal: RemovalRow
  evidence: RemovalEvidence | null
  lease: LeaseFacts
  /** The removal's own audit records, oldest first. */
  records: readonly AuditRecord[]
  /** Verification records of other removals of the same attempt. */
  siblingProofs: readonly AuditRecord[]
  chained: Chained
  attempt: AttemptRow | undefined
  /** The sweeps that ordered or resumed the removal, by id, if their rows still exist. */
  sweeps: ReadonlyMap<string, SweepRow>
}

const causes: Record<Exclude<RemovalCause, ReasonOf<'orphan'>>, string> = {
  released: 'the lease was released',
  expired: 'the lease expired',
  cancelled: 'creation was cancelled',
  'create-interrupted': 'the create did not complete',
  leftover: 'an earlier create attempt left the resource behind',
  vanished: 'the machine vanished during its lease',
  'box-ended': 'the box ended during its lease, and could not run again',
  'account-lost': 'an approver closed the box because its account was out of reach',
  admin: 'an administrator released the lease',
  'wipe-failed': 'the wipe after its last lease could not be verified',
  'fleet-died': 'the box died while idle in its fleet',
  'host-idle': 'the dedicated host was idle for a grace period, after its minimum allocation period',
  'host-released': 'an administrator released the dedicated host',
  'host-vanished': 'the dedicated host no longer exists',
  'fleet-surplus': 'the fleet exceeded its target size',
  'fleet-deleted': 'the fleet was deleted',
  'fleet-outdated': "the fleet's image or type changed",
  'fleet-replaced': 'an operator asked the fleet to replace the box',
  'fleet-old': 'the box reached its maximum age in the fleet',
}
/** Empty if this version does not know the cause. */
const causeText = (cause: string): string => (Object.hasOwn(causes, cause) ? causes[cause as keyof typeof causes] : reasonText(cause))

const causeTextOf = ({ removal: { cause }, evidence, attempt, lease }: ReceiptInput): string => {
  if (cause === 'expired' && evidence?.direct) return `${evidence.direct.why}; claim revision ${evidence.direct.claimRevision}`
  if (cause === 'expired' && lease.clock) return `${causeText(cause)} at its ${lease.clock === 'ttl' ? 'TTL' : 'idle timeout'}`
  if (cause === 'create-interrupted' && attempt?.error) return `${causeText(cause)}: ${redact(attempt.error)}`
  return causeText(cause)
}

const recordOf = (chained: Chained, record: AuditRecord): ReceiptRecordView => chained.get(record.id) as ReceiptRecordView

const tagsIn = (read: Record<string, unknown>, attempt: AttemptRow | undefined): ReceiptCallView['readTags'] => {
  if (read['tags'] === undefined) return null
  const tags = inner(read, 'tags')
  const token = tags['attempt']
  // Show the attempt's id instead of its token.
  const named = typeof token !== 'string' ? null : token === attempt?.token ? attempt.id : 'another attempt'
  return { ref: textIn(tags, 'ref'), installation: textIn(tags, 'installation'), attempt: named }
}

const earlierEvidenceOf = (intent: AuditRecord, input: ReceiptInput): ReceiptCallView['earlierGround'] => {
  const then = evidenceIn(intent)
  if (then === null || JSON.stringify(then) === JSON.stringify(input.evidence)) return null
  const cause = textIn(bodyOf(intent), 'cause') ?? 'unreadable'
  return { cause, orderedBy: then.orderedBy, found: then.found ? foundView(then.found, input) : null }
}

const callsOf = (input: ReceiptInput): ReceiptCallView[] => {
  const { records, chained, attempt } = input
  const answers = new Map(records.filter((record) => record.kind === 'outcome').map((record) => [record.intent_id, record]))
  return records
    .filter((record) => record.kind === 'intent')
    .map((intent) => {
      const body = bodyOf(intent)
      const read = inner(body, 'read')
      const answer = answers.get(intent.id)
      const answered = answer && bodyOf(answer)
      const request = answered?.['request']
      return {
        at: iso(intent.at),
        resource: resourceIn(inner(body, 'identity')),
        fence: numberIn(body, 'fence'),
        readState: textIn(read, 'state'),
        readTags: tagsIn(read, attempt),
        earlierGround: earlierEvidenceOf(intent, input),
        intent: recordOf(chained, intent),
        answer:
          answer && answered
            ? {
                at: iso(answer.at),
                kind: textIn(answered, 'kind') ?? 'unreadable',
                detail: detailOf(answered),
                requestID: textIn(answered, 'requestId'),
                ...((request === 'none' || request === 'redundant') && { request }),
                record: recordOf(chained, answer),
              }
            : null,
      }
    })
}

const proofView = (chained: Chained, record: AuditRecord): ReceiptProofView => {
  const body = bodyOf(record)
  return {
    at: iso(record.at),
    resource: resourceIn(inner(body, 'absent')),
    proof: textIn(body, 'proof') ?? 'unreadable',
    record: recordOf(chained, record),
  }
}

const reportOf = (sweep: SweepRow | undefined): ReceiptFoundView['certificate'] => {
  if (!sweep) return null
  const report = sweep.certificate === null ? {} : (JSON.parse(sweep.certificate) as Record<string, unknown>)
  return { outcome: sweep.outcome, guard: textIn(report, 'guard') }
}

const approvalView = (given: PlanApproval | undefined): ReceiptFoundView['planApproval'] =>
  given === undefined
    ? null
    : { approvedBy: given.by, approvedAt: iso(given.at), reason: given.reason === '' ? null : redact(given.reason), madeBy: given.madeBy }

const foundView = (found: FoundEvidence, { sweeps }: ReceiptInput): ReceiptFoundView => ({
  reason: found.reason,
  reasonText: reasonText(found.reason),
  findingID: found.finding,
  fingerprint: found.fingerprint,
  firstSeenAt: iso(found.firstSeenAt),
  lastSeenAt: iso(found.lastSeenAt),
  timesSeen: found.timesSeen,
  sweepID: found.sweep,
  listedAt: iso(found.listedAt),
  coverage: found.coverage,
  certificate: reportOf(sweeps.get(found.sweep)),
  planID: found.plan?.id ?? null,
  planSize: found.plan?.size ?? null,
  planApproval: approvalView(found.plan?.approval),
  proofs: found.proofs.map((proof) => ({
    resource: `${proof.kind} ${proof.immutableId}`,
    attemptID: proof.attemptId,
    by: proof.by,
    text: proofTexts[proof.by] ?? proof.by,
  })),
  facts: found.facts.map(({ fact, source, at }) => ({ fact: redact(fact), source, at: isoOrNull(at) })),
})

const resourcesOf = ({ removal, attempt }: ReceiptInput): ReceiptResourceView[] => {
  // Resources that an earlier removal of the same attempt deleted appear in that removal's receipt.
  const before = new Set(baselineOf(removal)?.before)
  const members = membersOf(removal).filter((one) => !before.has(namesIn(removal)(one)))
  if (members.length > 0) return members.map(viewOf)
  if (!attempt || attempt.native_id === null) return []
  return [
    {
      location: attempt.location,
      kind: attempt.kind ?? 'resource',
      nativeID: attempt.native_id,
      immutableID: attempt.immutable_id ?? 'unknown',
    },
  ]
}

const wasAccepted = (call: ReceiptCallView): boolean => call.answer?.kind === 'accepted' || call.answer?.kind === 'gone'

const verdictOf = ({ removal, records }: ReceiptInput, calls: readonly ReceiptCallView[], missing: readonly string[]): ReceiptVerdict => {
  if (missing.length > 0) return 'unknown'
  if (removal.state !== 'gone') return calls.length > 0 ? 'called' : 'not-called'
  if (records.some((record) => record.kind === 'proof' && bodyOf(record)['hidden'] === true)) return 'hidden'
  if (calls.length === 0) return 'already-absent'
  return calls.some(wasAccepted) ? 'deleted' : 'gone'
}

const viewOf = ({ location, kind, nativeId, immutableId }: Omit<ResourceIdentity, 'scope' | 'facts'>): ReceiptResourceView => ({
  location,
  kind,
  nativeID: nativeId,
  immutableID: immutableId,
})

const isSame = (a: ReceiptResourceView, b: ReceiptResourceView): boolean =>
  a.location === b.location && a.kind === b.kind && a.immutableID === b.immutableID

/** The resources whose delete call was accepted, and those that the provider deletes with them. */
const deletedByCalls = (
  removal: RemovalRow,
  resources: readonly ReceiptResourceView[],
  calls: readonly ReceiptCallView[],
): ReceiptResourceView[] => {
  const members = boundMembers(removal)
  const asked = calls.filter(wasAccepted).map((call) => call.resource)
  const deleted = new Set(resources.filter((one) => asked.some((other) => isSame(one, other))))
  // Cascades are transitive: iterating a Set also visits the entries added meanwhile.
  for (const one of deleted) {
    const along = members.find((member) => isSame(one, viewOf(member)))?.takesAlong ?? []
    for (const other of resources) if (along.includes(other.nativeID)) deleted.add(other)
  }
  return resources.filter((one) => deleted.has(one))
}

/** Leaves out the calls for other members of the group, unless those delete one of the subjects by cascade. */
const callsFor = (
  removal: RemovalRow,
  resources: readonly ReceiptResourceView[],
  subjects: readonly ReceiptResourceView[],
  calls: readonly ReceiptCallView[],
): readonly ReceiptCallView[] => {
  if (subjects.length === resources.length) return calls
  const isSubject = (one: ReceiptResourceView): boolean => subjects.some((other) => isSame(one, other))
  return calls.filter((call) => [call.resource, ...deletedByCalls(removal, resources, [call])].some(isSubject))
}

/** The resources that the summary names. It leaves out those that others deleted and, for an unfinished removal, those already gone. */
const subjectsOf = (
  removal: RemovalRow,
  verdict: ReceiptVerdict,
  resources: readonly ReceiptResourceView[],
  calls: readonly ReceiptCallView[],
): { about: readonly ReceiptResourceView[]; byOthers: readonly ReceiptResourceView[] } => {
  const all = { about: resources, byOthers: [] }
  if (verdict === 'deleted') {
    const deleted = deletedByCalls(removal, resources, calls)
    return deleted.length === 0 ? all : { about: deleted, byOthers: resources.filter((one) => !deleted.includes(one)) }
  }
  if (verdict !== 'called') return all
  const proved = goneOf(removal).map(viewOf)
  const remaining = resources.filter((one) => !proved.some((gone) => isSame(one, gone)))
  return remaining.length === 0 ? all : { about: remaining, byOthers: [] }
}

/** Docker reports a box without its container as `remains`. Only the first read counts: a later one may follow a partly successful call. */
const lostContainer = ([first]: readonly ReceiptCallView[]): string[] =>
  first?.readState === 'remains'
    ? [`the container of ${first.resource.nativeID} was already gone; Leasehold's call was only for its network and volumes`]
    : []

/** A provider can list what it deletes as part of one resource, such as a box's services. */
const partsOf = ({ attempt }: ReceiptInput): string[] => {
  const parts = attempt && identityOf(attempt)?.facts['parts']
  return parts ? [`its parts included ${parts}`] : []
}

/** A call accounts for its own resource, and for those that were deleted with it: not for one that was already gone. */
const absencesOf = (
  removal: RemovalRow,
  resources: readonly ReceiptResourceView[],
  calls: readonly ReceiptCallView[],
  proofs: readonly ReceiptProofView[],
): string[] => {
  const isAccountedFor = ({ resource, record }: ReceiptProofView): boolean => {
    // Record ids are ordered by time.
    const causes = calls.filter((call) => isSame(call.resource, resource) || call.intent.id < record.id)
    return deletedByCalls(removal, resources, causes).some((one) => isSame(one, resource))
  }
  const unconfirmed = proofs.filter((proof) => !isAccountedFor(proof))
  const absentKinds = baselineOf(removal)?.absentKinds ?? []
  return [
    ...lostContainer(calls),
    ...unconfirmed.map(({ resource, proof }) => `${resource.kind} ${resource.nativeID}: ${proof}`),
    ...absentKinds.map((kind) => `${kind}: the group had none when the removal began; ${unknownCause}`),
  ]
}

const summaryOf = (
  removal: RemovalRow,
  verdict: ReceiptVerdict,
  what: string,
  calls: readonly ReceiptCallView[],
  proofs: readonly ReceiptProofView[],
  wasEnding: boolean,
): string => {
  const proof = proofs.at(-1)
  const proved = proof ? `absence verified at ${proof.at}: ${proof.proof}` : `absence verified at ${isoOrNull(removal.gone_at)}`
  const asked = `${counted(calls.length, 'call')}, the first at ${calls[0]?.at}`
  switch (verdict) {
    case 'deleted':
      return `${what} was deleted (${asked}); ${proved}`
    case 'hidden':
      return `${what} was hidden, not deleted, by the provider; checked at ${proof?.at}: ${proof?.proof}`
    case 'gone':
      return `${what} is gone, but it is unknown whether a Leasehold call deleted it (${asked}); ${proved}`
    case 'already-absent':
      return `nothing was deleted: ${what} was already ${wasEnding ? 'gone or being deleted' : 'gone, and no provider call was made'}; ${proved}`
    case 'called':
      if (calls.length === 0)
        return `part of the group is gone, but the provider was not asked to delete ${what}; the removal ${removalStateTexts[removal.state]}`
      return `deletion of ${what} was requested (${asked}) but is not verified; the removal ${removalStateTexts[removal.state]}`
    case 'not-called':
      return `nothing was deleted: the provider was not asked to delete ${what}; the removal ${removalStateTexts[removal.state]}`
    case 'unknown':
      return `the outcome for ${what} is unknown because audit records are missing; the removal ${removalStateTexts[removal.state]}`
  }
}

const openPoints = (input: ReceiptInput, calls: readonly ReceiptCallView[], proofs: readonly ReceiptProofView[]): string[] => {
  const { removal, records, chained, evidence } = input
  const row = removal.evidence === null ? null : JSON.stringify(JSON.parse(removal.evidence))
  const own = records.map((record) => recordOf(chained, record))
  const unsealed = own.filter((record) => record.chain === 'unsealed').length
  return [
    removal.state === 'gone'
      ? null
      : `the removal ${removalStateTexts[removal.state]}${removal.error === null ? '' : `: ${redact(removal.error)}`}`,
    removal.state === 'closed'
      ? `${removal.closed_by ?? 'an unknown user'} closed the removal without verifying deletion: ${redact(removal.closed_reason ?? '')}`
      : null,
    removal.state !== 'gone' && removal.held_by !== null ? `blocked by ${removal.held_by}` : null,
    removal.state !== 'gone' && removal.retry_at !== null ? `next retry at ${iso(removal.retry_at)}` : null,
    ...calls
      .filter((call) => call.answer === null)
      .map((call) => `the outcome of the call at ${call.at} is unknown: no response was recorded`),
    removal.state === 'gone' && proofs.length === 0 && removal.evidence === null
      ? 'no verification record exists: the version that verified the deletion did not write one'
      : null,
    evidence === null ? 'the version that opened the removal did not record who requested it or why' : null,
    row !== null && row !== JSON.stringify(evidence)
      ? 'the removal record and its audit records give different reasons; this receipt follows the audit records'
      : null,
    unsealed > 0 ? `${counted(unsealed, 'audit record')} ${unsealed === 1 ? 'is' : 'are'} saved but not yet in the hash chain` : null,
    ...own
      .filter((record) => record.chain === 'broken')
      .map((record) => `audit record ${record.seq} (${record.id}) failed verification: its content, hash or position was changed`),
  ].filter((one) => one !== null)
}

export const receiptOf = (input: ReceiptInput): ReceiptRemovalView => {
  const { removal, attempt, chained, evidence } = input
  const recorded = callsOf(input)
  const calls = ownCalls(recorded)
  const endedBefore = endReasonOf(input)
  const ended = endedBefore === null ? [] : [`the box had already ended: ${endedBefore}`]
  const own = input.records.filter((record) => record.kind === 'proof')
  const proofs = (own.length > 0 || removal.state !== 'gone' ? own : input.siblingProofs).map((record) => proofView(chained, record))
  const resources = resourcesOf(input)
  const missing = missingRecords(removal, input.records, input.siblingProofs, chained)
  const verdict = verdictOf(input, calls, missing)
  const { about, byOthers } = subjectsOf(removal, verdict, resources, calls)
  const namesOf = (some: readonly ReceiptResourceView[]): string => some.map((one) => `${one.kind} ${keyOf(removal, one)}`).join(', ')
  const what = resources.length === 0 ? `the box of ${removal.name}` : namesOf(about)
  const others = byOthers.length === 0 ? [] : [`no confirmed delete call for ${namesOf(byOthers)}`]
  const counting = verdict === 'called' ? callsFor(removal, resources, about, calls) : calls
  const reason = evidence?.reason ?? input.lease.reason
  const summary = summaryOf(removal, verdict, what, counting, proofs, recorded.length > calls.length)
  return {
    removalID: removal.id,
    state: removal.state,
    verdict,
    summary: [summary, ...ended, ...others, ...lostContainer(calls), ...partsOf(input)].join('; '),
    name: removal.name,
    ref: removal.ref,
    project: removal.project,
    backend: removal.backend,
    provider: removal.provider,
    scope: removal.scope,
    location: removal.location,
    instanceID: removal.instance_id,
    leaseID: removal.lease_id,
    attemptID: removal.attempt_id,
    attemptNumber: attempt?.number ?? null,
    cause: removal.cause,
    causeText: causeTextOf(input),
    orderedBy: evidence?.orderedBy ?? null,
    orderedAt: iso(removal.opened_at),
    ...(reason && { reason }),
    ...(input.lease.owner && { leaseOwner: input.lease.owner }),
    resources,
    found: evidence?.found ? foundView(evidence.found, input) : null,
    calls: recorded,
    ...(endedBefore !== null && { endedBefore }),
    proofs,
    goneAt: isoOrNull(removal.gone_at),
    open: openPoints(input, calls, proofs),
    missing,
    absences: absencesOf(removal, resources, calls, proofs),
  }
}
