/**
 * Verifies the audit log's hash chain by recomputing every hash. It is read-only, works in pages with constant memory, and returns the
 * position from which the caller can continue.
 */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { sha256 } from '../../../lib/sha256.ts'
import { giveWay } from '../../../lib/turns.ts'
import {
  chainStart,
  endProblem,
  expectationProblem,
  linkProblem,
  parsePoint,
  type ChainPoint,
  startProblem,
  type SealedText,
} from '../../../model/audit-chain.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { AuditDanglingView, AuditProblemView, AuditVerificationView } from '../../../model/wire/audit.ts'
import {
  answeredIntents,
  chainEnd,
  countUnsealed,
  hashesAt,
  knownIntents,
  removalsOfIntents,
  removalsWithoutRow,
  sealedAfter,
  type RemovalOfIntent,
} from '../../../store/audit-chain.ts'
import { bodyOf } from '../../../store/audit.ts'
import type { Session } from '../../../store/store.ts'
import { requireGlobalAdmin, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'

/** A page takes a few ms, so the API stays responsive. */
const pageSize = 250
const mostDangling = 100
const mostCounted = 10_000
/** Sealing normally takes seconds. */
const sealedWithinMs = 60_000

export interface VerifyInput {
  /** The last verified record, as `SEQ:HASH`. Missing: start at the beginning. */
  from?: string
  /** A checkpoint that was saved outside the database, as `SEQ:HASH`. */
  expect?: string
  /** The most records to verify in one call. */
  limit: number
}

const pointOf = (name: string, text: string | undefined): ChainPoint | null => {
  if (text === undefined) return null
  const point = parsePoint(text)
  if (point === null) throw new LeaseholdError('bad_request', `${name}: must be SEQ:HASH, a sequence number and a hash of 64 hex digits`)
  return point
}

/** The longest valid prefix after `before`, and the problem that ends it. */
const validPrefix = (before: ChainPoint, records: readonly SealedText[]): { good: SealedText[]; problem: AuditProblemView | null } => {
  let last = before
  const good: SealedText[] = []
  for (const record of records) {
    const problem = linkProblem(last, record, sha256)
    if (problem !== null) return { good, problem }
    good.push(record)
    last = { seq: record.seq, hash: record.hash }
  }
  return { good, problem: null }
}

interface Calls {
  dangling: AuditDanglingView[]
  problem: AuditProblemView | null
}

/**
 * The removal is gone, but has neither an outcome nor a verification record. Intents without evidence come from older versions, which
 * recorded less, and are exempt.
 */
const unexplained = (record: SealedText, removal: RemovalOfIntent | undefined): boolean =>
  removal?.state === 'gone' && !removal.explained && 'evidence' in bodyOf(record)

/** Intents without outcome, and outcomes without intent. */
const checkCalls = async (session: Session, records: readonly SealedText[]): Promise<Calls> => {
  const intents = records.filter((record) => record.kind === 'intent')
  const outcomes = records.filter((record) => record.kind === 'outcome')
  const known = await knownIntents(
    session,
    outcomes.flatMap((record) => (record.intent_id === null ? [] : [record.intent_id])),
  )
  const answered = await answeredIntents(
    session,
    intents.map((record) => record.id),
  )
  const open = intents.filter((record) => !answered.has(record.id))
  const removals = await removalsOfIntents(
    session,
    open.flatMap((record) => (record.removal_id === null ? [] : [record.removal_id])),
  )
  const rowless = await removalsWithoutRow(session, [...new Set(records.flatMap((record) => record.removal_id ?? []))])
  const problems = [
    ...records
      .filter((record) => rowless.has(record.removal_id ?? ''))
      .map((record): AuditProblemView => ({
        what: 'removal-missing',
        seq: record.seq,
        recordID: record.id,
        message: `record ${record.seq} (${record.id}) refers to removal ${record.removal_id}, which is missing from the database`,
      })),
    ...outcomes
      .filter((record) => record.intent_id === null || !known.has(record.intent_id))
      .map((record): AuditProblemView => ({
        what: 'outcome-without-intent',
        seq: record.seq,
        recordID: record.id,
        message: `record ${record.seq} (${record.id}) is the outcome of intent ${record.intent_id ?? '(none)'}, which is missing`,
      })),
    ...open
      .filter((record) => unexplained(record, removals.get(record.removal_id ?? '')))
      .map((record): AuditProblemView => ({
        what: 'gone-without-outcome',
        seq: record.seq,
        recordID: record.id,
        message: `removal ${record.removal_id} is marked gone, but intent ${record.seq} (${record.id}) has neither an outcome nor a verification record`,
      })),
  ].toSorted((a, b) => (a.seq ?? 0) - (b.seq ?? 0))
  return {
    dangling: open.map((record) => ({
      seq: record.seq,
      recordID: record.id,
      at: iso(record.at),
      removalID: record.removal_id,
      removalState: removals.get(record.removal_id ?? '')?.state ?? null,
    })),
    problem: problems[0] ?? null,
  }
}

const unsealedProblem = (waiting: { count: number; oldestAt: number | null }, now: number): AuditProblemView | null =>
  waiting.oldestAt === null || waiting.oldestAt + sealedWithinMs >= now
    ? null
    : {
        what: 'unsealed',
        seq: null,
        recordID: null,
        message: `${waiting.count >= mostCounted ? `${mostCounted} or more` : waiting.count} audit records are saved but not yet in the hash chain, the oldest since ${iso(waiting.oldestAt)}. A running coordinator adds them: check that one is running, and look for database errors in its log`,
      }

/**
 * Verifies up to `limit` records. The call that reaches the end also checks the chain's head, the expected checkpoint and unsealed records.
 * @throws LeaseholdError forbidden; bad_request for a malformed point
 */
export const verifyAudit = async (
  context: Pick<EngineContext, 'store'>,
  actor: Actor,
  input: VerifyInput,
  signal: AbortSignal,
): Promise<AuditVerificationView> => {
  requireGlobalAdmin(actor)
  const from = pointOf('from', input.from) ?? chainStart
  const expected = pointOf('expect', input.expect)
  const { store } = context
  const head = await store.read(chainEnd)
  let last: ChainPoint = { seq: from.seq, hash: from.hash }
  let problem: AuditProblemView | null = from.seq > head.seq ? expectationProblem(from, null, head.seq) : null
  if (problem === null && input.from !== undefined) {
    const hashes = await store.read((session) => hashesAt(session, [from.seq]))
    problem = startProblem(from, from.seq === 0 ? chainStart.hash : hashes.get(from.seq))
  }
  let complete = false
  let danglingCount = 0
  const dangling: AuditDanglingView[] = []
  const end = from.seq + input.limit
  while (problem === null && !complete && last.seq < end && !signal.aborted) {
    const records = await store.read((session) =>
      sealedAfter(session, last.seq, Math.max(head.seq, head.newest), Math.min(pageSize, end - last.seq)),
    )
    complete = records.length === 0
    const page = validPrefix(last, records)
    const calls = await store.read((session) => checkCalls(session, page.good))
    dangling.push(...calls.dangling.slice(0, mostDangling - dangling.length))
    danglingCount += calls.dangling.length
    const reached = expected && page.good.find((record) => record.seq === expected.seq)
    const mismatch = expected && reached ? expectationProblem(expected, reached, last.seq) : null
    problem =
      [calls.problem, mismatch, page.problem].filter((one) => one !== null).toSorted((a, b) => (a.seq ?? 0) - (b.seq ?? 0))[0] ?? null
    const lastGood = page.good.at(-1)
    if (lastGood) last = { seq: lastGood.seq, hash: lastGood.hash }
    await giveWay()
  }
  const waiting = await store.read((session) => countUnsealed(session, mostCounted))
  if (problem === null && complete) {
    problem = endProblem(last, head, head.newest)
    if (problem === null && expected && expected.seq > last.seq) problem = expectationProblem(expected, null, last.seq)
    problem ??= unsealedProblem(waiting, await store.now())
  }
  return {
    ok: problem === null,
    complete,
    from: { seq: from.seq, hash: from.hash },
    to: last,
    head: { seq: head.seq, hash: head.hash },
    sealedAt: isoOrNull(head.sealed_at),
    checked: last.seq - from.seq,
    problem,
    dangling,
    danglingCount,
    unsealed: { count: waiting.count, oldestAt: isoOrNull(waiting.oldestAt) },
  }
}
