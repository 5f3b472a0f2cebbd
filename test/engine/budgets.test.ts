/** Throttling must cost only time. Uses the scripted provider and a frozen clock. */
import { expect, it } from 'vitest'
import { getRemoval, readStatus } from '../../src/engine/admin/index.ts'
import { createBudgets } from '../../src/engine/budget/budgets.ts'
import { WaitsForBudget } from '../../src/engine/budget/deferral.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { createHeartbeat, createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import type { RateReport } from '../../src/model/budget.ts'
import type { Store } from '../../src/store/store.ts'
import { drain, eventually } from '../support/drain.ts'
import { elapse } from '../support/elapse.ts'
import { ann, leaseOn, leaseWhen, manualEngine, root } from '../support/engine.ts'
import { fleetOf, instancesOf } from '../support/fleets.ts'
import { scriptedProvider, testScope, wipingProvider, type Scripted } from '../support/scripted-provider.ts'
import { statementsOf } from '../support/statements.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'

const t0 = Date.UTC(2026, 5, 1, 12)
const throttled = (retryAfterMs: number | null): RateReport => ({
  throttled: true,
  retryAfterMs,
  limit: null,
  remaining: null,
  resetMs: null,
})
const account = { provider: 'scripted', scope: testScope }

eachStore('a throttled account', (open, database) => {
  const begin = async (provider = scriptedProvider()): Promise<{ store: Store; provider: Scripted; engine: Engine }> => {
    const store = await open()
    await setClock(store, t0)
    const engine = await manualEngine(store, provider)
    return { store, provider, engine }
  }
  const status = (engine: Engine) => readStatus(engine.context, root, { version: 'test', expiryPaused: null })
  const removalOf = async (store: Store, leaseId: string) =>
    (
      await store.read(({ db }) =>
        db
          .selectFrom('removals')
          .selectAll()
          .where('lease_id', '=', leaseId as never)
          .execute(),
      )
    )[0]

  it("defers a create until the provider's retry time, without failing the lease", async () => {
    const { store, provider, engine } = await begin()
    provider.onCreate = () => ({ kind: 'rejected', code: 'throttled', message: 'too many requests', rate: throttled(30_000) })
    const { lease } = await createLease(engine.context, ann, {})
    await drain(engine)
    expect((await status(engine)).waiting.creates, 'it waits').toBe(1)
    expect(provider.count('create')).toBe(1)
    const told = await explainKey(engine.context, ann, lease.id, new AbortController().signal)
    expect(told.heldBack[0]).toEqual({
      what: "waiting for the account's rate limit",
      until: expect.stringMatching(/^2026-06-01T12:00:3[01]/),
    })
    expect((await getLease(engine.context, ann, lease.id)).waitsUntil).toMatch(/^2026-06-01T12:00:3[01]/)
    const view = await status(engine)
    expect(view.budgets).toMatchObject([
      { scope: testScope, operation: 'create', callsPerSecond: 5, blockedUntil: '2026-06-01T12:00:30.000Z', throttles: 1 },
    ])
    provider.onCreate = undefined
    await elapse(store, 31_500)
    expect((await leaseWhen(engine, lease.id, (one) => one.state === 'active')).waitsUntil).toBeUndefined()
    expect([provider.count('create'), provider.boxes.size]).toEqual([2, 1])
    // Control: any other rejection fails the lease at once.
    provider.onCreate = () => ({ kind: 'rejected', code: 'denied', message: 'no' })
    await elapse(store, 60_000)
    expect(await leaseOn(engine)).toMatchObject({ state: 'failed', failureCode: 'denied' })
  })

  it('defers a deletion without counting a failure, records intent and response, and retries no sooner than allowed', async () => {
    const { store, provider, engine } = await begin()
    const lease = await leaseOn(engine)
    provider.onRemove = () => ({ kind: 'retryLater', why: 'too many requests', afterSeconds: null, rate: throttled(20_000) })
    await releaseLease(engine.context, ann, lease.id, {})
    const waiting = await eventually(engine, 'the removal waits', async () => {
      const row = await removalOf(store, lease.id)
      return row?.waits_until == null || row.waits_until !== row.due_at ? undefined : row
    })
    expect(waiting).toMatchObject({ failures: 0, error: null })
    expect(provider.count('remove')).toBe(1)
    expect(await getRemoval(engine.context, root, waiting.id)).toMatchObject({
      stuck: false,
      waitsUntil: expect.stringMatching(/^2026-06-01T12:00:2/),
      nextStep: expect.stringContaining("waiting for the account's rate limit until 2026-06-01T12:00:2"),
    })
    const audit = await store.read(({ db }) =>
      db.selectFrom('audit').selectAll().where('removal_id', '=', waiting.id).orderBy('id').execute(),
    )
    expect(audit.map((row) => row.kind)).toEqual(['intent', 'outcome'])
    provider.onRemove = undefined
    await elapse(store, 25_000)
    await leaseWhen(engine, lease.id, (one) => one.cleanup.state === 'gone')
    expect(provider.count('remove')).toBe(2)
  })

  it('treats a throttled read as neither proof nor failure', async () => {
    const { store, provider, engine } = await begin()
    const lease = await leaseOn(engine)
    provider.onRead = () => ({ kind: 'unknown', error: 'too many requests', rate: throttled(10_000) })
    await releaseLease(engine.context, ann, lease.id, {})
    await drain(engine)
    expect((await status(engine)).waiting.removals, 'the removal waits').toBe(1)
    expect(await removalOf(store, lease.id)).toMatchObject({ failures: 0, error: null, state: 'preparing' })
    expect(provider.count('remove')).toBe(0)
    // Creates have their own budget, so a new lease succeeds meanwhile.
    expect(await leaseOn(engine)).toMatchObject({ state: 'active' })
    provider.onRead = undefined
    await elapse(store, 15_000)
    await leaseWhen(engine, lease.id, (one) => one.cleanup.state === 'gone')
  })

  it('defers a create admitted just before another was throttled: no call was made, so its outcome is not uncertain', async () => {
    const { store, provider, engine } = await begin()
    const { budgets } = engine.context
    const admit = budgets.admit.bind(budgets)
    budgets.admit = async (of, operation) => {
      await admit(of, operation)
      if (operation !== 'create') return
      budgets.admit = admit
      await budgets.heard(account, 'create', throttled(30_000))
    }
    const { lease } = await createLease(engine.context, ann, {})
    await leaseWhen(engine, lease.id, (one) => one.waitsUntil !== undefined)
    await elapse(store, 31_500)
    await leaseWhen(engine, lease.id, (one) => one.state === 'active')
    expect([provider.count('create'), provider.count('find')]).toEqual([1, 0])
  })

  it('is not called for a wipe either', async () => {
    const { provider, engine } = await begin()
    const { cloudID } = await leaseOn(engine)
    const { resource } = provider.boxes.get(cloudID ?? '')!
    Object.assign(provider, { wipe: { clear: async () => ({ kind: 'wiped' }) } })
    const context = { signal: new AbortController().signal, stands: () => true }
    const clear = () => engine.context.providers.get(provider.name)?.wipe?.clear(resource, {}, context)
    expect(await clear()).toEqual({ kind: 'wiped' })
    await engine.context.budgets.heard(account, 'read', throttled(30_000))
    await expect(clear()).rejects.toBeInstanceOf(WaitsForBudget)
  })

  it.each([
    ['before', 'onRead', 1],
    ['in the middle of', 'onClear', 2],
  ] as const)('delays a box that is throttled %s its wipe, and returns it to its fleet afterwards', async (_when, hook, clears) => {
    const { store, provider, engine } = await begin(wipingProvider())
    await fleetOf(engine, 1)
    const { lease } = await createLease(engine.context, ann, { fleet: 'ci', ttlSeconds: 3600 })
    provider[hook] = async () => {
      if ((await instancesOf(store)).some((row) => row.wiping_since !== null))
        await engine.context.budgets.heard(account, 'read', throttled(30_000))
      return undefined
    }
    await releaseLease(engine.context, ann, lease.id, {})
    await drain(engine)
    expect(
      (await instancesOf(store)).some((row) => row.id === lease.instanceID && row.waits_until !== null),
      'it waits',
    ).toBe(true)
    provider[hook] = undefined
    await elapse(store, 60_000)
    await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'returned')
    expect(provider.count('clear')).toBe(clears)
  })

  it('reads all boxes of a fleet, no faster than its rate', async () => {
    const { store, provider, engine } = await begin()
    await fleetOf(engine, 6)
    await elapse(store, 299_999)
    await engine.context.budgets.heard(account, 'read', {
      throttled: false,
      retryAfterMs: null,
      limit: 100,
      remaining: 10,
      resetMs: 10_000,
    })
    const now = await elapse(store, 1)
    await drain(engine)
    expect(
      (await instancesOf(store)).every((row) => row.lock_owner === null && (row.due_at ?? 0) > now),
      'each had its turn',
    ).toBe(true)
    expect(provider.count('read')).toBe(0)
    await elapse(store, 250_000)
    await drain(engine)
    expect(
      (await instancesOf(store)).every((row) => (row.checked_at ?? 0) > now),
      'all are read',
    ).toBe(true)
  })

  it('is known to the other replicas, which make no calls meanwhile', async () => {
    const db = await database()
    const [one, two] = [await db.open(), await db.open()]
    await setClock(one, t0)
    const [first, second] = [createBudgets(one, () => null), createBudgets(two, () => null)]
    await first.heard(account, 'delete', throttled(60_000))
    await expect(second.admit(account, 'delete')).rejects.toThrow(WaitsForBudget)
    await expect(second.admit(account, 'create')).resolves.toBeUndefined()
    await advance(one, 62_000)
    await expect(second.admit(account, 'delete')).resolves.toBeUndefined()
  })

  it('with a configured rate: replicas share it, and deletions cannot use up the share of creates', async () => {
    const db = await database()
    const [one, two] = [await db.open(), await db.open()]
    await setClock(one, t0)
    const budgets = [createBudgets(one, () => 10), createBudgets(two, () => 10)]
    const admitted = async (operation: 'create' | 'delete', tries: number): Promise<number> => {
      let count = 0
      for (let i = 0; i < tries; i++)
        await budgets[i % 2]?.admit(account, operation).then(
          () => count++,
          () => {},
        )
      return count
    }
    const deletions = await admitted('delete', 60)
    expect(deletions).toBeGreaterThanOrEqual(10)
    expect(deletions).toBeLessThanOrEqual(15)
    const creates = await admitted('create', 60)
    expect(creates).toBeGreaterThanOrEqual(5)
    expect(deletions + creates).toBeLessThanOrEqual(20)
    // The budget refills with time.
    await advance(one, 1_000)
    expect(await admitted('create', 60)).toBeGreaterThanOrEqual(8)
  })

  it('without a limit, a call writes nothing and a heartbeat requests no budget', async () => {
    const { engine, store } = await begin()
    const lease = await leaseOn(engine)
    const budgets = createBudgets(store, () => null)
    await budgets.admit(account, 'read')
    const statements = await statementsOf(store, async () => {
      for (let i = 0; i < 200; i++) await budgets.admit(account, 'delete')
    })
    expect(statements.length).toBeLessThanOrEqual(4)
    await createHeartbeat(engine.context)(ann, lease.id, {})
    expect(await store.read(({ db }) => db.selectFrom('budgets').selectAll().execute())).toEqual([])
  })
})
