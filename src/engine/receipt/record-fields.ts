/** Reads fields of audit records, which may be from older versions or tampered with. A missing field is null, and nothing throws. */
import { redact } from '../../lib/redact.ts'
import type { RemovalEvidence } from '../../model/removal/evidence.ts'
import type { ReceiptResourceView } from '../../model/wire/audit.ts'
import { bodyOf, type AuditRecord } from '../../store/audit.ts'
import type { RemovalRow } from '../../store/removals.ts'

type Loose = Record<string, unknown>
export const inner = (body: Loose, name: string): Loose => {
  const value = body[name]
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Loose) : {}
}
export const textIn = (body: Loose, name: string): string | null => (typeof body[name] === 'string' ? redact(body[name]) : null)
export const numberIn = (body: Loose, name: string): number | null => (typeof body[name] === 'number' ? body[name] : null)

export const resourceIn = (identity: Loose): ReceiptResourceView => ({
  location: textIn(identity, 'location') ?? 'unknown',
  kind: textIn(identity, 'kind') ?? 'resource',
  nativeID: textIn(identity, 'nativeId') ?? 'unknown',
  immutableID: textIn(identity, 'immutableId') ?? 'unknown',
})

/** The provider's response, in one line. */
export const detailOf = (body: Loose): string | null => {
  const text = textIn(body, 'by') ?? textIn(body, 'why') ?? textIn(body, 'permission') ?? textIn(body, 'error')
  const seconds = numberIn(body, 'afterSeconds')
  return text === null || seconds === null ? text : `${text} (after ${seconds} s)`
}

export const evidenceIn = (record: AuditRecord): RemovalEvidence | null => {
  const evidence = bodyOf(record)['evidence']
  return typeof evidence === 'object' && evidence !== null && 'orderedBy' in evidence ? (evidence as RemovalEvidence) : null
}

/**
 * Prefers the evidence in the chained audit records to the removal's row, which is not sealed. A resumed removal has new evidence, so only
 * later records count. Null: an older version opened the removal.
 */
export const evidenceOf = (
  removal: Pick<RemovalRow, 'evidence' | 'continued_at' | 'begun_at' | 'opened_at'>,
  records: readonly AuditRecord[],
): RemovalEvidence | null =>
  records
    .filter((record) => record.at >= (removal.continued_at ?? removal.begun_at ?? removal.opened_at))
    .map(evidenceIn)
    .find((one) => one !== null) ?? (removal.evidence === null ? null : (JSON.parse(removal.evidence) as RemovalEvidence))

/** Why the box had ended before the removal's first call. A later call may see the effect of that one. */
export const endReasonOf = ({
  removal,
  records,
  evidence,
}: {
  removal: Pick<RemovalRow, 'cause'>
  records: readonly AuditRecord[]
  evidence: RemovalEvidence | null
}): string | null => {
  if (removal.cause === 'box-ended') return evidence?.vanished?.reason ?? null
  const intent = records.find(({ kind }) => kind === 'intent')
  const outcome = intent && records.find((record) => record.intent_id === intent.id)
  const read = intent ? inner(bodyOf(intent), 'read') : {}
  const answer = outcome ? bodyOf(outcome) : {}
  return textIn(read, 'ended') ?? (answer['request'] === undefined ? null : textIn(answer, 'why'))
}
