/** The same suite on both databases, with a fresh one for every test. `tiers.ts` says which tier runs it on PostgreSQL. */
import { sql } from 'kysely'
import { afterEach, describe, expect, inject } from 'vitest'
import type { Store } from '../../src/store/store.ts'
import { emptySqliteDatabase, postgresDatabase, sqliteDatabase, type TestDatabase } from './databases.ts'
import { serviceOr } from './services/skip.ts'
import { postgresTier, tier } from './tiers.ts'

export { emptySqliteDatabase, postgresDatabase, sqliteDatabase, type TestDatabase }

export type OpenStore = () => Promise<Store>
/**
 * @param body gets `open` (a fresh store per call, closed after the test) and `database` (to open one database more than once)
 * @param schema `none`: the databases are empty, and get theirs when they are opened
 */
export const eachStore = (
  title: string,
  body: (open: OpenStore, database: () => Promise<TestDatabase>) => void,
  schema: 'ready' | 'none' = 'ready',
): void => {
  const suite = (make: () => Promise<TestDatabase>) => () => {
    const undo: (() => Promise<void>)[] = []
    const database = async (): Promise<TestDatabase> => {
      const made = await make()
      undo.push(() => made.drop())
      const open = async (): Promise<Store> => {
        const store = await made.open()
        undo.push(() => store.close())
        return store
      }
      return { ...made, open }
    }
    afterEach(async () => {
      for (const step of undo.splice(0).toReversed()) await step()
    })
    body(async () => (await database()).open(), database)
  }
  if (tier !== 'release')
    describe(
      `${title} on SQLite`,
      suite(async () => (schema === 'ready' ? sqliteDatabase() : emptySqliteDatabase())),
    )
  if (tier !== postgresTier(expect.getState().testPath)) return
  const { url, ready } = inject('postgres')
  serviceOr(
    'PostgreSQL',
    url !== null,
    'apt-get install postgresql',
  )(
    `${title} on PostgreSQL`,
    suite(() => postgresDatabase(url as string, schema === 'ready' ? ready : null)),
  )
}

/** Stops the database's clock at `ms`: the offset that only tests write (I4). */
export const setClock = (store: Store, ms: number): Promise<void> =>
  store.write(async (tx) => {
    await tx.db.updateTable('clock').set({ frozen_ms: ms }).where('id', '=', 1).execute()
  })

export const advance = async (store: Store, ms: number): Promise<number> => {
  const now = (await store.now()) + ms
  await setClock(store, now)
  return now
}

/** No row of these queues is due or worked on: the clock can be moved without overtaking a worker. */
export const isAtRest = async (store: Store, tables = ['instances', 'removals', 'leases']): Promise<boolean> => {
  const now = await store.now()
  // In one statement: work that passes from one table to the next is seen in one of them.
  const busy = tables.map((table) => sql`select 1 from ${sql.table(table)} where due_at <= ${now} or lock_owner is not null`)
  return (await store.read(({ db }) => sql.join(busy, sql` union all `).execute(db))).rows.length === 0
}
