import { unlocked } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import type { Tx } from '../../store/store.ts'
import type { RowLock } from '../pipeline.ts'
import { expireLive, lockAll } from './apply.ts'
import type { RemovalWork } from './load.ts'

/** Postpones a removal. This is not a failure and restarts its retry limit, and an expired lease ends now. */
export const applyWait = async (tx: Tx, lock: RowLock, work: RemovalWork, until: number, why: string): Promise<void> => {
  const { mine, leases } = await lockAll(tx, [{ lock, work }])
  if (mine.size === 0) return
  const unfailed = { failures: 0, failed_at: null, first_failed_at: null }
  await tx.db
    .updateTable('removals')
    .set({ ...unlocked(until), ...unfailed, retry_at: until, error: why, held_by: null })
    .where('id', '=', work.removal.id)
    .execute()
  await appendEvents(tx, await expireLive(tx, [{ work, lease: leases.get(work.removal.lease_id ?? '') }]))
}
