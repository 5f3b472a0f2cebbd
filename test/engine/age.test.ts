/** The ledger, attempts and removals are kept forever, so recurring queries must not read more rows as they grow. */
import { sql, type CompiledQuery } from 'kysely'
import { afterEach, expect, it } from 'vitest'
import { readStatus, runDoctor } from '../../src/engine/admin/index.ts'
import { compactOld, defaultRetain } from '../../src/engine/background/retention.ts'
import { timeHex } from '../../src/lib/ids.ts'
import { usedLocations } from '../../src/store/attempts.ts'
import { insertEach } from '../../src/store/bulk.ts'
import { countRemovals } from '../../src/store/removal-tally.ts'
import { unfinishedRemovals } from '../../src/store/removals.ts'
import type { Store } from '../../src/store/store.ts'
import { root } from '../support/engine.ts'
import { statementsOf } from '../support/statements.ts'
import { eachStore } from '../support/stores.ts'
import { engines, sweepRounds, t0 } from '../support/sweep-rounds.ts'

const old = 5_000
const longAgo = t0 - 365 * 86_400_000

/** Adds year-old copies of the one existing box. Every second one was found by a sweep, and every tenth belongs to another project. */
const addPast = (store: Store): Promise<void> =>
  store.write(async (tx) => {
    const copies = async (table: 'ledger' | 'attempts' | 'removals', own: (n: number) => object): Promise<void> => {
      const first = await tx.db.selectFrom(table).selectAll().executeTakeFirstOrThrow()
      const copy = (n: number) => ({ ...first, ref: `old${n}`, project: n % 10 === 0 ? 'other' : 'default', ...own(n) })
      await insertEach(
        tx,
        table,
        Array.from({ length: old }, (_, n) => copy(n)),
      )
    }
    await copies('ledger', (n) => ({ owner_id: `in_${n}`, owner_name: `old-${n}`, issued_at: longAgo, owner_closed_at: longAgo + n }))
    await copies('attempts', (n) => ({
      id: `at_${n}`,
      instance_id: `in_${n}`,
      token: `token-${n}`,
      ...(n === 7 || n === 10 ? { location: `far-${n}` } : {}),
    }))
    await copies('removals', (n) => ({
      id: `rm_${timeHex(longAgo + n)}`,
      attempt_id: `at_${n}`,
      instance_id: `in_${n}`,
      lease_id: `lh_${n}`,
      opened_at: longAgo + n,
      ...(n % 2 === 0 ? { cause: 'orphan.owner-ended' } : {}),
      ...(n === 3 ? { state: 'closed' } : {}),
    }))
    if (tx.dialect === 'postgresql') await sql`analyze`.execute(tx.db)
  })

/** PostgreSQL reports how many rows it scanned. SQLite reports only its plan: a scan of a table, an index or a whole account. */
const readsThePast = async (store: Store, query: CompiledQuery): Promise<boolean> => {
  const explain = store.dialect === 'sqlite' ? 'explain query plan' : 'explain (analyze, costs off)'
  const { rows } = await store.write(({ db }) => db.executeQuery<Record<string, string>>({ ...query, sql: `${explain} ${query.sql}` }))
  const plan = rows.map((row) => row['detail'] ?? row['QUERY PLAN']).join('\n')
  if (store.dialect === 'postgresql') return /(?:rows=|loops=|Filter: )\d{4}/.test(plan)
  return /SCAN (?:ledger|attempts|removals|audit|events)\b(?!.*_(?:open|gave_up|closed|due|due_project|unsealed)$)|_opened \(scope=\?\)|rowid>/m.test(
    plan,
  )
}

eachStore('a database with a long history', (open) => {
  const world = engines()
  afterEach(() => world.stop())
  const aged = async () => {
    const w = world.keep(await sweepRounds(await open(), { mode: 'delete' }))
    await w.orphan()
    w.provider.boxes.clear()
    await addPast(w.store)
    return w
  }

  it('is not scanned by a lease, a deleting sweep, status, doctor or the list of removals', async () => {
    const w = await aged()
    const { context } = w.engine
    await compactOld(context, defaultRetain)
    const queries = new Map<string, CompiledQuery>()
    const daily = async (): Promise<void> => {
      await w.orphan()
      await w.round()
      await w.round()
      expect((await w.certificates()).at(-1)?.plan).toMatchObject({ kind: 'begin' })
      expect(w.provider.boxes.size, 'an orphan is deleted').toBe(0)
      for (const actor of [root, { ...root, project: 'default' }]) {
        await readStatus(context, actor, { version: 'test', expiryPaused: null })
        await runDoctor(context, actor, null)
        await w.store.read((session) => unfinishedRemovals(session, actor.project))
      }
    }
    await statementsOf(w.store, daily, (query) => queries.set(query.sql, query))
    const slow: string[] = []
    for (const query of queries.values())
      if (/^\s*(select|with)/.test(query.sql) && (await readsThePast(w.store, query))) slow.push(query.sql)
    expect(slow).toEqual([])
    const all = await w.store.read(async ({ db }) => sql`select state, count(*) from removals group by state`.compile(db))
    expect(await readsThePast(w.store, all)).toBe(true)
  })

  it('counts every removal before and after old ones are tallied, even concurrently, and knows every location', async () => {
    const { store, engine } = await aged()
    const counts = () => store.read(async (session) => [await countRemovals(session, null), await countRemovals(session, 'other')])
    const expected = [{ closed: 1, gone: old }, { gone: old / 10 }]
    expect(await counts()).toEqual(expected)
    await Promise.all([compactOld(engine.context, defaultRetain), compactOld(engine.context, defaultRetain)])
    expect(await counts()).toEqual(expected)
    expect(await usedLocations(store, 'default', 'local')).toEqual(['far-7', 'here'])
  })
})
