/** A SQLite file's clock ignores a jump of the wall clock until the next start, and then catches up in one step. */
import { sql } from 'kysely'
import type { Tx } from './store.ts'

/** @param at null: the clocks agree again */
export const recordJump = async (tx: Tx, replicaId: string, at: number | null): Promise<void> => {
  await tx.db.updateTable('replicas').set({ jumped_at: at }).where('id', '=', replicaId).execute()
}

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
