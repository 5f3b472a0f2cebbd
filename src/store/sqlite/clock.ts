/**
 * The clock of a SQLite file (I4). It is the process's monotonic clock, set from the wall clock at startup, and never behind the latest
 * time in the file, so that processes sharing the file agree. Sleep counts, and jumps do not. If the wall clock was set back between runs,
 * time continues from the file's latest time.
 */
import { steadyNow } from '../../lib/clock.ts'
import type { SqliteConnection } from './connection.ts'

/** One for the process, so that all its stores agree to the millisecond. */
const startOfProcess = Date.now() - steadyNow()

export class SqliteClock {
  #base = startOfProcess
  #newest = 0

  /**
   * @param offset the file's offset, which only tests write
   * @returns the time in ms, never before `newest`
   */
  #own(offset: number, newest: number): number {
    const behind = newest - Math.floor(this.#base + steadyNow()) - offset
    if (behind > 0) this.#base += behind
    return Math.max(newest, Math.floor(this.#base + steadyNow()) + offset)
  }

  /** Inside a write transaction: stores the current time, so that no later transaction has an earlier one. */
  advance(connection: SqliteConnection): number {
    const row = connection.prepare('select newest, offset_ms, frozen_ms from clock where id = 1').get() as
      | { newest: number; offset_ms: number; frozen_ms: number | null }
      | undefined
    if (!row) return this.#own(0, 0)
    if (row.frozen_ms !== null) return row.frozen_ms
    const now = this.#own(row.offset_ms, row.newest)
    if (now > row.newest) connection.prepare('update clock set newest = ? where id = 1').run(now)
    this.#newest = now
    return now
  }

  /** Outside a transaction: never earlier than a time that this process or the file has used. */
  read(connection: SqliteConnection): number {
    const row = connection.prepare('select newest, offset_ms, frozen_ms from clock where id = 1').get() as
      | { newest: number; offset_ms: number; frozen_ms: number | null }
      | undefined
    if (row?.frozen_ms != null) return row.frozen_ms
    this.#newest = Math.max(this.#newest, this.#own(row?.offset_ms ?? 0, row?.newest ?? 0))
    return this.#newest
  }
}
