/** Fresh databases of both kinds, for suites and benchmarks. */
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { openSqliteStore } from '../../src/store/sqlite/index.ts'
import type { Store } from '../../src/store/store.ts'
import { patience } from './until.ts'

export interface TestDatabase {
  /** What `openStore` takes. */
  target: string
  open(): Promise<Store>
  drop(): Promise<void>
}

/** Has no file until it is opened. */
export const emptySqliteDatabase = (): TestDatabase => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-store-'))
  const target = join(folder, 'leasehold.db')
  return { target, open: () => openSqliteStore(target), drop: async () => rmSync(folder, { recursive: true, force: true }) }
}

const migratedFile = async (): Promise<Buffer> => {
  const database = emptySqliteDatabase()
  await (await database.open()).close()
  const bytes = readFileSync(database.target)
  await database.drop()
  return bytes
}
const migrated = await migratedFile()

/** Has today's schema already: writing the file takes a thirtieth of the time that the migrations take. */
export const sqliteDatabase = (): TestDatabase => {
  const database = emptySqliteDatabase()
  writeFileSync(database.target, migrated, { mode: 0o600 })
  return database
}

/** Gives a new data folder its database in the same way. @param mode `direct`, or any other for a coordinator's */
export const seedData = (data: string, mode: string): void => {
  const folder = join(data, mode === 'direct' ? 'direct' : '')
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'leasehold.db'), migrated, { mode: 0o600 })
}

/** A statement that makes a coordinator's active leases older. It ends with its condition. */
export const ageLeases = (ms: number): string => {
  const times = ['created_at', 'last_touched_at', 'expires_at', 'due_at'].map((name) => `${name} = ${name} - ${ms}`)
  return `update leases set ${times.join()} where state = 'active'`
}

const asAdmin = async (url: string, statement: string): Promise<void> => {
  const client = new pg.Client({ connectionString: url })
  await client.connect()
  await client.query(statement)
  await client.end()
}

/** @param from what follows its name in the statement that makes it; an empty one else */
export const postgresDatabase = async (url: string, from: string | null = null): Promise<TestDatabase> => {
  const name = `t_${randomBytes(6).toString('hex')}`
  await asAdmin(url, `create database ${name} ${from ?? ''}`)
  const own = new URL(url)
  own.pathname = `/${name}`
  return {
    target: own.href,
    open: () => openPostgresStore(own.href, { connectMs: 10_000 * patience }),
    drop: () => asAdmin(url, `drop database if exists ${name} with (force)`),
  }
}
