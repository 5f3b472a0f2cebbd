/**
 * Corrects the times that were written during a clock jump. A SQLite file's clock ignores a jump of the wall clock until the next start,
 * and then catches up in one step. PostgreSQL's clock jumps itself, and steps back when it is corrected.
 */
import { sql } from 'kysely'
import { queueTables } from './due.ts'
import type { Schema } from './schema/index.ts'
import type { Tx } from './store.ts'

/** @param at null: the clocks agree again */
export const recordJump = async (tx: Tx, replicaId: string, at: number | null): Promise<void> => {
  await tx.db.updateTable('replicas').set({ jumped_at: at }).where('id', '=', replicaId).execute()
}

export const jumpedReplicas = async (tx: Tx): Promise<string[]> =>
  (await tx.db.selectFrom('replicas').select('id').where('jumped_at', 'is not', null).execute()).map(({ id }) => id)

/** At a start: moves the leases and holds that were created after a jump by that step, so that they keep their remaining time. */
export const redateAfterJump = async (tx: Tx): Promise<void> => {
  if (tx.dialect !== 'sqlite') return
  for (const replica of await tx.db.selectFrom('replicas').selectAll().where('jumped_at', 'is not', null).execute()) {
    const step = Math.max(0, Math.min(replica.skew_ms, tx.now - replica.alive_at))
    await sql`update leases set created_at = min(created_at + ${step}, ${tx.now}),
        last_touched_at = min(last_touched_at + ${step}, ${tx.now}), expires_at = expires_at + ${step}
      where state in ('provisioning', 'active') and due_at is not null and created_at >= ${replica.jumped_at}`.execute(tx.db)
    await sql`update holds set until_at = until_at + ${step}
      where created_at >= ${replica.jumped_at} and until_at > ${replica.alive_at}`.execute(tx.db)
    await recordJump(tx, replica.id, null)
  }
}

/** A concurrent transaction may write a time that is slightly later than this one's. */
const marginMs = 60_000

/** Times of past events. If the first column is in the future, its row was written during the jump, and all these columns move back. */
const records: readonly (readonly [keyof Schema, string, ...string[]])[] = [
  ['leases', 'created_at'],
  ['leases', 'last_touched_at'],
  ['leases', 'updated_at'],
  ['leases', 'retained_at', 'retain_until'],
  ['holds', 'created_at', 'until_at'],
  ['holds', 'removed_at'],
  ['instances', 'checked_at', 'dead_at'],
  ['instances', 'idle_since'],
  ['instances', 'not_found_since'],
  ['attempts', 'called_at', 'deadline_at'],
  ['attempts', 'absent_since'],
  ['removals', 'accepted_at'],
  ['budgets', 'at'],
  ['budgets', 'throttled_at'],
  ['replicas', 'alive_at'],
]

/** Times at which work resumes. Those from before the jump move too, which is harmless, because due work checks its conditions again. */
const schedules: readonly (readonly [keyof Schema, string])[] = [
  ...queueTables.flatMap((table) => [[table, 'due_at'] as const, [table, 'lock_until'] as const]),
  ['attempts', 'price_due_at'],
  ['removals', 'retry_at'],
  ['backends', 'check_due_at'],
  ['budgets', 'blocked_until'],
  ['circuits', 'open_until'],
  ['outbox', 'busy_until'],
  ['chain', 'lock_until'],
  ['app_sets', 'lock_until'],
]

/** If PostgreSQL's clock was set back after a recorded jump, moves the times that were written meanwhile back by the same step. */
export const redateAfterCorrection = async (tx: Tx): Promise<void> => {
  if (tx.dialect !== 'postgresql') return
  const future = tx.now + marginMs
  // The row locks let only one replica do this.
  const query = tx.db.selectFrom('replicas').select('alive_at').where('jumped_at', 'is not', null).where('alive_at', '>', future)
  const ahead = await query.orderBy('id').forUpdate().execute()
  if (ahead.length === 0) return
  const step = Math.max(...ahead.map((replica) => replica.alive_at)) - tx.now
  const moveBack = (column: string) => sql`${sql.ref(column)} - ${step}`
  const update = (table: string, where: string, changes: readonly unknown[]) =>
    sql`update ${sql.table(table)} set ${sql.join(changes)} where ${sql.ref(where)} > ${future}`.execute(tx.db)
  for (const [table, first, ...others] of records) {
    const changes = others.map((column) => sql`${sql.ref(column)} = ${moveBack(column)}`)
    await update(table, first, [sql`${sql.ref(first)} = least(${moveBack(first)}, ${tx.now})`, ...changes])
  }
  for (const [table, column] of schedules) {
    // A lock stays valid until its holder has renewed it.
    const earliest = column === 'lock_until' ? future : tx.now
    await update(table, column, [sql`${sql.ref(column)} = greatest(${moveBack(column)}, ${earliest})`])
  }
  for (const table of queueTables)
    await sql`update ${sql.table(table)} set due_at = lock_until where lock_owner is not null and due_at < lock_until`.execute(tx.db)
  // The last check before a backstop may have been skipped as overdue.
  await sql`update attempts set watch_at = ${tx.now} where watch_at > ${future}`.execute(tx.db)
  const idleEnd = sql`greatest(last_touched_at + idle_seconds * 1000, ${future})`
  await sql`update leases set expires_at = least(expires_at, created_at + ttl_seconds * 1000, ${idleEnd})
    where state in ('provisioning', 'active') and due_at is not null and expires_at > ${future}`.execute(tx.db)
}
