/**
 * The database interface. SQLite (one file) and PostgreSQL (several replicas) implement it with the same behaviour.
 *
 * A `write` body must do nothing but database work: it holds a transaction, which on SQLite blocks all other writers. A resolved `write` is
 * durable, and survives `kill -9` and a power failure. The one exception is bookkeeping in direct mode: see `WriteKind`.
 */
import type { Kysely } from 'kysely'
import type { NewEvent } from './event-rows.ts'
import type { Schema } from './schema/index.ts'

export type Db = Kysely<Schema>
export type DialectName = 'sqlite' | 'postgresql'

/** Present where a jump of the database's clock pauses expiry. */
export interface ClockWatch {
  /** @param now the database's time, just read @returns the time at which expiry was paused, in ms; null if it is running */
  readonly pausedAt?: ((now: number) => number | null) | undefined
}

export interface Session extends ClockWatch {
  readonly db: Db
  readonly dialect: DialectName
  /**
   * Runs a prepared statement once per row of values, in order, and returns the number of rows that each run changed. SQLite only: its
   * calls are free, whereas rows passed as JSON are parsed once per value.
   */
  readonly each?: (text: string, rows: readonly (readonly unknown[])[]) => number[]
}
/** A write transaction. `now` is the database's time in ms at its start (I4). */
export interface Tx extends Session {
  readonly now: number
  /** Filters and observes the transaction's events. If absent, all events are stored. */
  readonly feed?: Feed
}

export interface Feed {
  stores(code: string): boolean
  written(events: readonly NewEvent[]): void
}

export interface News {
  /** @param text below 8,000 bytes; every subscriber of the database gets it, this process too */
  publish(text: string): Promise<void>
  /**
   * @param restored called after an interruption, during which notifications may have been lost
   * @returns a function that unsubscribes
   */
  subscribe(heard: (text: string) => void, restored: () => void): Promise<() => Promise<void>>
}

/**
 * `bookkeeping`: no create, deletion or promise to a user depends on the write. Direct mode leaves it to the next flush, so a power failure
 * can lose it, but only together with every later write. A coordinator flushes both kinds alike.
 */
export type WriteKind = 'record' | 'bookkeeping'

export interface Store extends ClockWatch {
  readonly dialect: DialectName
  /** The time in ms that every statement uses: the server's clock (PostgreSQL), or a monotonic one (SQLite). */
  now(): Promise<number>
  read<T>(body: (session: Session) => Promise<T>): Promise<T>
  /** Commits when the body resolves, rolls back when it throws. Transactions of one tick share a commit. */
  write<T>(body: (tx: Tx) => Promise<T>, kind?: WriteKind): Promise<T>
  /** The store flushes each commit itself, regardless of the connection's `synchronous` setting. */
  readonly flushesItself?: boolean
  /** Notifies other replicas; absent on SQLite. Polling covers any lost notification. */
  readonly news?: News
  /** How many operations have failed because the database was unavailable. */
  readonly outages?: (() => number) | undefined
  /** Names the database in messages, without secrets. */
  readonly description: string
  close(): Promise<void>
}
