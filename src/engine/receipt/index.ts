/**
 * The receipt of a deletion: its evidence, each call and response, the verification, and each record's place in the audit chain. It uses
 * only data that is kept forever (the removal, its audit records and the attempt), writes nothing and calls no provider.
 */
import { counted } from '../../lib/counted.ts'
import { iso } from '../../lib/iso-time.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { ReceiptRecordView, ReceiptRemovalView, ReceiptView } from '../../model/wire/audit.ts'
import { recordsOfRemovals, tornOfRefs, type TornOfRef } from '../../store/audit.ts'
import { rowsIn } from '../../store/bulk.ts'
import { ownerNameOf } from '../../store/owner-names.ts'
import type { Session } from '../../store/store.ts'
import { requireFull, seesProject, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { type LeaseFacts, readLeaseFacts } from './lease-facts.ts'
import { readDiscards } from './discards.ts'
import { requestedRemovals, type RequestedRemovals } from './resolve.ts'
import { evidenceIn, evidenceOf } from './record-fields.ts'
import { chainedRecords } from './verify-chain.ts'
import { receiptOf } from './removal.ts'
import { pruneRemovalsNamed, pruneRemovalsOfObject } from '../../store/swarm/removals.ts'
import { prunedReceipt } from './pruned.ts'
import { vanishedText } from '../../model/status/plan.ts'
import { resultText } from '../../model/status/removal.ts'

/** The most removals in one receipt. Others can be requested by id. */
const mostRemovals = 50

const receiptsOf = async (session: Session, { asked, all }: RequestedRemovals): Promise<ReceiptView['removals']> => {
  const shown = asked.slice(0, mostRemovals)
  const attempts = new Set(shown.map((row) => row.attempt_id))
  // A removal with exhausted retries can be ended by the verification of another removal of the same attempt.
  const near = all.filter((row) => attempts.has(row.attempt_id))
  const records = await recordsOfRemovals(
    session,
    near.map((row) => row.id),
  )
  const of = Map.groupBy(records, (record) => record.removal_id ?? '')
  const chained = await chainedRecords(session, records)
  const evidence = new Map(shown.map((row) => [row.id, evidenceOf(row, of.get(row.id) ?? [])]))
  const attemptRows = new Map((await rowsIn(session, 'attempts', 'id', [...attempts])).map((row) => [row.id, row]))
  const sweepIds = [...evidence.values(), ...records.map(evidenceIn)].flatMap((one) => one?.found?.sweep ?? [])
  const sweeps = new Map((await rowsIn(session, 'sweeps', 'id', sweepIds)).map((row) => [row.id, row]))
  const leases = new Map<string, LeaseFacts>()
  for (const row of shown) leases.set(row.id, await readLeaseFacts(session, row))
  return shown.map((removal) =>
    receiptOf({
      removal,
      lease: leases.get(removal.id) ?? {},
      evidence: evidence.get(removal.id) ?? null,
      records: of.get(removal.id) ?? [],
      siblingProofs: near
        .filter((row) => row.id !== removal.id && row.attempt_id === removal.attempt_id)
        .flatMap((row) => (of.get(row.id) ?? []).filter((record) => record.kind === 'proof')),
      chained,
      attempt: attemptRows.get(removal.attempt_id),
      sweeps,
    }),
  )
}

const addCreatorNames = async (session: Session, removals: ReceiptView['removals']): Promise<void> => {
  for (const approval of removals.flatMap(({ found }) => found?.planApproval ?? [])) {
    const name = await ownerNameOf(session, approval.madeBy)
    if (name !== null) approval.madeByName = name
  }
}

const withResult = (removal: ReceiptRemovalView): ReceiptRemovalView => ({ ...removal, result: resultText(removal) })

const isUnaltered = ({ chain }: ReceiptRecordView): boolean => chain === 'verified' || chain === 'unsealed'

/** Covers only the records shown; `audit verify` checks all. */
const isIntact = (removals: ReceiptView['removals']): boolean =>
  removals.every((one) => {
    const records = [
      ...one.calls.flatMap((call) => [call.intent, ...(call.answer ? [call.answer.record] : [])]),
      ...one.proofs.map((proof) => proof.record),
    ]
    return one.missing.length === 0 && records.every(isUnaltered)
  })

const removalsSummary = (removals: ReceiptView['removals'], more: number): string => {
  const [first] = removals
  if (!first) return 'nothing was deleted: no removal was ever requested'
  if (removals.length === 1 && more === 0) return first.summary
  const deleted = removals.filter((one) => one.verdict === 'deleted').length
  const rest = more === 0 ? '' : `; request the ${more} older ones by ID`
  const unknown = removals.filter((one) => one.verdict === 'unknown').length
  const unclear = unknown === 0 ? '' : `, ${unknown} with missing audit records`
  const called = removals.filter((one) => one.verdict === 'called').length
  const partial = called === 0 ? '' : `, ${called} with a deletion that is not verified`
  return `${removals.length} removals, ${deleted} of which deleted something${partial}${unclear}${rest}`
}

/** @param torn the audit records of removals whose rows are missing, by ref */
const summaryOf = (removals: ReceiptView['removals'], more: number, torn: readonly TornOfRef[]): string => {
  const summary = removalsSummary(removals, more)
  if (torn.length === 0) return summary
  const records = torn.reduce((sum, one) => sum + one.records, 0)
  if (removals.length === 0)
    return `history is incomplete: the removal records are missing, but ${counted(records, 'audit record')} for them remain`
  const each = torn.map((one) => `${counted(one.records, 'audit record')} of ${one.ref}`).join(', ')
  return `history is incomplete: removal records are missing for ${each}; remaining removals: ${summary}`
}

/**
 * @param key a removal, a lease by id or slug, an instance, an attempt, a ref, a finding, or `provider/location/native-id`
 * @throws LeaseholdError not_found, also for what belongs to another project
 */
export const readReceipt = async (context: Pick<EngineContext, 'store'>, actor: Actor, key: string): Promise<ReceiptView> => {
  requireFull(actor)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const asked = await requestedRemovals(session, actor, key, now)
    const pruned: ReceiptView['removals'] = []
    if (!asked && actor.project === null) {
      const named = await pruneRemovalsNamed(session, key)
      for (const one of named.length > 0 ? named : await pruneRemovalsOfObject(session, key)) pruned.push(await prunedReceipt(session, one))
    }
    if (pruned.length > 0)
      return {
        key,
        subject: `prune of ${key}`,
        project: null,
        at: iso(now),
        whole: isIntact(pruned),
        summary: removalsSummary(pruned, 0),
        removals: pruned.map(withResult),
      }
    if (!asked || asked.project === null || !seesProject(actor, asked.project))
      throw new LeaseholdError(
        'not_found',
        `no receipt found for "${key}", or this token cannot read it; specify a removal, lease, instance, ref or provider/location/native-id`,
      )
    const removals = await receiptsOf(session, asked)
    await addCreatorNames(session, removals)
    const range = { project: asked.project, refs: asked.refs }
    const torn = await tornOfRefs(session, range)
    const discards = await readDiscards(session, range)
    return {
      key,
      subject: asked.subject,
      project: asked.project,
      at: iso(now),
      whole: torn.length === 0 && isIntact(removals) && discards.every(({ record }) => isUnaltered(record)),
      summary:
        asked.goneAt !== undefined && removals.length + torn.length === 0
          ? `the resource ${vanishedText(asked.goneAt)}`
          : summaryOf(removals, asked.asked.length - removals.length, torn),
      removals: removals.map(withResult),
      discards,
    }
  })
}
