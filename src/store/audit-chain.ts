/** Queries of the audit log's hash chain. Advancing the chain requires its fence, and every query uses an index. */
import { sql, type Selectable } from 'kysely'
import type { ChainPoint, Seal, SealedText } from '../model/audit-chain.ts'
import type { RemovalState } from '../model/removal/state.ts'
import type { AuditRecord } from './audit.ts'
import { among } from './bulk.ts'
import type { ChainTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'

export type ChainRow = Selectable<ChainTable>

export const chainRow = (session: Session): Promise<ChainRow> =>
  session.db.selectFrom('chain').selectAll().where('id', '=', 'audit').executeTakeFirstOrThrow()

/** The chain's head and the highest sequence number of any record. One statement reads both, so that no sealing falls in between. */
export const chainEnd = async (session: Session): Promise<Pick<ChainRow, 'seq' | 'hash' | 'sealed_at'> & { newest: number }> => {
  const { rows } = await sql<Pick<ChainRow, 'seq' | 'hash' | 'sealed_at'> & { newest: number | null }>`select chain.seq as seq,
    chain.hash as hash, chain.sealed_at as sealed_at, (select max(audit.seq) from audit where audit.seq is not null) as newest
    from chain where chain.id = 'audit'`.execute(session.db)
  const [row] = rows
  if (!row) throw new Error('the row of the audit chain is missing: was it deleted?')
  return { ...row, newest: row.newest ?? 0 }
}

/** Committed records that are not chained yet, in the order in which they will be. */
export const unsealedRecords = (session: Session, limit: number): Promise<AuditRecord[]> =>
  session.db.selectFrom('audit').selectAll().where('seq', 'is', null).orderBy('at').orderBy('id').limit(limit).execute()

/** @returns how many, counted up to `most`, and the time of the oldest */
export const countUnsealed = async (session: Session, most: number): Promise<{ count: number; oldestAt: number | null }> => {
  const { rows } = await sql<{ n: number; oldest: number | null }>`select count(*) as n, min(at) as oldest
    from (select at from audit where seq is null order by at, id limit ${most}) as waiting`.execute(session.db)
  return { count: Number(rows[0]?.n ?? 0), oldestAt: rows[0]?.oldest ?? null }
}

export interface ChainLock {
  fence: number
  head: ChainPoint
}

/**
 * Writes the seals if the chain has not moved since the sealer read it, so only one of two concurrent sealers writes (I3).
 * @param until until then, in ms, other replicas leave the sealing to `owner`
 * @returns false if the fence or the head had moved, and nothing was written
 */
export const writeSeals = async (tx: Tx, lock: ChainLock, seals: readonly Seal[], owner: string, until: number): Promise<boolean> => {
  const last = seals.at(-1)
  if (last === undefined) return true
  const moved = await tx.db
    .updateTable('chain')
    .set({ seq: last.seq, hash: last.hash, sealed_at: tx.now, lock_fence: lock.fence + 1, lock_owner: owner, lock_until: until })
    .where('id', '=', 'audit')
    .where('lock_fence', '=', lock.fence)
    .where('seq', '=', lock.head.seq)
    .where('hash', '=', lock.head.hash)
    .executeTakeFirst()
  if (moved.numUpdatedRows !== 1n) return false
  const json = JSON.stringify(seals.map((seal) => [seal.id, seal.seq, seal.hash]))
  const values =
    tx.dialect === 'sqlite'
      ? sql`(select json_extract(value, '$[0]') as id, json_extract(value, '$[1]') as seq, json_extract(value, '$[2]') as hash from json_each(${json}))`
      : sql`(select value->>0 as id, (value->>1)::bigint as seq, value->>2 as hash from json_array_elements(${json}::json))`
  // A record is never chained twice. With `seq is null`, PostgreSQL would scan all unsealed records for each batch.
  const written = await sql`update audit set seq = v.seq, hash = v.hash from ${values} as v
    where audit.id = v.id and coalesce(audit.seq, -1) = -1`.execute(tx.db)
  if (written.numAffectedRows !== BigInt(seals.length))
    throw new Error('audit records disappeared before they could be added to the hash chain')
  return true
}

/** Chained records in order. */
export const sealedAfter = async (session: Session, after: number, upTo: number, limit: number): Promise<SealedText[]> =>
  (await session.db
    .selectFrom('audit')
    .selectAll()
    .where('seq', '>', after)
    .where('seq', '<=', upTo)
    .orderBy('seq')
    .limit(limit)
    .execute()) as SealedText[]

/** The hashes at these numbers. */
export const hashesAt = async (session: Session, seqs: readonly number[]): Promise<Map<number, string>> => {
  if (seqs.length === 0) return new Map()
  const rows = await session.db.selectFrom('audit').select(['seq', 'hash']).where('seq', 'in', seqs).execute()
  return new Map(rows.map((row) => [row.seq as number, row.hash ?? '']))
}

/** Those of the intents that have an outcome, sealed or not. */
export const answeredIntents = async (session: Session, intents: readonly string[]): Promise<Set<string>> => {
  if (intents.length === 0) return new Set()
  const { rows } = await sql<{ id: string }>`select intent_id as id from audit
    where kind = 'outcome' and intent_id in ${among(session, intents)}`.execute(session.db)
  return new Set(rows.map((row) => row.id))
}

/** Those of the ids that are intents. */
export const knownIntents = async (session: Session, ids: readonly string[]): Promise<Set<string>> => {
  if (ids.length === 0) return new Set()
  const { rows } = await sql<{ id: string }>`select id from audit where id in ${among(session, ids)} and kind = 'intent'`.execute(
    session.db,
  )
  return new Set(rows.map((row) => row.id))
}

export interface RemovalOfIntent {
  id: string
  state: RemovalState
  /** One of its intents has an outcome, or a removal of the same attempt has a verification record. */
  explained: boolean
}

/** The ids among these that have no row in either removal table. */
export const removalsWithoutRow = async (session: Session, removalIds: readonly string[]): Promise<Set<string>> => {
  if (removalIds.length === 0) return new Set()
  const { rows } = await sql<{ id: string }>`select id from removals where id in ${among(session, removalIds)}
    union all select id from prune_removals where id in ${among(session, removalIds)}`.execute(session.db)
  const known = new Set(rows.map((row) => row.id))
  return new Set(removalIds.filter((id) => !known.has(id)))
}

export const removalsOfIntents = async (session: Session, removalIds: readonly string[]): Promise<Map<string, RemovalOfIntent>> => {
  if (removalIds.length === 0) return new Map()
  const { rows } = await sql<{ id: string; state: RemovalState; explained: number }>`select removals.id as id, removals.state as state,
    case when exists (select 1 from audit where audit.removal_id = removals.id and audit.kind in ('outcome', 'proof'))
      or exists (select 1 from removals as other join audit on audit.removal_id = other.id
        where other.attempt_id = removals.attempt_id and audit.kind = 'proof') then 1 else 0 end as explained
    from removals where removals.id in ${among(session, removalIds)}
    union all select id, case state when 'gone' then 'gone' when 'withdrawn' then 'closed' else 'removing' end,
      case when exists (select 1 from audit where audit.removal_id = prune_removals.id and audit.kind in ('outcome', 'proof')) then 1 else 0 end
    from prune_removals where id in ${among(session, removalIds)}`.execute(session.db)
  return new Map(rows.map((row) => [row.id, { id: row.id, state: row.state, explained: Number(row.explained) === 1 }]))
}
