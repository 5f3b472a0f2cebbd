/** The embedded database: one file with a write-ahead log, which is flushed before a write resolves. */
import { chmodSync, closeSync, existsSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { rollBackIfOpen } from '../../lib/sqlite.ts'
import { migrateWithin } from '../migrate.ts'
import { kyselyOn } from '../connection.ts'
import type { Migration } from '../migrations/migration.ts'
import type { Db, Session, Store, Tx, WriteKind } from '../store.ts'
import { isStorageError } from '../unavailable.ts'
import { flushCheckpointsFully, setUpCheckpoints } from './checkpoint.ts'
import { SqliteClock } from './clock.ts'
import { SqliteConnection } from './connection.ts'
import { createFlushRule, type FlushPolicy, type FlushRule } from './flush-rule.ts'
import { LogFlush, syncData, type Sync } from './flush.ts'

interface Waiting {
  body: (tx: Tx) => Promise<unknown>
  kind: WriteKind
  resolve: (value: never) => void
  reject: (error: unknown) => void
}

class SqliteStore implements Store {
  readonly dialect = 'sqlite'
  readonly description: string
  readonly #writer: SqliteConnection
  readonly #reader: SqliteConnection
  readonly #writerDb: Db
  readonly #readerDb: Db
  readonly #clock = new SqliteClock()
  #queue: Waiting[] = []
  #scheduled = false
  #running: Promise<void> = Promise.resolve()
  /** The pending flushes of all groups, which can finish out of order. No file is closed until they have ended. */
  readonly #unflushed = new Set<Promise<void>>()
  #flush: LogFlush | null = null
  readonly #flushRule: FlushRule
  /** Set by a failed flush. The data on disk is then unknown, even after a later flush succeeds. */
  #broken: Error | null = null
  #closed = false
  readonly #path: string
  readonly #afterCommit: () => void
  #outages = 0
  readonly outages = (): number => this.#outages

  constructor(path: string, writer: SqliteConnection, policy: FlushPolicy) {
    this.description = `SQLite file ${path}`
    this.#path = path
    this.#writer = writer
    this.#flushRule = createFlushRule(writer, policy)
    const { version } = writer.prepare('select sqlite_version() as version').get() as { version: string }
    this.#afterCommit = isFile(path) ? setUpCheckpoints(writer.handle, path, version) : () => {}
    this.#reader = new SqliteConnection(path, { readOnly: true })
    this.#writerDb = kyselyOn('sqlite', async (query) => this.#writer.execute(query))
    this.#readerDb = kyselyOn('sqlite', async (query) => this.#reader.execute(query))
  }

  async migrate(sync: Sync, migrations?: readonly Migration[]): Promise<void> {
    // Several processes may open a new file at once: the write lock is taken before the version is read.
    this.#writer.handle.exec('begin immediate')
    try {
      await migrateWithin(this.#writerDb, 'sqlite', migrations)
      this.#writer.handle.exec('commit')
    } catch (error) {
      rollBackIfOpen(this.#writer.handle)
      throw error
    }
    // A database in memory has nothing to flush.
    if (!isFile(this.#path)) return
    this.#flush = new LogFlush(this.#path, sync)
    if (this.#flushRule.flushesAtOpen) await this.#flush.done()
    this.#writer.handle.exec('pragma synchronous = normal')
  }

  get flushesItself(): boolean {
    return this.#flush !== null
  }

  async now(): Promise<number> {
    return this.#clock.read(this.#reader)
  }

  read<T>(body: (session: Session) => Promise<T>): Promise<T> {
    const reading = body({ db: this.#readerDb, dialect: 'sqlite' })
    return this.#flush === null ? reading : this.#onceFlushed(reading)
  }

  /**
   * A read can see a commit before it is flushed. Return only after that commit's writer does, so that no caller sees data that a power
   * failure could lose.
   */
  async #onceFlushed<T>(reading: Promise<T>): Promise<T> {
    const value = await reading
    if (this.#unflushed.size === 0) return value
    await Promise.all(this.#unflushed)
    return new Promise((resolve) => setImmediate(resolve, value))
  }

  write<T>(body: (tx: Tx) => Promise<T>, kind: WriteKind = 'record'): Promise<T> {
    if (this.#closed) return Promise.reject(new Error('the store is closed'))
    if (this.#broken) return Promise.reject(this.#broken)
    const waiting = new Promise<T>((resolve, reject) => this.#queue.push({ body, kind, resolve, reject }))
    this.#schedule()
    return waiting
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    // Run after this tick's I/O events, so that all their writes share one commit.
    setImmediate(() => {
      this.#running = this.#commitGroup()
    })
  }

  async #commitGroup(): Promise<void> {
    const group = this.#queue
    this.#queue = []
    const settle: (() => void)[] = []
    let needsFlush = true
    try {
      this.#writer.handle.exec('begin immediate')
      try {
        const tx: Tx = {
          db: this.#writerDb,
          dialect: 'sqlite',
          now: this.#clock.advance(this.#writer),
          each: (text, rows) => this.#writer.each(text, rows),
        }
        const decideFlush = this.#flushRule.begin(group.map(({ kind }) => kind))
        for (const waiting of group) settle.push(await this.#runOne(waiting, tx, group.length > 1))
        needsFlush = decideFlush()
        this.#writer.handle.exec('commit')
      } catch (error) {
        rollBackIfOpen(this.#writer.handle)
        throw error
      }
      this.#afterCommit()
    } catch (error) {
      if (isStorageError(error)) this.#outages += 1
      settle.length = 0
      for (const waiting of group) settle.push(() => waiting.reject(error))
    }
    this.#scheduled = false
    if (this.#queue.length > 0) this.#schedule()
    if (settle.length === 0) return
    // A commit without a flush of its own may have read an earlier one whose flush is still under way.
    const onDisk = needsFlush ? this.#flush?.done() : this.#earlierFlushes()
    const flushed: Promise<void> = this.#settle(group, settle, onDisk).finally(() => this.#unflushed.delete(flushed))
    this.#unflushed.add(flushed)
  }

  async #earlierFlushes(): Promise<void> {
    await Promise.all(this.#unflushed)
    if (this.#broken) throw this.#broken
  }

  /** Resolves the group's writers once the commit is on disk. The next group runs meanwhile. */
  async #settle(group: readonly Waiting[], settle: readonly (() => void)[], onDisk: Promise<void> | undefined): Promise<void> {
    try {
      await onDisk
    } catch (error) {
      this.#outages += 1
      this.#broken ??= new Error(`failed to flush writes to ${this.description}; fix the disk, then restart`, { cause: error })
      for (const waiting of group) waiting.reject(this.#broken)
      return
    }
    for (const done of settle) done()
  }

  /** A failing body rolls back only its own statements. A storage error fails the whole group, because SQLite may have ended the transaction. */
  async #runOne(waiting: Waiting, tx: Tx, shared: boolean): Promise<() => void> {
    if (!shared) {
      const value = await waiting.body(tx)
      return () => waiting.resolve(value as never)
    }
    this.#writer.handle.exec('savepoint one')
    try {
      const value = await waiting.body(tx)
      this.#writer.handle.exec('release one')
      return () => waiting.resolve(value as never)
    } catch (error) {
      if (isStorageError(error)) throw error
      this.#writer.handle.exec('rollback to one; release one')
      return () => waiting.reject(error)
    }
  }

  async close(): Promise<void> {
    while (this.#scheduled) {
      await new Promise((resolve) => setImmediate(resolve))
      await this.#running
    }
    await Promise.all(this.#unflushed)
    if (this.#closed) return
    this.#closed = true
    this.#flush?.close()
    this.#reader.close()
    this.#writer.close()
  }
}

/** Tests use `file:` URIs for in-memory databases. */
const isFile = (path: string): boolean => !path.startsWith('file:')

const walDeadlineMs = 10_000

/** SQLite answers "locked" at once, without waiting, when several processes switch a new file to WAL at the same moment. */
const switchToWal = async (writer: SqliteConnection): Promise<void> => {
  const deadline = performance.now() + walDeadlineMs
  for (;;) {
    try {
      return writer.handle.exec('pragma journal_mode = wal')
    } catch (error) {
      if (!/locked|busy/i.test((error as Error).message) || performance.now() > deadline) throw error
      await sleep(5 + Math.random() * 20)
    }
  }
}

const openWriter = async (path: string): Promise<SqliteConnection> => {
  const writer = new SqliteConnection(path)
  try {
    await switchToWal(writer)
    writer.handle.exec('pragma synchronous = full; pragma foreign_keys = on')
    flushCheckpointsFully(writer.handle)
    // With the default of 2 MB, many concurrent removals read the same index pages over and over.
    writer.handle.exec('pragma cache_size = -32768')
    return writer
  } catch (error) {
    writer.close()
    throw error
  }
}

/**
 * Opens and migrates the database. A new file gets mode 0600.
 * @param path the database file, or a `file:` URI
 * @param sync flushes the log
 * @throws DatabaseTooNewError if a newer version has migrated it incompatibly
 */
export const openSqliteStore = async (
  path: string,
  migrations?: readonly Migration[],
  sync: Sync = syncData,
  policy: FlushPolicy = 'every-commit',
): Promise<Store> => {
  if (isFile(path)) {
    if (!existsSync(path)) closeSync(openSync(path, 'a', 0o600))
    chmodSync(path, 0o600)
  }
  const store = new SqliteStore(path, await openWriter(path), policy)
  try {
    await store.migrate(sync, migrations)
  } catch (error) {
    await store.close()
    throw error
  }
  return store
}
