import { sql } from 'kysely'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { createEngine, type Engine } from '../../src/engine/engine.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createHeartbeat, getLease } from '../../src/engine/leases/index.ts'
import { openRemovals } from '../../src/engine/remove/open.ts'
import type { LeaseId } from '../../src/model/ids.ts'
import { attemptsOf, type AttemptRow } from '../../src/store/attempts.ts'
import { lockInstances, type InstanceRow } from '../../src/store/instances.ts'
import { extendIdleDeadlines, leaseById, lockLeases, type LeaseRow } from '../../src/store/leases.ts'
import type { Store } from '../../src/store/store.ts'
import { ann, leaseOn, leaseWhen, makeEngine } from '../support/engine.ts'
import { gate, scriptedProvider, type Scripted } from '../support/scripted-provider.ts'
import { eachStore, setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'

const t0 = Date.UTC(2026, 5, 1, 12)
const iso = (ms: number): string => new Date(ms).toISOString()
const hour = 3_600_000

eachStore('a coordinator after downtime', (open) => {
  const engines: Engine[] = []
  let provider: Scripted
  beforeEach(() => {
    provider = scriptedProvider()
  })
  afterEach(async () => {
    vi.useRealTimers()
    vi.restoreAllMocks()
    for (const engine of engines.splice(0)) await engine.stop(0)
  })
  const fresh = async (): Promise<Store> => {
    const store = await open()
    await setClock(store, t0)
    return store
  }
  /** Starts a new replica on the same database, like a restarted process. */
  const comesBack = async (store: Store, watchClocks = false): Promise<Engine> => {
    const engine = await makeEngine(store, provider, { watchClocks })
    engines.push(engine)
    await engine.start()
    return engine
  }
  const goesAway = async (engine: Engine): Promise<void> => {
    engines.splice(engines.indexOf(engine), 1)
    await engine.stop(0)
  }
  const events = (store: Store, code: string) =>
    store.read(({ db }) => db.selectFrom('events').select(['message', 'payload']).where('code', '=', code).orderBy('id').execute())
  const at = async (engine: Engine, ms: number): Promise<void> => {
    await setClock(engine.context.store, ms)
    for (const pipeline of ['expire', 'remove'] as const) engine.context.signals.wake(pipeline)
  }

  it('of an hour expires no lease that was being renewed, but expires those that were overdue before', async () => {
    const store = await fresh()
    const before = await comesBack(store)
    const beating = await leaseOn(before)
    const capped = await leaseOn(before, { ttlSeconds: 3_690 })
    const lifetimeOver = await leaseOn(before, { ttlSeconds: 1_900 })
    const idle = await leaseOn(before, { idleTimeoutSeconds: 10 })
    const later = await leaseOn(before, { idleTimeoutSeconds: 86_400, ttlSeconds: 86_400 })
    // Its removal was ordered before the downtime, and failed.
    provider.onRemove = () => ({ kind: 'unknown', error: 'HTTP 500' })
    await at(before, t0 + 20_000)
    await leaseWhen(before, idle.id, (view) => view.cleanup.state === 'failed')
    await goesAway(before)
    provider.onRemove = undefined

    const back = t0 + 20_000 + hour
    await setClock(store, back)
    const after = await comesBack(store)
    const get = (lease: { id: string }) => getLease(after.context, ann, lease.id)
    expect(await get(beating)).toMatchObject({ state: 'active', expiresAt: iso(back + 120_000) })
    expect(await get(capped)).toMatchObject({ state: 'active', expiresAt: iso(t0 + 3_690_000) })
    expect((await get(later)).expiresAt).toBe(later.expiresAt)
    // Controls: the lease whose TTL ran out, and the one that was already past its idle timeout.
    expect((await leaseWhen(after, lifetimeOver.id, (view) => view.cleanup.state === 'gone')).state).toBe('expired')
    expect(await leaseWhen(after, idle.id, (view) => view.cleanup.state === 'gone')).toMatchObject({
      state: 'expired',
      expiresAt: iso(t0 + 10_000),
    })
    // The holder is back too: its heartbeat renews the lease as usual.
    expect((await createHeartbeat(after.context)(ann, beating.id, {})).expiresAt).toBe(
      iso(back + 1_800_000 < t0 + 5_400_000 ? back + 1_800_000 : t0 + 5_400_000),
    )
    const told = await events(store, 'clock.downtime')
    // The third is the lease whose TTL ran out: its idle deadline moved only as far as the TTL.
    expect(told.map((row) => JSON.parse(row.payload) as unknown)).toEqual([{ gapSeconds: 3600, moved: 3 }])
    // A lease whose holder does not return in time expires as usual.
    await at(after, t0 + 3_690_000)
    expect((await leaseWhen(after, capped.id, (view) => view.cleanup.state === 'gone')).state).toBe('expired')
  })

  it('revives no lease whose removal was opened before the downtime: its heartbeats are still refused (I9)', async () => {
    const store = await fresh()
    const before = await comesBack(store)
    const lease = await leaseOn(before, { idleTimeoutSeconds: 10 })
    provider.onRemove = () => ({ kind: 'unknown', error: 'HTTP 500' })
    await at(before, t0 + 10_000)
    await leaseWhen(before, lease.id, (view) => view.cleanup.state === 'failed')
    await goesAway(before)
    // The last liveness mark precedes the lease's expiry, as when a process is killed within 10 s of it.
    await store.write((tx) =>
      tx.db
        .updateTable('replicas')
        .set({ alive_at: t0 + 9_000 })
        .execute(),
    )
    await setClock(store, t0 + 12_000)
    const after = await comesBack(store)
    expect((await getLease(after.context, ann, lease.id)).expiresAt).toBe(iso(t0 + 10_000))
    await expect(createHeartbeat(after.context)(ann, lease.id, {})).rejects.toMatchObject({
      code: expect.stringMatching(/lease_expired|cleanup_in_progress/) as string,
    })
  })

  it('does not extend a lease whose removal is being opened concurrently (I10)', async () => {
    const store = await fresh()
    const engine = await comesBack(store)
    const [ending, other] = [await leaseOn(engine, { idleTimeoutSeconds: 10 }), await leaseOn(engine, { idleTimeoutSeconds: 10 })]
    await goesAway(engine)
    await setClock(store, t0 + 10_000)
    const row = async (id: string) => (await store.read((session) => leaseById(session, id))) as LeaseRow
    const [opened, commits] = [gate(), gate()]
    const locked = Promise.withResolvers<void>()
    const opening = store.write(async (tx) => {
      const [lease] = await lockLeases(tx, [ending.id as LeaseId])
      const [instance] = await lockInstances(tx, [(lease as LeaseRow).instance_id])
      const [attempt] = await attemptsOf(tx, [(instance as InstanceRow).id])
      await openRemovals(tx, [
        { instance: instance as InstanceRow, lease: lease as LeaseRow, attempt: attempt as AttemptRow, cause: 'expired' },
      ])
      await tx.db
        .updateTable('leases')
        .set({ due_at: null })
        .where('id', '=', ending.id as LeaseId)
        .execute()
      locked.resolve()
      await commits.promise
    })
    await locked.promise
    const forgiving = store.write((tx) => {
      opened.open()
      return extendIdleDeadlines(tx, t0, t0 + 10_000, t0 + 130_000)
    })
    // By now it waits for the row on PostgreSQL, or for the write lock on SQLite.
    if (store.dialect === 'postgresql') {
      await opened.promise
      await until(
        async () =>
          (
            await store.read(({ db }) =>
              sql`select 1 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`.execute(db),
            )
          ).rows.length > 0,
        'it waits for the lease',
      )
    }
    commits.open()
    await opening
    expect(await forgiving).toBe(1)
    expect((await row(ending.id)).expires_at).toBe(t0 + 10_000)
    expect((await row(other.id)).expires_at).toBe(t0 + 130_000)
  })

  it('extends nothing if another replica was alive throughout', async () => {
    const store = await fresh()
    const first = await comesBack(store)
    const lease = await leaseOn(first, { idleTimeoutSeconds: 1_000 })
    const other = await comesBack(store)
    await goesAway(first)
    await goesAway(other)
    // The other replica's last liveness mark is five seconds old.
    const back = t0 + hour
    await store.write(async (tx) => {
      await tx.db
        .updateTable('replicas')
        .set({ alive_at: back - 5_000 })
        .where('id', '=', other.self.id)
        .execute()
    })
    await setClock(store, back)
    const after = await comesBack(store)
    expect(await leaseWhen(after, lease.id, (view) => view.cleanup.state === 'gone')).toMatchObject({
      state: 'expired',
      expiresAt: iso(t0 + 1_000_000),
    })
    expect(await events(store, 'clock.downtime')).toEqual([])
  })

  it('never extends a TTL: with a restart every 300 s, a lease of 600 s ends at 600 s', async () => {
    const store = await fresh()
    let engine = await comesBack(store)
    const lease = await leaseOn(engine, { ttlSeconds: 600, idleTimeoutSeconds: 120 })
    for (const second of [100, 200, 300, 400, 500, 599]) {
      const restarts = second === 300 || second === 599
      if (restarts) await goesAway(engine)
      await setClock(store, t0 + second * 1000)
      if (restarts) engine = await comesBack(store)
      const beaten = await createHeartbeat(engine.context)(ann, lease.id, {})
      expect(Date.parse(beaten.expiresAt)).toBeLessThanOrEqual(t0 + 600_000)
    }
    await goesAway(engine)
    await setClock(store, t0 + 600_000)
    engine = await comesBack(store)
    const ended = await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect(ended).toMatchObject({ state: 'expired', expiresAt: iso(t0 + 600_000), endedAt: iso(t0 + 600_000) })
  })

  it('a process that was suspended for an hour moves the deadlines before it handles a heartbeat or expires a lease', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    const store = await fresh()
    const engine = await comesBack(store, true)
    const lease = await leaseOn(engine)
    const ended = await leaseOn(engine, { ttlSeconds: 1_900 })
    const monotonic = performance.now.bind(performance)
    let stoodStill = 0
    vi.spyOn(performance, 'now').mockImplementation(() => monotonic() + stoodStill)
    vi.useFakeTimers({ toFake: ['Date', 'setInterval', 'clearInterval'] })
    stoodStill = hour
    vi.setSystemTime(Date.now() + hour)
    await setClock(store, t0 + hour)
    // The heartbeat comes first, so it has to detect the gap.
    expect((await createHeartbeat(engine.context)(ann, lease.id, {})).state).toBe('active')
    for (const pipeline of ['expire', 'remove'] as const) engine.context.signals.wake(pipeline)
    expect((await leaseWhen(engine, ended.id, (view) => view.cleanup.state === 'gone')).state).toBe('expired')
    expect((await getLease(engine.context, ann, lease.id)).state).toBe('active')
    expect(await events(store, 'clock.downtime')).toHaveLength(1)
  })

  it('has its own replica record, and marks it as stopped on shutdown', async () => {
    const store = await fresh()
    const engine = await createEngine({ store, providers: [provider], log: silentLog, version: '9.9', watchClocks: false })
    await engine.start()
    const replicas = () => store.read(({ db }) => db.selectFrom('replicas').select(['id', 'version', 'pid', 'stopped_at']).execute())
    expect(await replicas()).toEqual([{ id: engine.self.id, version: '9.9', pid: process.pid, stopped_at: null }])
    await setClock(store, t0 + 5)
    await engine.stop(0)
    expect(await replicas()).toMatchObject([{ stopped_at: t0 + 5 }])
  })
})
