/**
 * The hash chain over the audit records. Each record has a gapless sequence number and a hash of the previous hash and its own text. The
 * last number and hash therefore prove that no earlier record was changed, removed, added or moved. Records are numbered in the order of
 * sealing, so one that commits late gets the next number, and none is sealed twice.
 *
 * The chain does not prove that a record was written at all: for the seconds between commit and seal, it can be deleted undetected.
 */
import type { AuditKind, AuditProblemView } from './wire/audit.ts'

export interface ChainPoint {
  seq: number
  hash: string
}
/** Before the first record. */
export const chainStart: ChainPoint = { seq: 0, hash: '0'.repeat(64) }

/** The hashed fields of a record. `body` is the exact stored text. */
export interface ChainedText {
  id: string
  at: number
  kind: AuditKind
  intent_id: string | null
  removal_id: string | null
  project: string | null
  scope: string | null
  ref: string | null
  actor: string
  body: string
}
export interface SealedText extends ChainedText, ChainPoint {}

/** SHA-256 of a UTF-8 string, as hex. */
export type Hash = (text: string) => string

/** A JSON array in this order, on every database. It is part of the stored format and must never change. */
export const canonicalText = (record: ChainedText): string =>
  JSON.stringify([
    record.id,
    record.at,
    record.kind,
    record.intent_id,
    record.removal_id,
    record.project,
    record.scope,
    record.ref,
    record.actor,
    record.body,
  ])

/** Hashes the previous hash, a line break and the record's text. */
export const chainHash = (before: string, record: ChainedText, hash: Hash): string => hash(`${before}\n${canonicalText(record)}`)

export interface Seal extends ChainPoint {
  id: string
}
/** The sequence numbers and hashes that these records get after `head`, in the order given. */
export const sealsFor = (head: ChainPoint, records: readonly ChainedText[], hash: Hash): Seal[] => {
  let last: ChainPoint = head
  return records.map((record) => {
    last = { seq: last.seq + 1, hash: chainHash(last.hash, record, hash) }
    return { id: record.id, ...last }
  })
}

const missing = (from: number, to: number): string => (from === to ? `record ${from} is missing` : `records ${from} to ${to} are missing`)

/** Null if the record correctly follows the previous point. */
export const linkProblem = (before: ChainPoint, record: SealedText, hash: Hash): AuditProblemView | null => {
  const next = before.seq + 1
  if (record.seq < next)
    return { what: 'changed', seq: record.seq, recordID: record.id, message: `two records have the sequence number ${record.seq}` }
  if (record.seq > next)
    return {
      what: 'gap',
      seq: next,
      recordID: null,
      message: `${missing(next, record.seq - 1)}: record ${before.seq} is followed by ${record.seq}`,
    }
  if (chainHash(before.hash, record, hash) === record.hash) return null
  return {
    what: 'changed',
    seq: record.seq,
    recordID: record.id,
    message: `record ${record.seq} (${record.id}) does not match its seal: its content, hash or position was changed`,
  }
}

/** Compares the stored chain head with the last record. Null if they agree. */
export const endProblem = (last: ChainPoint, head: ChainPoint, newest: number): AuditProblemView | null => {
  if (last.seq < head.seq)
    return {
      what: 'truncated',
      seq: last.seq + 1,
      recordID: null,
      message: `${missing(last.seq + 1, head.seq)} at the end: the chain had reached position ${head.seq}`,
    }
  if (newest > head.seq)
    return {
      what: 'beyond-head',
      seq: head.seq + 1,
      recordID: null,
      message: `records ${head.seq + 1} to ${newest} are beyond the stored chain head: the head was rolled back`,
    }
  if (last.hash !== head.hash)
    return {
      what: 'changed',
      seq: head.seq,
      recordID: null,
      message: `the hash stored in the chain head does not match record ${head.seq}`,
    }
  return null
}

/** Parses a checkpoint that was stored externally as `SEQ:HASH`. Null if it is malformed. */
export const parsePoint = (text: string): ChainPoint | null => {
  const [, seq, hash] = /^(\d{1,15}):([0-9a-f]{64})$/i.exec(text.trim()) ?? []
  return seq === undefined || hash === undefined ? null : { seq: Number(seq), hash: hash.toLowerCase() }
}
export const pointText = (point: ChainPoint): string => `${point.seq}:${point.hash}`

/**
 * Checks that a starting checkpoint belongs to this chain. This comes first, so that a mistyped hash is not reported as a change to the
 * next record.
 * @param hash of the record with that number; undefined if there is none
 */
export const startProblem = (from: ChainPoint, hash: string | undefined): AuditProblemView | null => {
  if (hash === from.hash) return null
  return {
    what: 'not-as-expected',
    seq: from.seq,
    recordID: null,
    message:
      hash === undefined
        ? `the starting record ${from.seq} is missing`
        : `record ${from.seq} does not match the given starting hash: the hash is mistyped or from another chain, or the chain was rewritten up to this record; later records were not checked`,
  }
}

/** @param reached the verified point at the expected number; null if the chain ends before it */
export const expectationProblem = (expected: ChainPoint, reached: ChainPoint | null, end: number): AuditProblemView | null => {
  if (reached === null)
    return {
      what: 'not-as-expected',
      seq: end + 1,
      recordID: null,
      message: `the chain ends at ${end}, but ${expected.seq} was expected: the chain was truncated, or it is a different chain`,
    }
  if (reached.hash === expected.hash) return null
  return {
    what: 'not-as-expected',
    seq: expected.seq,
    recordID: null,
    message: `record ${expected.seq} does not match the expected hash: the chain may have been rewritten up to this record`,
  }
}
