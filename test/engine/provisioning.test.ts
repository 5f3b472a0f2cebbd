import { afterEach, expect, it } from 'vitest'
import { cancelCreate, createLease, releaseLease, settledLease } from '../../src/engine/leases/index.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { hex } from '../../src/lib/ids.ts'
import type { CreateRequest } from '../../src/providers/contract.ts'
import type { Store } from '../../src/store/store.ts'
import { ann, leaseOn, leaseWhen, makeEngine } from '../support/engine.ts'
import { gate, scriptedProvider, type Scripted } from '../support/scripted-provider.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'

const t0 = Date.UTC(2026, 5, 1, 12)
const requestKey = (): string => `cat_${hex(16)}`
const findings = (store: Store) => store.read(({ db }) => db.selectFrom('findings').selectAll().execute())

eachStore('provisioning', (_open, database) => {
  const engines: Engine[] = []
  afterEach(async () => {
    for (const engine of engines.splice(0)) await engine.stop(0)
  })
  /** Starts another coordinator on the same database. Earlier ones keep running, as a stalled process would. */
  const coordinatorOn = async (store: Store, provider: Scripted): Promise<Engine> => {
    const engine = await makeEngine(store, provider)
    engines.push(engine)
    await engine.start()
    return engine
  }
  const fresh = async (): Promise<{ first: Store; second: Store }> => {
    const db = await database()
    const first = await db.open()
    await setClock(first, t0)
    return { first, second: await db.open() }
  }

  /** A coordinator whose create call never returns. `made` is what the provider did anyway. */
  const interrupted = async (input: Parameters<typeof createLease>[2], made: (request: CreateRequest, provider: Scripted) => void) => {
    const { first, second } = await fresh()
    const provider = scriptedProvider()
    const answer = gate()
    let request: CreateRequest | undefined
    provider.onCreate = async (asked) => {
      request = asked
      made(asked, provider)
      await answer.promise
      return undefined
    }
    const dead = await coordinatorOn(first, provider)
    const { lease } = await createLease(dead.context, ann, input)
    await until(() => request !== undefined, 'the provider is called')
    // Past the dead coordinator's lock (30 s) and its call's deadline (60 s).
    await advance(second, 61_000)
    provider.onCreate = undefined
    const engine = await coordinatorOn(second, provider)
    return { engine, provider, lease, answer, store: second }
  }

  it('a machine created before a crash is found by its ref and adopted, never created twice', async () => {
    const { engine, provider, lease } = await interrupted({ createAttemptID: requestKey() }, (request, one) => void one.make(request))
    const adopted = await settledLease(engine.context, lease.id, 10_000)
    expect(adopted).toMatchObject({ state: 'active', ref: lease.ref, cloudID: `${lease.ref}-1` })
    expect(provider.count('create')).toBe(1)
    expect(provider.count('remove')).toBe(0)
    expect(provider.boxes.size).toBe(1)
  })

  it('a machine that no client can learn of is deleted, without a second create or leftovers', async () => {
    const { engine, provider, lease } = await interrupted({}, (request, one) => void one.make(request))
    const gone = await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect(gone).toMatchObject({ state: 'failed', failureCode: 'create_interrupted', provisioningResourceMayExist: false })
    expect(provider.boxes.size).toBe(0)
    expect(provider.count('create')).toBe(1)
  })

  it('an attempt that created nothing needs two empty lookups before a second attempt starts', async () => {
    const { engine, provider, lease, store } = await interrupted({ createAttemptID: requestKey() }, () => {})
    await until(async () => {
      await advance(store, 500)
      return provider.count('create') === 2
    }, 'the second attempt')
    const active = await settledLease(engine.context, lease.id, 10_000)
    expect(active).toMatchObject({ state: 'active', ref: lease.ref, cloudID: `${lease.ref}-2` })
    expect(provider.count('find')).toBeGreaterThanOrEqual(2)
    expect(provider.boxes.size).toBe(1)
  })

  it('a resource that appears after its attempt was closed as absent is deleted, and the newer box stays', async () => {
    const { engine, provider, lease, store, answer } = await interrupted({ createAttemptID: requestKey() }, () => {})
    await until(async () => {
      await advance(store, 500)
      return provider.count('create') === 2
    }, 'the second attempt')
    await settledLease(engine.context, lease.id, 10_000)
    answer.open()
    await until(async () => {
      await advance(store, 500)
      return provider.count('remove') === 1
    }, 'the late one is removed')
    await until(() => !provider.boxes.has(`${lease.ref}-1`), 'the late box is gone')
    expect(provider.boxes.has(`${lease.ref}-2`)).toBe(true)
    expect((await settledLease(engine.context, lease.id, 0)).state).toBe('active')
  })

  it('after a lost response the box is looked up and adopted', async () => {
    const { first } = await fresh()
    const provider = scriptedProvider()
    provider.onCreate = (request) => {
      provider.make(request)
      return { kind: 'uncertain', message: 'connection reset', resource: null }
    }
    const engine = await coordinatorOn(first, provider)
    const { lease } = await createLease(engine.context, ann, { createAttemptID: requestKey() })
    const settling = await leaseWhen(engine, lease.id, (view) => view.provisioningResourceMayExist || view.state !== 'provisioning')
    expect(settling.ref).toBe(lease.ref)
    await advance(first, 1_000)
    expect(await settledLease(engine.context, lease.id, 10_000)).toMatchObject({ state: 'active', provisioningResourceMayExist: false })
    expect(provider.count('create')).toBe(1)
  })

  it("two resources with one attempt's token are neither adopted nor deleted, and are reported for review", async () => {
    const { provider, store, engine, lease } = await interrupted({ createAttemptID: requestKey() }, (request, one) => {
      const made = one.make(request)
      const copy = one.boxes.get(made.nativeId)
      if (copy) one.boxes.set('copy', { ...copy, resource: { ...copy.resource, nativeId: 'copy', immutableId: 'copy' } })
    })
    const found = await until(async () => (await findings(store))[0], 'a finding')
    expect(found).toMatchObject({ code: 'contradiction', state: 'open' })
    expect(provider.boxes.size).toBe(2)
    expect(provider.count('remove')).toBe(0)
    expect((await settledLease(engine.context, lease.id, 0)).state).toBe('provisioning')
  })

  it('matching tags without an immutable attribute are a contradiction', async () => {
    const { provider, store } = await interrupted({ createAttemptID: requestKey() }, (request, one) => {
      const made = one.make(request)
      const box = one.boxes.get(made.nativeId)
      if (box) one.boxes.set(made.nativeId, { ...box, fixedAttemptToken: null })
    })
    expect(await until(async () => (await findings(store))[0], 'a finding')).toMatchObject({ code: 'contradiction' })
    expect(provider.count('remove')).toBe(0)
  })

  it('an unidentifiable resource with the ref does not count as absence, so there is no second create (I5)', async () => {
    const { provider, store, engine, lease } = await interrupted({ createAttemptID: requestKey() }, (_request, one) => {
      one.onFind = () => ({
        kind: 'complete',
        found: [],
        contradictions: [{ nativeId: 'damaged', location: 'here', why: 'its record is garbage' }],
      })
    })
    await until(async () => (await findings(store)).some((row) => row.code === 'contradiction'), 'a finding')
    for (let i = 0; i < 10; i++) await advance(store, 500)
    expect(provider.count('create')).toBe(1)
    expect((await settledLease(engine.context, lease.id, 0)).state).toBe('provisioning')
  })

  it('a rejected create fails the lease, and its ref stays in the ledger, closed', async () => {
    const { first } = await fresh()
    const provider = scriptedProvider()
    provider.onCreate = () => ({ kind: 'rejected', code: 'quota', message: 'no room' })
    const engine = await coordinatorOn(first, provider)
    const lease = await leaseOn(engine)
    expect(lease).toMatchObject({ state: 'failed', failureCode: 'quota', failureError: 'no room', cleanup: { state: 'gone' } })
    const ledger = await first.read(({ db }) => db.selectFrom('ledger').selectAll().execute())
    expect(ledger).toMatchObject([{ ref: lease.ref, owner_closed_at: t0 }])
  })

  it('the provider is not called if the reservation cannot be committed', async () => {
    const { first } = await fresh()
    const provider = scriptedProvider()
    const engine = await coordinatorOn(first, provider)
    const broken: Store = {
      ...first,
      dialect: first.dialect,
      description: '',
      now: () => first.now(),
      read: (body) => first.read(body),
      close: async () => {},
      write: (body) =>
        first.write(async (tx) => {
          await body(tx)
          throw new Error('disk full')
        }),
    }
    await expect(createLease({ ...engine.context, store: broken }, ann, {})).rejects.toThrow('disk full')
    const rows = await first.read(({ db }) => db.selectFrom('leases').select('id').execute())
    expect(rows).toEqual([])
    expect(provider.count('create')).toBe(0)
    // Control: the same engine creates a box when the commit succeeds.
    expect((await leaseOn(engine)).state).toBe('active')
  })

  it('a lease released before the create call ends without a call', async () => {
    const { first } = await fresh()
    const provider = scriptedProvider()
    const engine = await makeEngine(first, provider)
    engines.push(engine)
    const { lease } = await createLease(engine.context, ann, {})
    await releaseLease(engine.context, ann, lease.id, {})
    await engine.start()
    expect(await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')).toMatchObject({ state: 'released' })
    expect(provider.count('create')).toBe(0)
  })

  it('a lease that times out without a box fails; a box created meanwhile is found and deleted, and the lease expires', async () => {
    const { first } = await fresh()
    const provider = scriptedProvider()
    const engine = await makeEngine(first, provider)
    engines.push(engine)
    const { lease } = await createLease(engine.context, ann, { ttlSeconds: 5 })
    await advance(first, 5_000)
    await engine.start()
    expect(await leaseWhen(engine, lease.id, (view) => view.state === 'failed')).toMatchObject({
      failureCode: 'lease_expired',
      cleanup: { state: 'gone' },
    })
    expect(provider.count('create')).toBe(0)

    const hold = gate()
    provider.onCreate = async () => {
      await hold.promise
      return undefined
    }
    const late = await createLease(engine.context, ann, { ttlSeconds: 5 })
    await until(() => provider.count('create') === 1, 'the call')
    await advance(first, 5_000)
    hold.open()
    expect(await leaseWhen(engine, late.lease.id, (view) => view.cleanup.state === 'gone')).toMatchObject({ state: 'expired' })
    expect(provider.boxes.size).toBe(0)
  })

  it('a worker that lost its lock changes no state, and its response is recorded on its own attempt (I3)', async () => {
    const { engine, provider, lease, answer, store } = await interrupted(
      { createAttemptID: requestKey() },
      (request, one) => void one.make(request),
    )
    await settledLease(engine.context, lease.id, 10_000)
    const before = await store.read(({ db }) => db.selectFrom('instances').select(['state', 'lock_fence', 'attempt_id']).execute())
    answer.open()
    await until(
      async () =>
        (await store.read(({ db }) => db.selectFrom('attempts').select('outcome').execute())).every((row) => row.outcome === 'bound'),
      'the attempt is bound',
    )
    expect(await store.read(({ db }) => db.selectFrom('instances').select(['state', 'lock_fence', 'attempt_id']).execute())).toEqual(before)
    expect(provider.boxes.size).toBe(1)
    expect(provider.count('remove')).toBe(0)
  })

  it('the box of a cancelled, interrupted create is deleted', async () => {
    const leaseID = `lh_${hex(6)}`
    const createAttemptID = requestKey()
    const { engine, provider } = await interrupted({ leaseID, createAttemptID }, (request, one) => void one.make(request))
    await cancelCreate(engine.context, ann, leaseID, createAttemptID)
    await leaseWhen(engine, leaseID, (view) => view.cleanup.state === 'gone')
    expect(provider.boxes.size).toBe(0)
    expect(provider.count('create')).toBe(1)
  })
})
