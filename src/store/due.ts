/**
 * The work queue in each table with `Due` columns. One statement locks the due rows. While a row is locked, `due_at` is the lock's end, so
 * a dead worker's rows become due again automatically.
 */
import { CompiledQuery, sql } from 'kysely'
import type { Session, Tx } from './store.ts'

export type QueueTable = 'instances' | 'leases' | 'removals' | 'cleanups' | 'fleets'

export const queueTables: readonly QueueTable[] = ['leases', 'instances', 'removals', 'cleanups', 'fleets']

export interface Locked {
  id: string
  project?: string
  /** The fencing token, which guards every write under this lock (I3). */
  fence: number
}

/** Ids with their fences as one JSON parameter, so that the statement's text is always the same. */
const pairs = (session: Session, locks: readonly Locked[]) => {
  const json = JSON.stringify(locks.map((lock) => [lock.id, lock.fence]))
  return session.dialect === 'sqlite'
    ? sql`(select json_extract(value, '$[0]'), json_extract(value, '$[1]') from json_each(${json}))`
    : sql`(select value->>0, (value->>1)::bigint from json_array_elements(${json}::json))`
}

/** Locks the selected rows in the order of their ids, to avoid deadlocks. */
const inOrder = (tx: Tx) => (tx.dialect === 'postgresql' ? sql`order by id for update` : sql``)

const nextDueOf = Object.fromEntries(
  queueTables.map((table) => [table, CompiledQuery.raw(`select min(due_at) as at from ${table} where due_at is not null`)]),
) as Record<QueueTable, CompiledQuery>

/** Leaves out the rows of these backends, each given as `project/name`. */
const except = (skipped: readonly string[]) =>
  skipped.length === 0 ? sql`` : sql`and (project || '/' || backend) not in (${sql.join(skipped)})`

/** When the first row is or was due, in ms; null if none will be. Without skipped backends it costs one index lookup. */
export const nextDueAt = async (session: Session, table: QueueTable, skipped: readonly string[] = []): Promise<number | null> => {
  const query =
    skipped.length === 0
      ? nextDueOf[table]
      : sql`select min(due_at) as at from ${sql.table(table)} where due_at is not null ${except(skipped)}`.compile(session.db)
  return ((await session.db.executeQuery(query)).rows[0] as { at: number | null }).at
}

/** The projects that have a due row. Costs one index lookup per project, however many rows are due. */
export const dueProjects = async (session: Session, table: QueueTable, now: number, skipped: readonly string[] = []): Promise<string[]> => {
  const query = sql<{ name: string }>`select name from projects
    where (select min(due_at) from ${sql.table(table)} as due where due.project = projects.name and due.due_at is not null ${except(skipped)}) <= ${now}`
  return (await query.execute(session.db)).rows.map((row) => row.name)
}

/**
 * Locks up to `limit` due rows, the longest due first.
 * @param owner the replica
 * @param lockMs how long the lock lasts unless it is extended
 * @param project only this project's rows
 */
export const lockDue = async (
  tx: Tx,
  table: QueueTable,
  owner: string,
  limit: number,
  lockMs: number,
  project?: string,
  skipped: readonly string[] = [],
): Promise<Locked[]> => {
  const skip = tx.dialect === 'postgresql' ? sql`for update skip locked` : sql``
  const of = project === undefined ? sql`` : sql`and project = ${project}`
  const until = tx.now + lockMs
  const query = sql<Locked>`update ${sql.table(table)}
    set lock_fence = lock_fence + 1, lock_owner = ${owner}, lock_until = ${until}, due_at = ${until}
    where id in (select id from ${sql.table(table)} where due_at <= ${tx.now} ${of} ${except(skipped)} order by due_at limit ${limit} ${skip})
    returning id, lock_fence as fence, project`
  return (await query.execute(tx.db)).rows
}

/** Locks one row, due or not, and fences off whoever had it. For a caller that excludes other workers by a lock of its own. */
export const lockRow = async (tx: Tx, table: QueueTable, id: string, owner: string, lockMs: number): Promise<Locked | undefined> => {
  const until = tx.now + lockMs
  const query = sql<Locked>`update ${sql.table(table)}
    set lock_fence = lock_fence + 1, lock_owner = ${owner}, lock_until = ${until}, due_at = ${until}
    where id = ${id} returning id, lock_fence as fence, project`
  return (await query.execute(tx.db)).rows[0]
}

/**
 * Selects the same rows as `lockDue`, but locks them only for this transaction. A writer must raise the row's fence to the one returned here,
 * so that a worker whose lock has expired can no longer write.
 */
