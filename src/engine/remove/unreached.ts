/**
 * A removal in an account that its backend does not reach (orphans U16, R100): nothing is called, nothing is concluded, and it is shown as stuck with the account
 * that is missing. Once that is reached again it goes on by itself.
 */
import { withoutUnreached, withUnreached } from '../../model/removal/stopped.ts'
import { stillLocked, unlocked } from '../../store/due.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import type { RowLock } from '../pipeline.ts'
import { outOfReachMs } from '../reachability.ts'
import type { RemovalWork } from './load.ts'
import { stoppedOf } from './row.ts'

export const applyUnreached = async (
  tx: Tx,
  lock: RowLock,
  work: RemovalWork,
  { reached, why }: { reached: string; why: string },
): Promise<void> => {
  if ((await stillLocked(tx, 'removals', [lock])).size === 0) return
  const { removal } = work
  await tx.db
    .updateTable('removals')
    .set({
      ...unlocked(tx.now + outOfReachMs),
      stopped: JSON.stringify(withUnreached(stoppedOf(removal), reached)),
      // Why it was given up stays on record.
      ...(removal.state === 'gave-up' ? {} : { error: why }),
    })
    .where('id', '=', removal.id)
    .execute()
}

/** @returns the row as it stands from now on */
export const applyReached = async (tx: Tx, lock: RowLock, removal: RemovalRow): Promise<RemovalRow> => {
  const rest = withoutUnreached(stoppedOf(removal))
  const after = {
    stopped: rest === null ? null : JSON.stringify(rest),
    ...(removal.state === 'gave-up' || removal.failures > 0 ? {} : { error: null }),
  }
  if ((await stillLocked(tx, 'removals', [lock])).size > 0)
    await tx.db.updateTable('removals').set(after).where('id', '=', removal.id).execute()
  return { ...removal, ...after }
}
