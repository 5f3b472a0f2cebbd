/** The ledger, attempts and removals are kept forever, so recurring queries must not read more rows as they grow. */
import { sql, type CompiledQuery } from 'kysely'
import { afterEach, expect, it } from 'vitest'
import { getPlan, listBackends, readStatus, runDoctor } from '../../src/engine/admin/index.ts'
import { readActivity } from '../../src/engine/admin/health/activity.ts'
import { compactOld, defaultRetain } from '../../src/engine/background/retention.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { listMachines } from '../../src/engine/explain/machines.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import { timeHex } from '../../src/lib/ids.ts'
import { usedLocations } from '../../src/store/attempts.ts'
import { insertEach } from '../../src/store/bulk.ts'
import { aliasesOf, readEvents } from '../../src/store/events.ts'
import { savePlan } from '../../src/store/plans.ts'
import { countRemovals } from '../../src/store/removal-tally.ts'
import { unfinishedRemovals } from '../../src/store/removals.ts'
import type { Store } from '../../src/store/store.ts'
import { leaseOn, root } from '../support/engine.ts'
import { statementsOf } from '../support/statements.ts'
import { eachStore } from '../support/stores.ts'
import { engines, long, sweepRounds, t0 } from '../support/sweep-rounds.ts'

const old = 5_000
const longAgo = t0 - 365 * 86_400_000

