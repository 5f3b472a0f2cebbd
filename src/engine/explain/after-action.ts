/** Answers "and after this action?" by making the action's own writes in a transaction that is always rolled back. */
import { LeaseholdError } from '../../model/errors.ts'
import { holdById, removeHold } from '../../store/holds.ts'
import { wakeBlockedRemovals } from '../../store/removal-writes.ts'
import type { Session, Tx } from '../../store/store.ts'
import { seesProject, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { writeStop } from '../leases/release.ts'

export interface Action {
  /** The id of a hold. */
  afterLift?: string | undefined
  /** The key must name a lease. `as-leased` returns a pool's box, and retains one that is marked keep. */
  afterStop?: 'delete' | 'as-leased' | undefined
}

export const isAction = ({ afterLift, afterStop }: Action): boolean => afterLift !== undefined || afterStop !== undefined

const lift = async (tx: Tx, actor: Actor, id: string): Promise<void> => {
  const hold = await holdById(tx, id)
  if (!hold || !(hold.project === null || seesProject(actor, hold.project)))
    throw new LeaseholdError('not_found', `hold "${id}" was not found, or this token cannot read it; see "leasehold hold list"`)
  await removeHold(tx, id, actor.name)
  await wakeBlockedRemovals(tx)
}

class RolledBack<T> extends Error {
  readonly value: T

  constructor(value: T) {
    super('the preview of an action was rolled back')
    this.value = value
  }
}

/** Runs `read` on the records as they would be right after the action. */
export const readAfter = async <T>(
  context: EngineContext,
  actor: Actor,
  key: string,
  action: Action,
  read: (session: Session, now: number) => Promise<T>,
): Promise<T> => {
  if (!isAction(action)) {
    const now = await context.store.now()
    return context.store.read((session) => read(session, now))
  }
  // Without the feed, no observer sees the action's events.
  const preview = context.store.write(async ({ feed: _feed, ...tx }) => {
    if (action.afterLift !== undefined) await lift(tx, actor, action.afterLift)
    if (action.afterStop !== undefined) await writeStop(context, tx, actor, key, action.afterStop === 'delete' ? { delete: true } : {})
    throw new RolledBack(await read(tx, tx.now))
  })
  return preview.catch((error: unknown) => {
    if (error instanceof RolledBack) return error.value as T
    throw error
  })
}
