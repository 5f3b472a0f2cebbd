/** PostgreSQL 14 or newer, for several replicas. Its own clock is the clock of every statement (I4). */
import pg from 'pg'
import { parsePostgresUrl } from '../../lib/postgres-url.ts'
import { kyselyOn } from '../connection.ts'
import { migrateWithin } from '../migrate.ts'
import { isDatabaseUnavailable } from '../unavailable.ts'
import { applySettings, connectChecked } from './connect.ts'
import { postgresNews } from './notifications.ts'
import { outdated, queryPrepared } from './prepared.ts'
import { type Transport, transportOf } from './transport.ts'
import { postgresClock } from '../time.ts'
import type { Migration } from '../migrations/migration.ts'
import type { Db, News, Session, Store, Tx } from '../store.ts'
import { readInteger, storable } from '../values.ts'

/** One key for all replicas: "leasehold" in ASCII, cut to 63 bits. */
const migrationLock = '7810765853811303265'
const clockText = `(${postgresClock})`
// Serialization failure, deadlock, and a unique violation from a concurrent insert, whose row the retry will see.
const retryable = new Set(['40001', '40P01', '23505', outdated])
const tries = 4
/**
 * The timeout for a statement's response. A silently dead connection (dropped by a firewall, or an unplugged machine) would otherwise block
 * this process for about 15 minutes. It is far above any statement's duration; migrations use their own connection.
 */
const statementMs = 60_000
/** The connection got no answer, or leads to a server that became read-only. A new one may reach the new primary. */
const isUseless = (error: unknown): boolean =>
  error instanceof Error && (error.message === 'Query read timeout' || (error as { code?: string }).code === '25006')

// int8 comes as text by default; every integer here is below 2^53.
const types: pg.CustomTypesConfig = {
  getTypeParser: ((oid: number, format?: 'text' | 'binary') =>
    oid === 20 && format !== 'binary'
      ? readInteger
      : (pg.types.getTypeParser(oid, format as 'text') as unknown)) as typeof pg.types.getTypeParser,
}

const kyselyOnClient = (client: pg.ClientBase): Db =>
  kyselyOn('postgresql', async (query) => {
    const result = await queryPrepared(client, query.sql, query.parameters.map(storable))
    return { rows: result.rows as never[], numAffectedRows: BigInt(result.rowCount ?? 0) }
  })

class PostgresStore implements Store {
  readonly dialect = 'postgresql'
  readonly description: string
  readonly news: News
  readonly #pool: pg.Pool
  readonly #transport: Transport
  readonly #config: pg.ClientConfig
  readonly #dbs = new WeakMap<pg.ClientBase, Db>()
  readonly #underWay = new Set<Promise<unknown>>()
  #closing: Promise<void> | undefined
  #outages = 0
  readonly outages = (): number => this.#outages