/** Adds year-old copies of the one existing box. Every second one was found by a sweep, and every tenth belongs to another project. */
const addPast = (store: Store): Promise<void> =>
  store.write(async (tx) => {
    const copies = async (
      table: 'ledger' | 'attempts' | 'removals' | 'audit' | 'events' | 'replicas',
      own: (n: number) => object,
    ): Promise<void> => {
      const first = await tx.db.selectFrom(table).selectAll().executeTakeFirstOrThrow()
      const copy = (n: number) => ({
        ...first,
        ...('ref' in first ? { ref: `old${n}` } : {}),
        ...('project' in first ? { project: n % 10 === 0 ? 'other' : 'default' } : {}),
        ...own(n),
      })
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
      native_id: `native-${n}`,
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
    await copies('audit', (n) => ({ id: `au_${timeHex(t0 + n)}`, kind: 'operator', removal_id: `rm_${timeHex(longAgo + n)}`, seq: -n - 1 }))
    await copies('events', (n) => ({ id: `ev_${timeHex(t0 + n)}`, code: 'lease.created', seq: 1_000 + n }))
    await copies('replicas', (n) => ({ id: `command-${n}`, stopped_at: t0 }))
    if (tx.dialect === 'postgresql') await sql`analyze`.execute(tx.db)
  })

/** PostgreSQL reports how many rows it scanned. SQLite reports only its plan: a scan of a table, an index or a whole account. */
const readsThePast = async (store: Store, query: CompiledQuery, also?: RegExp): Promise<boolean> => {
  const explain = store.dialect === 'sqlite' ? 'explain query plan' : 'explain (analyze, costs off)'
  const { rows } = await store.write(({ db }) => db.executeQuery<Record<string, string>>({ ...query, sql: `${explain} ${query.sql}` }))
  const plan = rows.map((row) => row['detail'] ?? row['QUERY PLAN']).join('\n')
  if (store.dialect === 'postgresql') return /(?:rows=|loops=|Filter: )\d{4}/.test(plan)
  if (also?.test(plan)) return true
  return /SCAN (?:ledger|attempts|removals|audit|events|replicas)\b(?!.*_(?:open|gave_up|closed|due|due_project|unsealed|running)$)|audit_project|native_id>|_opened \(scope=\?\)|rowid>/m.test(
    plan,
  )
}

const slowQueries = async (store: Store, work: () => Promise<unknown>, also?: RegExp): Promise<string[]> => {
  const queries = new Map<string, CompiledQuery>()
  await statementsOf(store, work, (query) => queries.set(query.sql, query))
  const slow: string[] = []
  for (const query of queries.values())
    if (/^\s*(select|with)/.test(query.sql) && (await readsThePast(store, query, also))) slow.push(query.sql)
  return slow
}

eachStore('a database with a long history', (open) => {
  const world = engines()
  afterEach(() => world.stop())
  const aged = async () => {
    const w = world.keep(await sweepRounds(await open(), { mode: 'delete' }))
    const { lease: ended } = await w.orphan()
    w.provider.boxes.clear()
    await addPast(w.store)
    return { ...w, ended }
  }

  it('is not scanned by a lease, a deleting sweep, status, doctor or the list of removals', async () => {
    const w = await aged()
    const { context } = w.engine
    await compactOld(context, defaultRetain)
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
    expect(await slowQueries(w.store, daily)).toEqual([])
    const all = await w.store.read(async ({ db }) => sql`select state, count(*) from removals group by state`.compile(db))
    expect(await readsThePast(w.store, all)).toBe(true)
  })

  it('is not scanned for the status of a plan or backend, or for the events of a cloud id', async () => {
    const w = await aged()
    const { context } = w.engine
    const { cloudID } = await leaseOn(w.engine, long)
    const entries = JSON.stringify([{ target: 'scripted/a/native-2', ref: 'old2' }])
    const plan = { id: `pl_${'a'.repeat(64)}`, project: 'default', backend: 'local', provider: 'scripted', scope: 's', entries, ours: 1 }
    await w.store.write((tx) => savePlan(tx, { ...plan, state: 'begun', pending: '[]', dropped: '[]', made_by: 'system' }))
    const reads = async (): Promise<void> => {
      expect((await getPlan(context, root, plan.id)).removals[0].status).toBeDefined()
      expect(await listBackends(context, root)).toMatchObject([{ status: { code: 'ok' } }])
      expect(await w.store.read((session) => aliasesOf(session, cloudID))).toHaveLength(2)
    }
    expect(await slowQueries(w.store, reads)).toEqual([])
  })

  it('is not scanned by the list of machines, explain or a receipt', async () => {
    const w = await aged()
    const { context } = w.engine
    const live = await leaseOn(w.engine, long)
    const { signal } = new AbortController()
    const reads = async (): Promise<void> => {
      for (const sort of ['cost', 'end'])
        expect(await listMachines(context, root, { sort, order: 'asc', offset: 0, limit: 5 })).toHaveLength(1)
      for (const key of [live.id, live.cloudID ?? '', w.ended.id]) await explainKey(context, root, key, signal)
      expect(await readReceipt(context, root, w.ended.id)).toMatchObject({ whole: true })
    }
    expect(await slowQueries(w.store, reads)).toEqual([])
  })

  it.for([null, 'default'])('is counted from indexes, and not read for a cloud id, in project %s', async (project, { skip }) => {
    const { store, engine, ended } = await aged()
    const actor = { ...root, project }
    skip(store.dialect === 'postgresql', 'PostgreSQL chooses by its statistics')
    const reads = async (): Promise<void> => {
      await readStatus(engine.context, actor, { version: 'test', expiryPaused: null })
      await readActivity(engine.context, actor, 24)
      await explainKey(engine.context, actor, ended.cloudID, new AbortController().signal)
    }
    const indexes = ['leases_states', 'instances_states \\(state=', 'instances_states$', 'leases_hours', 'removals_hours']
    for (const index of indexes) expect(await slowQueries(store, reads, new RegExp(index, 'm')), index).not.toEqual([])
    expect(await slowQueries(store, reads, /no_such_index/)).toEqual([])
  })

  it.each([null, 'default'])('is not scanned for rare events, in project %s', async (project) => {
    const { store } = await aged()
    const filter = { project, after: 0, before: 1_000_000, limit: 20, target: null, codes: ['removal.gave-up', 'sweep.failed'] }
    expect(await slowQueries(store, () => readEvents(store, filter), /events_project|events_2 \(seq[<>]/)).toEqual([])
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
