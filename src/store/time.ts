/** The database's time in the middle of a transaction: later than `tx.now` where the transaction had to wait for locks. */
import { sql } from 'kysely'
import type { Tx } from './store.ts'

/** What every statement on PostgreSQL takes its time from (I4). */
const postgresTime = 'coalesce(clock.frozen_ms, floor(extract(epoch from clock_timestamp()) * 1000)::bigint + clock.offset_ms)'
export const postgresClock = `select ${postgresTime} as now from clock where id = 1`

/** @returns ms. A SQLite transaction never waits for locks once it has begun, so this is its start time. */
export const timeNow = async (tx: Tx): Promise<number> =>
  tx.dialect === 'sqlite' ? tx.now : ((await sql.raw<{ now: number }>(postgresClock).execute(tx.db)).rows[0]?.now ?? tx.now)

/** Moves a SQLite file's clock forward to the wall clock, in ms. A process's own clock ignores jumps. */
export const catchUp = async (tx: Tx, wallMs: number): Promise<void> => {
  await sql`update clock set newest = max(newest, ${wallMs} + offset_ms) where id = 1`.execute(tx.db)
}

/** The wall clock, in ms, as a SQLite file's clock would show it if it could go back. */
export const wallTime = async ({ db }: Pick<Tx, 'db'>, wallMs: number): Promise<number> =>
  (await sql<{ now: number }>`select coalesce(frozen_ms, ${wallMs} + offset_ms) as now from clock where id = 1`.execute(db)).rows[0]?.now ??
  wallMs