export const takeDue = async (
  tx: Tx,
  table: QueueTable,
  limit: number,
  project?: string,
  skipped: readonly string[] = [],
): Promise<Locked[]> => {
  const skip = tx.dialect === 'postgresql' ? sql`for update skip locked` : sql``
  const of = project === undefined ? sql`` : sql`and project = ${project}`
  const query = sql<Locked>`select id, lock_fence + 1 as fence, project from ${sql.table(table)}
    where due_at <= ${tx.now} ${of} ${except(skipped)} order by due_at limit ${limit} ${skip}`
  return (await query.execute(tx.db)).rows
}

/** Extends locks. @returns the ids of those that were extended; the others are lost */
export const extendLocks = async (
  tx: Tx,
  table: QueueTable,
  locks: readonly Locked[],
  owner: string,
  lockMs: number,
): Promise<Set<string>> => {
  if (locks.length === 0) return new Set()
  const until = tx.now + lockMs
  const query = sql<{ id: string }>`update ${sql.table(table)} set lock_until = ${until}, due_at = ${until}
    where id in (select id from ${sql.table(table)} where (id, lock_fence) in ${pairs(tx, locks)} and lock_owner = ${owner} ${inOrder(tx)})
    returning id`
  return new Set((await query.execute(tx.db)).rows.map((row) => row.id))
}

/** The ids whose fence still matches, with their rows locked for this transaction. Nothing may be written to the others. */
export const stillLocked = async (tx: Tx, table: QueueTable, locks: readonly Locked[]): Promise<Set<string>> => {
  if (locks.length === 0) return new Set()
  const query = sql<{
    id: string
  }>`select id from ${sql.table(table)} where (id, lock_fence) in ${pairs(tx, locks)} and lock_owner is not null ${inOrder(tx)}`
  return new Set((await query.execute(tx.db)).rows.map((row) => row.id))
}

/** Like `stillLocked`, but only reads. */
export const lockedNow = async (session: Session, table: QueueTable, locks: readonly Locked[]): Promise<Set<string>> => {
  if (locks.length === 0) return new Set()
  const query = sql<{
    id: string
  }>`select id from ${sql.table(table)} where (id, lock_fence) in ${pairs(session, locks)} and lock_owner is not null`
  return new Set((await query.execute(session.db)).rows.map((row) => row.id))
}

/** Releases the locks of dead replicas at once. */
export const voidLocks = async (tx: Tx, table: QueueTable, owners: readonly string[]): Promise<void> => {
  if (owners.length === 0) return
  await sql`update ${sql.table(table)} set lock_owner = null, lock_until = null, due_at = ${tx.now}, lock_fence = lock_fence + 1
    where lock_owner in (${sql.join(owners.map((owner) => sql`${owner}`))})`.execute(tx.db)
}

/** The columns that unlock a row and make it due at `dueAt` (null: never). */
export const unlocked = (dueAt: number | null): { due_at: number | null; lock_owner: null; lock_until: null } => ({
  due_at: dueAt,
  lock_owner: null,
  lock_until: null,
})

/** Unlocks a row until its account's rate limit allows the call. This counts as neither a try nor a failure. */
export const deferForRateLimit = async (tx: Tx, table: Exclude<QueueTable, 'leases'>, lock: Locked, until: number): Promise<void> => {
  if ((await stillLocked(tx, table, [lock])).size === 0) return
  await sql`update ${sql.table(table)} set due_at = ${until}, waits_until = ${until}, lock_owner = null, lock_until = null
    where id = ${lock.id}`.execute(tx.db)
}

/** Until when a row waits for its account's rate limit, in ms; null if it is not waiting. */
export const waitsUntil = (row: { waits_until: number | null; due_at: number | null; lock_owner: string | null }): number | null =>
  row.waits_until !== null && row.waits_until === row.due_at && row.lock_owner === null ? row.waits_until : null

/** Makes a row due now. If it is locked, its worker sets the due time instead. */
export const wakeRow = async (tx: Tx, table: QueueTable, id: string): Promise<void> => {
  await sql`update ${sql.table(table)} set due_at = ${tx.now} where id = ${id} and lock_owner is null and (due_at is null or due_at > ${tx.now})`.execute(
    tx.db,
  )
}

export const locksOf = async (session: Session, owner: string): Promise<number> => {
  let count = 0
  for (const table of queueTables) {
    const query = sql<{ n: number }>`select count(*) as n from ${sql.table(table)} where lock_owner = ${owner} and due_at is not null`
    count += Number((await query.execute(session.db)).rows[0]?.n ?? 0)
  }
  return count
}
