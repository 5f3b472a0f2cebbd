/** Columns shared by the queue tables. */
import type { Generated } from 'kysely'

/** Rows are fetched by `due_at` alone. While a row is locked, it is the lock's end. */
export interface Due {
  due_at: number | null
  /** Grows by one with every lock and is never set back (I3). */
  lock_fence: Generated<number>
  lock_owner: string | null
  lock_until: number | null
}
