/** Columns shared by the queue tables. */
import type { Generated } from 'kysely'

/** Columns of a table that is also a queue. `due_at` alone carries the fetch; while a row is locked it is the lock's end. */
export interface Due {
  due_at: number | null
  /** Grows by one with every lock and is never set back (I3). */
  lock_fence: Generated<number>
  lock_owner: string | null
  lock_until: number | null
}
