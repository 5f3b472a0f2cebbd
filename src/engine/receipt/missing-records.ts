/**
 * Finds audit records that must exist but do not. A removal's row shows when it started, was accepted and was verified. Each of those was
 * written together with an audit record, so a missing record has been deleted.
 */
import { iso } from '../../lib/iso-time.ts'
import { bodyOf, type AuditRecord } from '../../store/audit.ts'
import type { RemovalRow } from '../../store/removals.ts'
import { identityKey, type MemberId } from '../../model/removal/identity.ts'
import { baselineOf, identitiesOf, namesIn, progressOf } from '../../model/removal/record.ts'
import { inner, textIn } from './record-fields.ts'
import type { Chained } from './verify-chain.ts'

const callGaps = (removal: RemovalRow, records: readonly AuditRecord[]): string[] => {
  const intents = new Set(records.filter((record) => record.kind === 'intent').map((record) => record.id))
  const outcomes = records.filter((record) => record.kind === 'outcome')
  const gaps = outcomes
    .filter((record) => record.intent_id === null || !intents.has(record.intent_id))
    .map((record) => `the intent record for the response at ${iso(record.at)} is missing`)
  if (removal.started_at !== null && intents.size === 0 && gaps.length === 0)
    gaps.push(`the intent record for the provider call at or after ${iso(removal.started_at)} is missing`)
  const wasAccepted = outcomes.some((record) => ['accepted', 'gone'].includes(textIn(bodyOf(record), 'kind') ?? ''))
  if (removal.accepted_at !== null && !wasAccepted)
    gaps.push(`the record of the provider accepting the deletion at ${iso(removal.accepted_at)} is missing`)
  return gaps
}

/** The key of the resource that a verification record is about. */
const absentIn = (record: AuditRecord): string => {
  const body = inner(bodyOf(record), 'absent')
  return identityKey(body as unknown as MemberId)
}

/** Versions that recorded no evidence wrote no verification records either. */
const proofGaps = (removal: RemovalRow, records: readonly AuditRecord[], elsewhere: readonly AuditRecord[]): string[] => {
  if (removal.evidence === null) return []
  const proofs = records.filter((record) => record.kind === 'proof')
  const proved = new Set(proofs.map(absentIn))
  // A member that an earlier removal of the same attempt deleted is verified by that removal's records.
  const before = new Set(baselineOf(removal)?.before)
  const earlier = new Set(elsewhere.map(absentIn))
  const nameOf = namesIn(removal)
  const members = new Map(identitiesOf(removal).map((one) => [nameOf(one), one]))
  const gaps = progressOf(removal).flatMap((name) => {
    const member = members.get(name)
    const key = member === undefined ? name : identityKey(member)
    if (proved.has(key) || (before.has(name) && earlier.has(key))) return []
    return [`the verification record for ${member?.immutableId ?? name} is missing`]
  })
  if (removal.state === 'gone' && gaps.length + proofs.length + elsewhere.length === 0)
    gaps.push(`the record of the verification at ${removal.gone_at === null ? 'an unknown time' : iso(removal.gone_at)} is missing`)
  return gaps
}

/** Whether the record is about a bound member. A resource verified as absent before the binding is not a member. */
const isOfMember = (removal: RemovalRow, record: AuditRecord): boolean => {
  // A removal that resumed before any deletion binds again, so its row says nothing about earlier calls.
  if (removal.continued_at !== null && record.at < (removal.started_at ?? removal.continued_at)) return false
  const since = baselineOf(removal)?.boundAt ?? removal.started_at
  return record.kind === 'intent' || (record.kind === 'proof' && since !== null && record.at > since)
}

/**
 * Members are bound before the first call and never leave the row. A member that appears only in the audit records was removed from the
 * row.
 */
const rowGaps = (removal: RemovalRow, records: readonly AuditRecord[]): string[] => {
  // A resource that was verified as gone without being bound appears only in the progress, by its full key.
  const named = new Set([...identitiesOf(removal).map(identityKey), ...progressOf(removal)])
  if (removal.version !== 2 || removal.evidence === null) return []
  const about = records.filter((record) => isOfMember(removal, record))
  const cut = new Map(
    about.flatMap((record) => {
      const one = inner(bodyOf(record), record.kind === 'intent' ? 'identity' : 'absent')
      const key = identityKey(one as unknown as MemberId)
      return one['immutableId'] === undefined || named.has(key) ? [] : [[key, `${textIn(one, 'kind')} ${textIn(one, 'nativeId')}`]]
    }),
  )
  return [...cut.values()].map((what) => `the removal record omits ${what}, which appears in its audit records`)
}

/** @param elsewhere verification records of other removals of the same attempt */
export const missingRecords = (
  removal: RemovalRow,
  records: readonly AuditRecord[],
  elsewhere: readonly AuditRecord[],
  chained: Chained,
): string[] => [
  ...callGaps(removal, records),
  ...rowGaps(removal, records),
  ...proofGaps(removal, records, elsewhere),
  ...records
    .filter((record) => chained.get(record.id)?.chain === 'cut')
    .map((record) => `audit record ${(record.seq ?? 1) - 1}, the one before ${record.id}, is missing`),
]
