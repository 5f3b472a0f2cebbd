/** The sweep schedule, with one row per backend. */
import { sql, type Selectable } from 'kysely'
import { wakeRow } from './due.ts'
import type { CleanupsTable } from './schema/sweeps.ts'
import type { Tx } from './store.ts'

export type CleanupRow = Selectable<CleanupsTable>

/** Idempotent, also across replicas. @returns true if the row is new */
export const enrol = async (tx: Tx, project: string, backend: string, dueAt: number): Promise<boolean> => {
  const result = await tx.db
    .insertInto('cleanups')
    .values({
      id: `${project}/${backend}`,
      project,
      backend,
      enrolled_at: tx.now,
      clean_at: null,
      clean_mode: null,
      listed_at: null,
      outcome: null,
      requested_at: null,
      due_at: dueAt,
      lock_owner: null,
      lock_until: null,
    })
    .onConflict((conflict) => conflict.doNothing())
    .executeTakeFirst()
  return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
}

/**
 * Makes each backend due now, or right after its sweep in progress.
 * @returns the time of the request
 */
export const requestSweepOf = async (tx: Tx, backends: readonly { project: string; name: string }[]): Promise<number> => {
  for (const { project, name } of backends) {
    await enrol(tx, project, name, tx.now)
    await tx.db.updateTable('cleanups').set({ requested_at: tx.now }).where('id', '=', `${project}/${name}`).execute()
    await wakeRow(tx, 'cleanups', `${project}/${name}`)
  }
  return tx.now
}

/** Backends that are backing off after a failure keep their time. */
export const capSweepDelay = async (tx: Tx, provider: string, latest: number): Promise<void> => {
  await sql`update cleanups set due_at = ${latest} where lock_owner is null and failures = 0 and due_at > ${latest} and exists (
    select 1 from backends b where b.project = cleanups.project and b.name = cleanups.backend and b.provider = ${provider})`.execute(tx.db)
}

/** Makes a sweep due now for each backend with an open finding that names this hold. */
export const wakeCleanupsOfHold = async (tx: Tx, holdId: string): Promise<void> => {
  await sql`update cleanups set due_at = ${tx.now} where lock_owner is null and due_at > ${tx.now} and exists (
    select 1 from findings f where f.project = cleanups.project and f.backend = cleanups.backend and f.state = 'open'
      and f.code = 'protected' and f.evidence like ${`%${holdId}%`})`.execute(tx.db)
}

/** A row as it was read, and its new due time. A lock or a sweep request since then changes one of the values read. */
export interface Deferral {
  id: string
  lockFence: number
  seenDueAt: number
  requestedAt: number | null
  dueAt: number
}

/**
 * Reschedules idle rows in one statement, without a lock. The fence is incremented to show that they were processed.
 * @returns how many rows were unchanged since the read, and so were updated
 */
export const deferCleanups = async (tx: Tx, rows: readonly Deferral[]): Promise<number> => {
  if (rows.length === 0) return 0
  const json = JSON.stringify(rows.map((row) => [row.id, row.lockFence, row.seenDueAt, row.requestedAt ?? 0, row.dueAt]))
  const given =
    tx.dialect === 'sqlite'
      ? sql`(select json_extract(value, '$[0]') as id, json_extract(value, '$[1]') as fence, json_extract(value, '$[2]') as seen,
          json_extract(value, '$[3]') as requested, json_extract(value, '$[4]') as next from json_each(${json})) as v`
      : sql`(select value->>0 as id, (value->>1)::bigint as fence, (value->>2)::bigint as seen, (value->>3)::bigint as requested,
          (value->>4)::bigint as next from json_array_elements(${json}::json)) as v`
  const query = sql`update cleanups set due_at = v.next, lock_fence = lock_fence + 1 from ${given}
    where cleanups.id = v.id and cleanups.lock_owner is null and cleanups.lock_fence = v.fence and cleanups.due_at = v.seen
      and coalesce(cleanups.requested_at, 0) = v.requested`
  return Number((await query.execute(tx.db)).numAffectedRows ?? 0n)
}
