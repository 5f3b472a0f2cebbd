/** The audit, its chain, and receipts. */
import { Type } from 'typebox'
import { removalStates } from '../../model/removal/state.ts'
import {
  anything,
  closed,
  component,
  described,
  flag,
  limit,
  may,
  objectOrNull,
  oneOf,
  ref,
  text,
  textOrNull,
  time,
  timeOrNull,
  whole,
  wholeOrNull,
} from './kinds.ts'

const kind = oneOf(['intent', 'outcome', 'proof', 'operator'], {
  description:
    "intent: a call is about to be made; outcome: the provider's response; proof: a deletion was verified; operator: an operator changed a safety control.",
})

const point = (description: string) => may(text({ pattern: '^\\d{1,15}:[0-9a-fA-F]{64}$', 'x-expected': 'SEQ:HASH', description }))

export const auditQuery = closed({
  removal: may(text({ minLength: 1, description: 'Filter by removal.' })),
  project: may(text({ minLength: 1, description: 'Filter by project.' })),
  limit: limit(),
})
export const verifyQuery = closed({
  from: point('The last record already verified, to continue from. Default: from the beginning.'),
  expect: point('An externally stored checkpoint: the chain must have this hash at this sequence number.'),
  limit: may(whole({ minimum: 1, maximum: 1_000_000, default: 100_000, description: 'The maximum number of records to verify.' })),
})
export const defaultVerifyLimit = 100_000
export const receiptKey = closed({
  key: text({
    minLength: 1,
    description:
      'A removal, a lease by id or slug, an instance, an attempt, a ref, a finding, or `provider/location/native-id` (URL-encoded).',
  }),
})

const seqOrNull = () => wholeOrNull({ description: 'The position in the chain; null: not yet in the hash chain.' })

export const AuditRecord = component(
  'AuditRecord',
  {
    id: text(),
    seq: seqOrNull(),
    at: time(),
    kind,
    intentID: textOrNull({ description: 'For an outcome, the intent that it completes.' }),
    removalID: textOrNull(),
    project: textOrNull(),
    scope: textOrNull(),
    ref: textOrNull(),
    actor: text(),
    body: anything(),
    hash: textOrNull({ description: 'SHA-256 of the previous hash and this record.' }),
  },
  'A deletion intent, a deletion outcome or an operator action. Retained permanently.',
)

const ChainPoint = Type.Object({ seq: whole(), hash: text() }, { description: 'A position in the chain, with its hash.' })
const problems = [
  'changed',
  'gap',
  'truncated',
  'beyond-head',
  'not-as-expected',
  'outcome-without-intent',
  'gone-without-outcome',
  'removal-missing',
  'unsealed',
] as const

const problem = objectOrNull(
  {
    what: oneOf(problems),
    seq: wholeOrNull({ description: 'The first broken position; null if the chain itself is intact.' }),
    recordID: textOrNull(),
    message: text(),
  },
  'The first break in the chain; null: none.',
)

export const AuditVerification = component(
  'AuditVerification',
  {
    ok: flag({ description: 'The checked records have no errors.' }),
    complete: flag({ description: 'true: the end of the chain was reached; false: continue with `from` set to `to`.' }),
    from: described(ChainPoint, 'The start of the verified range, whose hash is taken as given.'),
    to: ChainPoint,
    head: described(ChainPoint, 'The stored chain head.'),
    sealedAt: timeOrNull(),
    checked: whole({ description: 'How many records were checked.' }),
    problem,
    dangling: Type.Array(
      Type.Object({
        seq: whole(),
        recordID: text(),
        at: time(),
        removalID: textOrNull(),
        removalState: described(
          Type.Unsafe<(typeof removalStates)[number] | null>({ enum: [...removalStates, null] }),
          'null: there is no such removal.',
        ),
      }),
      { description: 'The first 100 intents with no recorded outcome. The results of those calls are unknown.' },
    ),
    danglingCount: whole(),
    unsealed: described(
      Type.Object({ count: whole(), oldestAt: timeOrNull() }),
      'Records that are not in the chain yet. `count` is capped at 10 000.',
    ),
  },
  'The result of verifying the audit hash chain.',
)

export const ReceiptRecord = component(
  'ReceiptRecord',
  {
    id: text(),
    kind,
    at: time(),
    seq: seqOrNull(),
    hash: textOrNull(),
    chain: oneOf(['verified', 'broken', 'cut', 'unsealed'], {
      description:
        'verified: its hash matches the previous record and its own text; broken: it does not; cut: the previous record is missing; unsealed: it is not in the chain yet.',
    }),
  },
  'An audit record and the result of its hash check.',
)

export const ReceiptResource = component(
  'ReceiptResource',
  { location: text(), kind: text(), nativeID: text(), immutableID: text() },
  'A resource as recorded when it was bound or read.',
)

