/** Several coordinators on one database: what each may do, and how they are reported. */
import { afterEach, expect, it, vi } from 'vitest'
import { readStatus } from '../../src/engine/admin/index.ts'
import { createEngine, type Engine } from '../../src/engine/engine.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createHeartbeat, createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import type { ListingItem } from '../../src/providers/contract.ts'
import type { Store } from '../../src/store/store.ts'
import { ann, leaseOn, leaseWhen, makeEngine, root } from '../support/engine.ts'
import { everything, gate, scriptedProvider, type Scripted } from '../support/scripted-provider.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'
import { sweepsAs } from '../support/sweep-settings.ts'
import { intervalMs, long, sweepRounds, t0 } from '../support/sweep-rounds.ts'
import { until } from '../support/until.ts'

/** The same database without notifications between replicas. */
const withoutNews = (store: Store): Store =>
  new Proxy(store, {
    get(target, name) {
      if (name === 'news') return undefined
      const value: unknown = Reflect.get(target, name)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })

eachStore('replicas', (open) => {
  const engines: Engine[] = []
  afterEach(async () => {
    vi.restoreAllMocks()
    for (const engine of engines.splice(0)) await engine.stop(0)
  })
  const replica = async (store: Store, provider: Scripted): Promise<Engine> => {
    const engine = await createEngine({
      store,
      providers: [provider],
      log: silentLog,
      version: '9.9.9',
      watchClocks: false,
      sweepSettings: sweepsAs({ mode: 'report' }),
    })
    engines.push(engine)
    return engine
  }
  const status = (engine: Engine) => readStatus(engine.context, root, { version: 'test', expiryPaused: null })
  const eventsOf = (store: Store, code: string) =>
    store.read(({ db }) => db.selectFrom('events').selectAll().where('code', '=', code).orderBy('id').execute())

  it('expire nothing early if one clock is 300 s ahead, and show its skew', async () => {
    const store = await open()
    const provider = scriptedProvider()
    const [began, before] = [Date.now(), await store.now()]
    const first = await makeEngine(store, provider)
    engines.push(first)
    await first.start()
    const real = Date.now.bind(Date)
    const ahead = vi.spyOn(Date, 'now').mockImplementation(() => real() + 300_000)
    const second = await replica(store, provider)
    await second.start()
    const lease = await leaseOn(second, { idleTimeoutSeconds: 60, ttlSeconds: 120 })
    second.context.signals.wake('expire')
    await createHeartbeat(second.context)(ann, lease.id, {})
    ahead.mockRestore()
    const { replicas } = await status(first)
    const after = await store.now()
    // A measured skew includes the latency of its transaction.
    const tolerance = Date.now() - began + 1_000
    const other = replicas.find((one) => one.id === second.context.replicaId)
    expect(Math.abs((other?.clockSkewMs ?? 0) - 300_000)).toBeLessThan(tolerance)
    expect(Math.abs(replicas.find((one) => one.self)?.clockSkewMs ?? Number.NaN)).toBeLessThan(tolerance)
    expect(await getLease(first.context, ann, lease.id)).toMatchObject({ state: 'active' })
    const row = await store.read(({ db }) =>
      db
        .selectFrom('leases')
        .selectAll()
        .where('id', '=', lease.id as never)
        .executeTakeFirstOrThrow(),
    )
    expect(row.expires_at).toBeGreaterThanOrEqual(before + 60_000)
    expect(row.expires_at).toBeLessThanOrEqual(after + 60_000)
  })

  it('show their versions, when they were last seen, and their row locks in the status', async () => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider()
    const first = await makeEngine(store, provider)
    engines.push(first)
    await first.start()
    const second = await replica(store, provider)
    await second.start()
    const hangs = gate()
    provider.onCreate = async () => {
      await hangs.promise
      return undefined
    }
    const { lease } = await createLease(first.context, ann, {})
    await until(() => provider.count('create') === 1, 'the create is called')
    const { replicas } = await status(first)
    expect(replicas.map((one) => one.version).toSorted()).toEqual(['9.9.9', 'test'])
    expect(replicas.flatMap((one) => one.locksOf)).toEqual([
      { pipeline: 'provision', count: 1, oldestRenewedAt: new Date(t0).toISOString() },
    ])
    expect(replicas.reduce((sum, one) => sum + one.locks, 0)).toBe(1)
    hangs.open()
    await leaseWhen(first, lease.id, (view) => view.state === 'active')
    expect((await status(first)).replicas.flatMap((one) => one.locksOf)).toEqual([])
  })

  it('work without notifications: a lost notification costs one poll', async () => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider()
    // As behind a connection pooler without LISTEN support.
    const deaf = withoutNews(store)
    expect(deaf.news).toBeUndefined()
    const door = await makeEngine(deaf, provider)
    engines.push(door)
    const worker = await replica(deaf, provider)
    await worker.start()
    // This replica only accepts requests, and cannot notify the one that does the work.
    const lease = await leaseOn(door)
    expect(lease.state).toBe('active')
    await releaseLease(door.context, ann, lease.id, {})
    await until(() => provider.boxes.size === 0, 'what the door asked for is taken back by the other')
  })

  it('that shut down let a running call finish and record its response', async () => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider()
    const first = await makeEngine(store, provider)
    await first.start()
    const lease = await leaseOn(first)
    const hangs = gate()
    provider.onRemove = async () => {
      await hangs.promise
      return undefined
    }
    await releaseLease(first.context, ann, lease.id, {})
    await until(() => provider.count('remove') === 1, 'the removal is called')
    const stopped = first.stop(10_000)
    hangs.open()
    await stopped
    const audit = await store.read(({ db }) =>
      db.selectFrom('audit').select('kind').where('removal_id', 'is not', null).orderBy('id').execute(),
    )
    expect(audit.map((row) => row.kind)).toEqual(['intent', 'outcome', 'proof'])
    const [row] = await store.read(({ db }) => db.selectFrom('removals').select('state').execute())
    expect(row?.state).toBe('gone')
  })

  it('that take over a sweep classify nothing before reading the whole ledger under their own fence; the old holder writes nothing', async () => {
    const w = await sweepRounds(await open(), { live: true })
    engines.push(w.engine)
    const { store, provider } = w
    await leaseOn(w.engine, long)
    await w.round()
    // The first replica lists, then stalls.
    const hangs = gate()
    const stale: ListingItem[] = [...everything(provider.boxes, 'here')]
    let listings = 0
    provider.onList = async () => {
      listings++
      if (listings > 1) return [...everything(provider.boxes, 'here')]
      await hangs.promise
      return stale
    }
    await advance(store, intervalMs * 100)
    await store.write((tx) => tx.db.updateTable('cleanups').set({ due_at: tx.now, requested_at: tx.now }).execute())
    w.engine.context.signals.wake('sweep')
    await until(() => listings === 1, 'the first replica lists')
    const held = await w.cleanup()
    const certificates = (await w.certificates()).length
    // Its lock expires and a fresh replica takes over. Another lease is created meanwhile.
    const second = await replica(store, provider)
    await second.start()
    const newer = await leaseOn(second, long)
    const after = await until(async () => {
      const row = await w.cleanup()
      if (row.lock_fence > held.lock_fence) return row.lock_owner === null ? row : undefined
      // Advance only to the end of the lock that was read: the first may just have renewed it, or the second may have taken its own.
      await setClock(store, row.lock_until as number)
      second.context.signals.wake('sweep')
      return undefined
    }, 'the second replica has swept')
    expect(after.lock_fence).toBe(held.lock_fence + 1)
    const now = await w.certificates()
    expect(now.length).toBe(certificates + 1)
    expect(now.at(-1)).toMatchObject({ outcome: expect.stringMatching(/clean|unsettled/) })
    expect(await w.open()).toEqual([])
    hangs.open()
    await until(async () => (await status(second)).replicas.every((one) => one.locks === 0), 'nobody works any more')
    // The first replica's stale results are dropped: no sweep report, and no finding about the lease missing from its listing.
    expect((await w.certificates()).length).toBe(certificates + 1)
    expect(await w.open()).toEqual([])
    expect(await getLease(second.context, ann, newer.id)).toMatchObject({ state: 'active' })
  })

  it("handle an older version's data: its backend is enrolled, its reservation is created with its ref, and untagged resources are ignored", async () => {
    const w = await sweepRounds(await open(), { mode: 'delete', graceMs: 0, live: true })
    engines.push(w.engine)
    const { store, provider } = w
    await w.addBackend('added')
    provider.boxes.set('untagged', {
      resource: {
        scope: 'scripted:one' as never,
        location: 'here',
        kind: 'box',
        nativeId: 'untagged',
        immutableId: 'untagged#1',
        facts: {},
      },
      tags: { ref: null, installation: null, attempt: null, mac: null },
      fixedAttemptToken: null,
      providerState: 'running',
      existence: 'exists',
      name: 'untagged',
      createdAt: null,
      labels: {},
      attachedTo: [],
      reportOnly: null,
    })
    // A listing shows only resources with a ref.
    provider.onList = () => [...everything(new Map([...provider.boxes].filter(([, box]) => box.tags.ref !== null)), 'here')]
    const lease = await leaseOn(w.engine, { ...long, backend: 'added' })
    expect(provider.calls.find((call) => call.op === 'create')?.id).toBe(lease.ref)
    const issued = await store.read(({ db }) =>
      db
        .selectFrom('ledger')
        .selectAll()
        .where('ref', '=', lease.ref as never)
        .executeTakeFirstOrThrow(),
    )
    const called = await store.read(({ db }) =>
      db
        .selectFrom('attempts')
        .selectAll()
        .where('ref', '=', lease.ref as never)
        .executeTakeFirstOrThrow(),
    )
    expect(issued.issued_at).toBeLessThanOrEqual(called.called_at ?? 0)
    for (let i = 0; i < 3; i++) await w.round(intervalMs * 2, 'added')
    expect((await w.cleanup('added')).backend).toBe('added')
    expect([provider.boxes.has('untagged'), provider.count('remove')]).toEqual([true, 0])
    expect(await w.open()).toEqual([])
  })

  it('warn of each TTL once between them', async () => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider()
    engines.push(await makeEngine(store, provider))
    await replica(store, provider)
    for (const engine of engines) await engine.start()
    for (const engine of engines) await leaseOn(engine, { idleTimeoutSeconds: 100, ttlSeconds: 100 })
    for (const [seconds, code] of [
      [80, 'lease.ending'],
      [20, 'lease.expired'],
    ]) {
      await advance(store, seconds * 1000)
      for (const engine of engines) engine.context.signals.wake('expire')
      await until(async () => (await eventsOf(store, code)).length >= 2, code)
    }
    expect(await eventsOf(store, 'lease.ending')).toHaveLength(2)
  })

  it('warn the holder once per idle period, at 80%, and a heartbeat starts a new period', async () => {
    const store = await open()
    await setClock(store, t0)
    const engine = await makeEngine(store, scriptedProvider())
    engines.push(engine)
    await engine.start()
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 1_000, ttlSeconds: 80_000 })
    const look = async (seconds: number): Promise<number> => {
      await advance(store, seconds * 1000)
      engine.context.signals.wake('expire')
      const now = await store.now()
      await until(
        async () =>
          (await store.read(({ db }) => db.selectFrom('leases').selectAll().execute())).every(
            (row) => row.lock_owner === null && (row.due_at ?? now + 1) > now,
          ),
        'nothing is due',
      )
      return (await eventsOf(store, 'lease.idle')).length
    }
    expect(await look(799)).toBe(0)
    expect(await look(2)).toBe(1)
    expect(await look(100)).toBe(1)
    await createHeartbeat(engine.context)(ann, lease.id, {})
    expect(await look(790)).toBe(1)
    expect(await look(20)).toBe(2)
    const [event] = await eventsOf(store, 'lease.idle')
    expect(JSON.parse(event?.payload ?? '{}')).toMatchObject({ idleSeconds: 1_000, leftSeconds: 199 })
    // Control: a lease in use gets no warning.
    for (let i = 0; i < 5; i++) {
      await createHeartbeat(engine.context)(ann, lease.id, {})
      expect(await look(400)).toBe(2)
    }
    // No warning at the maximum lifetime either, since a heartbeat would not help.
    const short = await leaseOn(engine, { idleTimeoutSeconds: 1_000, ttlSeconds: 1_000 })
    await createHeartbeat(engine.context)(ann, lease.id, {})
    expect(await look(900)).toBe(3)
    const told = await store.read(({ db }) => db.selectFrom('event_targets').selectAll().where('id', '=', short.id).execute())
    const idle = new Set((await eventsOf(store, 'lease.idle')).map((row) => row.id))
    expect(told.filter((row) => idle.has(row.event_id))).toEqual([])
  })
})
