/** The audit log: intents and outcomes of destructive calls, verifications and operator actions. Append-only, and kept forever (I7). */
import type { Selectable } from 'kysely'
import { parseMapping } from '../lib/mapping.ts'
import { identityKey, type MemberId } from '../model/removal/identity.ts'
import { insertEach, rowsIn } from './bulk.ts'
import type { AuditTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'

export type AuditRecord = Selectable<AuditTable>
export type NewAudit = Omit<AuditRecord, 'at' | 'seq' | 'hash' | 'body'> & { body: Record<string, unknown> }

export const appendAudit = async (tx: Tx, records: readonly NewAudit[]): Promise<void> => {
  if (records.length === 0) return
  await insertEach(
    tx,
    'audit',
    records.map((record) => ({ ...record, body: JSON.stringify(record.body), at: tx.now, seq: null, hash: null })),
  )
}

/** The calls of a removal: intents and outcomes. */
export const auditOfRemoval = (session: Session, removalId: string): Promise<AuditRecord[]> =>
  session.db
    .selectFrom('audit')
    .selectAll()
    .where('removal_id', '=', removalId as NonNullable<AuditRecord['removal_id']>)
    .where('kind', 'in', ['intent', 'outcome'])
    .orderBy('at')
    .orderBy('id')
    .execute()

export interface CalledMembers {
  /** The provider accepted or confirmed a delete call. */
  answered: Set<string>
  /** A delete call has no recorded outcome, or an unknown one. */
  unanswered: Set<string>
}

/** The members that this removal sent delete calls for, by `identityKey`. */
export const calledMembers = async (session: Session, removalId: string): Promise<CalledMembers> => {
  const records = await auditOfRemoval(session, removalId)
  const bodyOf = ({ body }: AuditRecord): { identity?: MemberId; kind?: string } =>
    JSON.parse(body) as { identity?: MemberId; kind?: string }
  const outcomes = new Map(records.filter(({ kind }) => kind === 'outcome').map((record) => [record.intent_id, bodyOf(record).kind]))
  const called: CalledMembers = { answered: new Set(), unanswered: new Set() }
  for (const intent of records.filter(({ kind }) => kind === 'intent')) {
    const { identity } = bodyOf(intent)
    const outcome = outcomes.get(intent.id) ?? 'unknown'
    if (identity === undefined) continue
    if (outcome === 'accepted' || outcome === 'gone') called.answered.add(identityKey(identity))
    else if (outcome === 'unknown') called.unanswered.add(identityKey(identity))
  }
  return called
}

export const answeredMembers = async (session: Session, removalId: string): Promise<Set<string>> =>
  (await calledMembers(session, removalId)).answered

/** All records of these removals, including verifications, oldest first. */
export const recordsOfRemovals = (session: Session, removalIds: readonly string[]): Promise<AuditRecord[]> =>
  rowsIn(session, 'audit', 'removal_id', removalIds, { order: ['at', 'id'] })

/** The number of a ref's audit records whose removal row is missing. */
export interface TornOfRef {
  ref: string
  records: number
}

export interface RefRange {
  project: string | null
  refs: readonly string[]
}

const recordsIn = ({ db }: Session, { project, refs }: RefRange) =>
  db
    .selectFrom('audit')
    .where('project', project === null ? 'is' : '=', project)
    .where('ref', 'in', refs as never)

/** Finds audit records of these refs whose removal row is missing. Leasehold never deletes such a row. */
export const tornOfRefs = async (session: Session, range: RefRange): Promise<TornOfRef[]> => {
  if (range.refs.length === 0) return []
  const rows = await recordsIn(session, range)
    .select(['ref', (select) => select.fn.countAll().as('n')])
    .where('removal_id', 'is not', null)
    .where((where) =>
      where.not(where.exists(where.selectFrom('removals').select('removals.id').whereRef('removals.id', '=', 'audit.removal_id'))),
    )
    .groupBy('ref')
    .orderBy('ref')
    .execute()
  return rows.map((row) => ({ ref: row.ref as string, records: Number(row.n) }))
}

/** Operator actions on these refs, oldest first. */
export const operatorRecordsOfRefs = async (session: Session, range: RefRange): Promise<AuditRecord[]> => {
  if (range.refs.length === 0) return []
  // With an `order by`, SQLite would read all of the project's records in that order.
  const records = await recordsIn(session, range).selectAll().where('kind', '=', 'operator').execute()
  return records.toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

export interface AuditFilter {
  project: string | null
  removal: string | null
  limit: number
}

/** Newest first. */
export const listAudit = (session: Session, filter: AuditFilter): Promise<AuditRecord[]> =>
  session.db
    .selectFrom('audit')
    .selectAll()
    .$if(filter.project !== null, (query) => query.where('project', '=', filter.project))
    .$if(filter.removal !== null, (query) => query.where('removal_id', '=', filter.removal as AuditRecord['removal_id']))
    .orderBy('id', 'desc')
    .limit(filter.limit)
    .execute()

/** Parses a record's body. A tampered body that is no longer a JSON object is returned as `text`. */
export const bodyOf = (record: Pick<AuditRecord, 'body'>): Record<string, unknown> => parseMapping(record.body) ?? { text: record.body }