  constructor(url: string, connections: number, unansweredMs: number, connectMs: number) {
    const parsed = parsePostgresUrl(url)
    if (parsed === null) throw new Error('the database URL is not valid')
    this.description = `PostgreSQL database ${parsed.pathname.slice(1)} at ${parsed.searchParams.get('host') ?? (parsed.host || 'a local socket')}`
    this.#transport = transportOf(parsed)
    const { Client } = this.#transport
    this.#config = { types, connectionTimeoutMillis: connectMs, keepAlive: true, application_name: 'leasehold' }
    // oxlint-disable-next-line typescript/no-misused-promises -- the pool awaits this hook, although its type says void
    this.#pool = new pg.Pool({ ...this.#config, Client, max: connections, query_timeout: unansweredMs, onConnect: applySettings })
    this.news = postgresNews(Client, (text, values) => this.#query(text, values))
    // Without listeners, a lost connection would end the process. The pool replaces it on the next use.
    this.#pool.on('error', () => {})
    this.#pool.on('connect', (client) => void client.on('error', () => {}))
  }

  async migrate(migrations?: readonly Migration[]): Promise<void> {
    const client = await connectChecked(this.#transport, this.#config)
    try {
      const { rows } = await client.query<{ server_version_num: string }>('show server_version_num')
      const version = Number(rows[0]?.server_version_num)
      if (version < 140000) throw new Error(`PostgreSQL 14 or newer is required; ${this.description} runs ${Math.floor(version / 10000)}`)
      await client.query('begin')
      // A second replica waits for as long as the first one's migrations take.
      await client.query('set local lock_timeout = 0')
      await client.query('set local enable_seqscan = on')
      await client.query(`select pg_advisory_xact_lock(${migrationLock})`)
      await migrateWithin(this.#db(client), 'postgresql', migrations)
      await client.query('commit')
    } catch (error) {
      await client.query('rollback').catch(() => {})
      throw error
    } finally {
      await client.end().catch(() => {})
    }
  }

  #db(client: pg.ClientBase): Db {
    const known = this.#dbs.get(client) ?? kyselyOnClient(client)
    this.#dbs.set(client, known)
    return known
  }

  /** Counts outages, and lets `close` wait for earlier work: an ended pool would never serve those who wait for a connection. */
  #track<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closing) return Promise.reject(new Error('the store is closed'))
    const running = work()
    const settled = running.then(
      () => {},
      (error: unknown) => void (isDatabaseUnavailable(error) && this.#outages++),
    )
    this.#underWay.add(settled)
    void settled.then(() => this.#underWay.delete(settled))
    return running
  }

  #query(text: string, values?: unknown[]): Promise<pg.QueryResult> {
    return this.#track(() => this.#transport.withFallback(() => this.#pool.query(text, values)))
  }

  #connect(): Promise<pg.PoolClient> {
    return this.#transport.withFallback(() => this.#pool.connect())
  }

  async now(): Promise<number> {
    const { rows } = await this.#query(clockText)
    return (rows[0] as { now: number }).now
  }

  read<T>(body: (session: Session) => Promise<T>): Promise<T> {
    return this.#track(() => this.#readOnce(body))
  }

  async #readOnce<T>(body: (session: Session) => Promise<T>): Promise<T> {
    const client = await this.#connect()
    let broken: Error | undefined
    try {
      return await body({ db: this.#db(client), dialect: 'postgresql' })
    } catch (error) {
      if (isUseless(error)) broken = error as Error
      throw error
    } finally {
      client.release(broken)
    }
  }

  write<T>(body: (tx: Tx) => Promise<T>): Promise<T> {
    return this.#track(() => this.#writeUntilDone(body))
  }

  async #writeUntilDone<T>(body: (tx: Tx) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#writeOnce(body)
      } catch (error) {
        // Nothing was committed, so the body can run again.
        if (attempt >= tries || !retryable.has((error as { code?: string }).code ?? '')) throw error
      }
    }
  }

  async #writeOnce<T>(body: (tx: Tx) => Promise<T>): Promise<T> {
    const client = await this.#connect()
    let broken: Error | undefined
    try {
      // One round trip for both; the answer of the second statement is the transaction's time.
      const results = (await client.query(`begin; ${clockText}`)) as unknown as [pg.QueryResult, pg.QueryResult<{ now: number }>]
      const now = (results[1].rows[0] as { now: number }).now
      const value = await body({ db: this.#db(client), dialect: 'postgresql', now })
      await client.query('commit')
      return value
    } catch (error) {
      // A rollback would queue behind the unanswered statement. The server rolls back when the connection closes.
      if (isUseless(error)) broken = error as Error
      else
        await client.query('rollback').catch((rollback: Error) => {
          broken = rollback
        })
      throw error
    } finally {
      client.release(broken)
    }
  }

  close(): Promise<void> {
    this.#closing ??= Promise.all(this.#underWay).then(() => this.#pool.end())
    return this.#closing
  }
}

/**
 * @param url `postgres://user:password@host:port/database`
 * @param options.connections at most so many at once (default 10)
 * @param options.connectMs how long to wait for a new or free connection (default 10 s)
 * @param options.statementMs how long a statement may go without an answer (default 60 s)
 * @throws when the server can't be reached or is older than 14; DatabaseTooNewError
 */
export const openPostgresStore = async (
  url: string,
  options: { connections?: number; connectMs?: number; migrations?: readonly Migration[]; statementMs?: number } = {},
): Promise<Store> => {
  const store = new PostgresStore(url, options.connections ?? 10, options.statementMs ?? statementMs, options.connectMs ?? 10_000)
  try {
    await store.migrate(options.migrations)
  } catch (error) {
    await store.close()
    throw error
  }
  return store
}
