/** Unlocks an instance and schedules its next upkeep. */
import { unlocked } from '../../store/due.ts'
import { updateInstance } from '../../store/instances.ts'
import type { EngineContext } from '../context.ts'
import type { RowLock } from '../pipeline/index.ts'
import { reload, type ProvisionWork } from './load.ts'

interface Change {
  dead_at?: number
  checked_at?: number
}

/** Does nothing if the fence has changed, for example because a lease took the box. */
export const reschedule = (
  context: EngineContext,
  lock: RowLock,
  work: ProvisionWork,
  change: Change & { dueIn: number | null },
): Promise<void> =>
  context.store.write(async (tx) => {
    const fresh = await reload(tx, lock, work)
    if (!fresh) return
    const { dueIn, ...values } = change
    // A removal has taken over the instance, so it must not return to this queue (I9).
    const over = fresh.instance.state === 'terminating' || fresh.instance.state === 'terminated'
    await updateInstance(tx, fresh.instance.id, over ? unlocked(null) : { ...values, ...unlocked(dueIn === null ? null : tx.now + dueIn) })
  })