const found = objectOrNull(
  {
    reason: text(),
    reasonText: text(),
    findingID: textOrNull(),
    fingerprint: text(),
    firstSeenAt: time(),
    lastSeenAt: time(),
    timesSeen: whole(),
    sweepID: text({ description: 'The sweep whose report lists the resource.' }),
    listedAt: time(),
    coverage: Type.Array(Type.Object({ location: text(), kind: text(), state: text(), resources: whole() }), {
      description: 'The cells that it was listed in.',
    }),
    certificate: objectOrNull({ outcome: textOrNull(), guard: textOrNull() }, 'Null: no longer retained.'),
    planID: textOrNull(),
    planSize: wholeOrNull(),
    planApproval: objectOrNull(
      { approvedBy: text(), approvedAt: time(), reason: textOrNull(), madeBy: text(), madeByName: Type.Optional(text()) },
      'Who approved the plan. Null: the plan was within the limits, or the approver was not recorded.',
    ),
    proofs: Type.Array(Type.Object({ resource: text(), attemptID: text(), by: text(), text: text() })),
    facts: Type.Array(Type.Object({ fact: text(), source: text(), at: timeOrNull() })),
  },
  'The evidence that the sweep was based on; null: the removal was not started by a sweep.',
)

const ReceiptCall = Type.Object({
  at: time(),
  resource: ref(ReceiptResource),
  fence: wholeOrNull(),
  readState: textOrNull({ description: 'What the read just before the call showed.' }),
  readTags: objectOrNull(
    { ref: textOrNull(), installation: textOrNull(), attempt: textOrNull() },
    'The tags read immediately before the call.',
  ),
  earlierGround: objectOrNull(
    { cause: text(), orderedBy: text(), found },
    'The basis for this call, if the removal later resumed on a different basis. Null: the same as the removal’s.',
  ),
  intent: ref(ReceiptRecord),
  answer: objectOrNull(
    {
      at: time(),
      kind: text(),
      detail: textOrNull(),
      requestID: textOrNull(),
      request: Type.Optional(
        oneOf(['none', 'redundant'], {
          description: 'The resource was already gone or being deleted, so no request was sent, or it changed nothing.',
        }),
      ),
      record: ref(ReceiptRecord),
    },
    'Null: unknown.',
  ),
})

export const ReceiptRemoval = component(
  'ReceiptRemoval',
  {
    removalID: text(),
    state: oneOf(removalStates),
    result: may(text({ description: 'The verdict in a sentence, for display only.' })),
    verdict: oneOf(['deleted', 'hidden', 'gone', 'already-absent', 'called', 'not-called', 'unknown'], {
      description:
        'deleted: a call was accepted, and absence is verified; hidden: the provider hid the resource instead of deleting it; gone: calls were made, none is known to have been accepted, and absence is verified; already-absent: absence is verified without any call; called: calls were made, and nothing is verified; not-called: no call was made; unknown: some of its audit records are missing.',
    }),
    summary: text(),
    name: text(),
    ref: text(),
    project: text(),
    backend: text(),
    provider: text(),
    scope: text(),
    location: text(),
    instanceID: text(),
    leaseID: textOrNull(),
    attemptID: text(),
    attemptNumber: wholeOrNull(),
    cause: text(),
    causeText: text(),
    orderedBy: textOrNull({ description: 'A token’s name, or `system`; null: not recorded.' }),
    orderedAt: time(),
    reason: may(text({ description: 'The reason that was given with the stop.' })),
    leaseOwner: may(text()),
    resources: Type.Array(ref(ReceiptResource)),
    found,
    calls: Type.Array(ReceiptCall),
    proofs: Type.Array(Type.Object({ at: time(), resource: ref(ReceiptResource), proof: text(), record: ref(ReceiptRecord) })),
    goneAt: timeOrNull(),
    open: Type.Array(text(), { description: 'Facts that are still pending or were never recorded.' }),
    missing: Type.Array(text(), { description: 'Expected audit records that are missing.' }),
    absences: Type.Array(text(), { description: 'Members that are gone without a confirmed delete call, each with its cause if known.' }),
    endedBefore: Type.Optional(
      text({ description: "The provider's reason, if the box had ended before Leasehold requested any deletion." }),
    ),
    volumesLeft: Type.Optional(
      Type.Array(text(), { description: 'For a Swarm removal: the volumes that it does not delete, each with the reason.' }),
    ),
  },
  'One removal: its basis, its provider calls and how the deletion was verified.',
)

export const Receipt = component(
  'Receipt',
  {
    key: text(),
    subject: text(),
    project: textOrNull(),
    at: time(),
    whole: flag({ description: 'All expected records are present, and the hash of every record in the chain is verified.' }),
    summary: text({ description: 'One sentence that summarizes all removals.' }),
    removals: Type.Array(ref(ReceiptRemoval), { description: 'Newest first, at most 50; empty: no removal was ever requested.' }),
    discards: may(
      Type.Array(Type.Object({ at: time(), by: text(), reason: text(), record: ref(ReceiptRecord) }), {
        description: 'Decisions to delete it although it was kept, oldest first.',
      }),
    ),
  },
  'The audit trail of a resource’s deletions.',
)

export const auditComponents = [AuditRecord, AuditVerification, ReceiptRecord, ReceiptResource, ReceiptRemoval, Receipt]
