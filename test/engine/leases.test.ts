import { expect, it } from 'vitest'
import {
  createHeartbeat,
  createLease,
  getLease,
  putLease,
  releaseLease,
  cancelCreate,
  settledLease,
} from '../../src/engine/leases/index.ts'
import { hex } from '../../src/lib/ids.ts'
import { LeaseholdError } from '../../src/model/errors.ts'
import { drain, eventually, stepBackstops } from '../support/drain.ts'
import { ann, leaseOn, leaseSettled, leaseWhen, root } from '../support/engine.ts'
import { gate, scriptedProvider } from '../support/scripted-provider.ts'
import { startedEngines, t0 } from '../support/lease-suite.ts'
import { advance, eachStore, setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'

const code = async (promise: Promise<unknown>): Promise<string> => {
  try {
    await promise
    return 'no error'
  } catch (error) {
    return error instanceof LeaseholdError ? error.code : String(error)
  }
}
const requestKey = (): string => `cat_${hex(16)}`

eachStore('a lease', (open) => {
  const started = startedEngines(open)

  it('is active with its box once the provider has responded, with the default TTL and idle timeout', async () => {
    const { engine } = await started()
    const lease = await leaseOn(engine)
    expect(lease).toMatchObject({
      state: 'active',
      ttlSeconds: 5400,
      idleTimeoutSeconds: 1800,
      expiresAt: new Date(t0 + 1_800_000).toISOString(),
    })
    expect(lease.cloudID).toBe(`${lease.ref}-1`)
  })

  it('keeps its ref and instance from placeholder to box', async () => {
    const hold = gate()
    const provider = scriptedProvider()
    provider.onCreate = async () => {
      await hold.promise
      return undefined
    }
    const { engine } = await started(provider, { live: true })
    const { lease } = await createLease(engine.context, ann, {})
    await until(() => provider.count('create') === 1, 'the provider is called')
    const rows = await engine.context.store.read(async ({ db }) => ({
      ledger: await db.selectFrom('ledger').selectAll().execute(),
      attempts: await db.selectFrom('attempts').selectAll().execute(),
    }))
    expect(rows.ledger).toMatchObject([{ ref: lease.ref, owner_id: lease.instanceID, owner_closed_at: null }])
    expect(rows.attempts).toMatchObject([{ ref: lease.ref, outcome: 'open', called_at: t0 }])
    hold.open()
    const active = await settledLease(engine.context, lease.id, 5_000)
    expect(active).toMatchObject({ state: 'active', ref: lease.ref, instanceID: lease.instanceID })
  })

  it('accepts a heartbeat one millisecond before expiry and refuses it at expiry', async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 100 })
    await setClock(engine.context.store, t0 + 99_999)
    await drain(engine)
    const beaten = await beat(ann, lease.id, {})
    expect(beaten.expiresAt).toBe(new Date(t0 + 199_999).toISOString())
    await setClock(engine.context.store, t0 + 199_999)
    expect(await code(beat(ann, lease.id, {}))).toMatch(/lease_expired|cleanup_in_progress|lease_ended/)
    const expired = await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect(expired).toMatchObject({ state: 'expired', expiresAt: new Date(t0 + 199_999).toISOString() })
    expect(await code(beat(ann, lease.id, {}))).toBe('lease_ended')
  })

  it('ends at createdAt + ttl however busy it is', async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine, { ttlSeconds: 10, idleTimeoutSeconds: 4 })
    for (let second = 1; second <= 9; second++) {
      await setClock(engine.context.store, t0 + second * 1000)
      await drain(engine)
      const view = await beat(ann, lease.id, { idleTimeoutSeconds: 86_400 })
      expect(Date.parse(view.expiresAt)).toBeLessThanOrEqual(t0 + 10_000)
    }
    await setClock(engine.context.store, t0 + 10_000)
    expect(await leaseWhen(engine, lease.id, (view) => view.state === 'expired')).toMatchObject({
      endedAt: new Date(t0 + 10_000).toISOString(),
    })
  })

  it('a heartbeat that shortens the idle timeout moves the expiry at once', async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine)
    expect((await beat(ann, lease.id, { idleTimeoutSeconds: 5 })).expiresAt).toBe(new Date(t0 + 5_000).toISOString())
    await setClock(engine.context.store, t0 + 5_000)
    expect((await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')).state).toBe('expired')
  })

  it('is not renewed by a read', async () => {
    const { engine } = await started()
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 60 })
    await setClock(engine.context.store, t0 + 30_000)
    for (let i = 0; i < 5; i++) await getLease(engine.context, ann, lease.id)
    expect(await getLease(engine.context, ann, lease.slug)).toMatchObject({
      lastTouchedAt: lease.lastTouchedAt,
      expiresAt: lease.expiresAt,
    })
  })

  it('a release deletes the box and verifies its absence', async () => {
    const { engine, provider } = await started()
    const lease = await leaseOn(engine)
    expect(await releaseLease(engine.context, ann, lease.id, {})).toMatchObject({ state: 'released', releaseDeletesServer: true })
    const gone = await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect(gone.state).toBe('released')
    expect(provider.boxes.size).toBe(0)
    const audit = await engine.context.store.read(({ db }) => db.selectFrom('audit').selectAll().orderBy('id').execute())
    expect(audit.map((row) => row.kind)).toEqual(['intent', 'outcome', 'proof'])
    expect(audit[1]?.intent_id).toBe(audit[0]?.id)
    // Idempotent: no state change and no further call.
    const before = provider.count('remove')
    expect((await releaseLease(engine.context, ann, lease.id, { delete: true })).state).toBe('released')
    expect(provider.count('remove')).toBe(before)
  })

  it('a released `keep` lease is retained with an owner and a deadline, and is deleted on request', async () => {
    const { engine, provider } = await started()
    const lease = await leaseOn(engine, { keep: true })
    const retained = await releaseLease(engine.context, ann, lease.id, {})
    expect(retained).toMatchObject({
      state: 'released',
      releaseDeletesServer: false,
      retainedAt: new Date(t0).toISOString(),
      retainUntil: new Date(t0 + 86_400_000).toISOString(),
    })
    await drain(engine)
    expect(provider.count('rearm'), 'the dead-man clock is re-armed').toBeGreaterThan(0)
    await advance(engine.context.store, 86_400_000)
    const overdue = await eventually(engine, 'the reminder opens', () =>
      engine.context.store.read(({ db }) =>
        db.selectFrom('findings').selectAll().where('code', '=', 'retained-overdue').executeTakeFirst(),
      ),
    )
    expect(overdue).toMatchObject({ target_id: lease.id, state: 'open' })
    expect(provider.boxes.size).toBe(1)
    expect(provider.count('remove')).toBe(0)
    await releaseLease(engine.context, ann, lease.id, { delete: true })
    await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect(provider.boxes.size).toBe(0)
    expect(await engine.context.store.read(({ db }) => db.selectFrom('findings').select('state').executeTakeFirst())).toEqual({
      state: 'resolved',
    })
  })

  it('`keep` exempts from neither the TTL nor the idle timeout', async () => {
    const { engine } = await started()
    const lease = await leaseOn(engine, { keep: true, idleTimeoutSeconds: 5 })
    await setClock(engine.context.store, t0 + 5_000)
    expect((await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')).state).toBe('expired')
  })

  it('a failed removal is retried after exactly 300 s, and refused heartbeats reset nothing', async () => {
    const provider = scriptedProvider()
    provider.onRemove = () => ({ kind: 'unknown', error: 'the API answered 500' })
    const { engine } = await started(provider)
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 10 })
    await setClock(engine.context.store, t0 + 10_000)
    const failed = await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'failed')
    expect(failed).toMatchObject({
      state: 'active',
      cleanupAttempts: 1,
      cleanupError: 'the API answered 500',
      cleanupFailedAt: new Date(t0 + 10_000).toISOString(),
      cleanupRetryAt: new Date(t0 + 310_000).toISOString(),
    })
    expect(await code(beat(ann, lease.id, {}))).toBe('lease_expired')
    await expect(beat(ann, lease.id, {})).rejects.toThrow('stop ID --retain')
    expect(await getLease(engine.context, ann, lease.id)).toMatchObject({ cleanupAttempts: 1, cleanupRetryAt: failed.cleanupRetryAt })
    await setClock(engine.context.store, t0 + 309_999)
    await drain(engine)
    expect(provider.count('remove')).toBe(1)
    provider.onRemove = () => undefined
    await setClock(engine.context.store, t0 + 310_000)
    const gone = await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    expect(gone.state).toBe('expired')
    expect(gone.cleanupError).toBeUndefined()
    expect(provider.count('remove')).toBe(2)
  })

  it('one hung removal delays no other lease', async () => {
    const provider = scriptedProvider()
    const never = gate<undefined>()
    const { engine } = await started(provider, { live: true })
    const stuck = await leaseOn(engine)
    provider.onRemove = (resource) => (resource.nativeId === stuck.cloudID ? never.promise : undefined)
    const others = await Promise.all(Array.from({ length: 5 }, () => leaseOn(engine)))
    await releaseLease(engine.context, ann, stuck.id, {})
    await until(() => provider.count('remove') === 1, 'the hung call is under way')
    for (const other of others) await releaseLease(engine.context, ann, other.id, {})
    for (const other of others) await leaseWhen(engine, other.id, (view) => view.cleanup.state === 'gone')
    expect((await getLease(engine.context, ann, stuck.id)).cleanup.state).toBe('removing')
    never.open(undefined)
    await leaseWhen(engine, stuck.id, (view) => view.cleanup.state === 'gone')
  })

  it('the same createAttemptID returns the same lease, and is refused with another id or another request', async () => {
    const { engine, provider } = await started()
    const createAttemptID = requestKey()
    const first = await createLease(engine.context, ann, { createAttemptID, ttlSeconds: 60 })
    await leaseSettled(engine, first.lease.id)
    const again = await createLease(engine.context, ann, { createAttemptID, ttlSeconds: 60 })
    expect(again).toMatchObject({ replayed: true, leaseToken: first.leaseToken, lease: { id: first.lease.id, state: 'active' } })
    expect(await code(createLease(engine.context, ann, { createAttemptID, ttlSeconds: 61 }))).toBe('lease_id_conflict')
    expect(await code(createLease(engine.context, ann, { createAttemptID: requestKey(), leaseID: first.lease.id, ttlSeconds: 60 }))).toBe(
      'lease_id_conflict',
    )
    expect(provider.count('create')).toBe(1)
  })

  it('a fixed id is idempotent, refuses a changed request, and is never reused', async () => {
    const { engine, provider } = await started()
    const id = `lh_${hex(6)}`
    await putLease(engine.context, ann, id, { slug: 'web' })
    await leaseSettled(engine, id)
    expect(await putLease(engine.context, ann, id, { slug: 'web' })).toMatchObject({ replayed: true, lease: { id, state: 'active' } })
    expect(await code(putLease(engine.context, ann, id, { slug: 'other' }))).toBe('lease_id_conflict')
    await releaseLease(engine.context, ann, id, {})
    await leaseWhen(engine, id, (view) => view.cleanup.state === 'gone')
    expect(await code(putLease(engine.context, ann, id, { slug: 'web' }))).toBe('lease_id_conflict')
    expect(provider.count('create')).toBe(1)
  })

  it('a cancel that arrives before its create leaves a tombstone, and nothing is created', async () => {
    const { engine, provider } = await started()
    const leaseID = `lh_${hex(6)}`
    const createAttemptID = requestKey()
    await cancelCreate(engine.context, ann, leaseID, createAttemptID)
    expect(await code(createLease(engine.context, ann, { leaseID, createAttemptID }))).toBe('create_canceled')
    expect(provider.count('create')).toBe(0)
  })

  it('a create cancelled during the provider call has its box deleted when it arrives', async () => {
    const hold = gate()
    const provider = scriptedProvider()
    provider.onCreate = async () => {
      await hold.promise
      return undefined
    }
    const { engine } = await started(provider, { live: true })
    const leaseID = `lh_${hex(6)}`
    const createAttemptID = requestKey()
    await createLease(engine.context, ann, { leaseID, createAttemptID })
    await until(() => provider.count('create') === 1, 'the provider is called')
    const cancelled = await cancelCreate(engine.context, ann, leaseID, createAttemptID)
    expect(cancelled.lease?.state).toBe('released')
    hold.open()
    const gone = await leaseWhen(engine, leaseID, (view) => view.cleanup.state === 'gone')
    expect(gone).toMatchObject({ state: 'released', cleanup: { reason: 'cancelled' } })
    expect(provider.boxes.size).toBe(0)
    expect(await code(createLease(engine.context, ann, { leaseID, createAttemptID }))).toBe('create_canceled')
  })

  it('a cancel deletes a box that a release had retained', async () => {
    const { engine, provider } = await started()
    const leaseID = `lh_${hex(6)}`
    const createAttemptID = requestKey()
    await createLease(engine.context, ann, { leaseID, createAttemptID })
    await leaseSettled(engine, leaseID)
    await releaseLease(engine.context, ann, leaseID, { delete: false })
    expect(provider.boxes.size).toBe(1)
    await cancelCreate(engine.context, ann, leaseID, createAttemptID)
    await leaseWhen(engine, leaseID, (view) => view.cleanup.state === 'gone')
    expect(provider.boxes.size).toBe(0)
  })

  it('released with delete: false during creation, the box is retained when it arrives', async () => {
    const hold = gate()
    const provider = scriptedProvider()
    provider.onCreate = async () => {
      await hold.promise
      return undefined
    }
    const { engine } = await started(provider, { live: true })
    const { lease } = await createLease(engine.context, ann, {})
    await until(() => provider.count('create') === 1, 'the provider is called')
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    hold.open()
    await stepBackstops(engine, () => provider.count('rearm') > 0, 'the dead-man clock is re-armed')
    expect(provider.boxes.size).toBe(1)
    expect(await getLease(engine.context, ann, lease.id)).toMatchObject({ state: 'released', cleanup: { state: 'none' } })
  })

  it('released with delete: false during a create that produces nothing, nothing is retained and no reminder is raised', async () => {
    const hold = gate()
    const provider = scriptedProvider()
    provider.onCreate = async () => {
      await hold.promise
      return { kind: 'rejected', code: 'quota', message: 'no room' }
    }
    const { engine } = await started(provider, { live: true })
    const { lease } = await createLease(engine.context, ann, {})
    await until(() => provider.count('create') === 1, 'the provider is called')
    expect((await releaseLease(engine.context, ann, lease.id, { delete: false })).retainUntil).not.toBeNull()
    hold.open()
    await leaseWhen(engine, lease.id, (view) => view.retainUntil === null)
    expect(await getLease(engine.context, ann, lease.id)).toMatchObject({ state: 'released', retainedAt: null, cloudID: null })
    await advance(engine.context.store, 2 * 86_400_000)
    engine.context.signals.wake('expire')
    await leaseOn(engine).catch(() => undefined)
    const findings = await engine.context.store.read(({ db }) => db.selectFrom('findings').selectAll().execute())
    expect(findings.filter((finding) => finding.code === 'retained-overdue')).toEqual([])
  })

  it("a cancel of another project's create gets not-found, and leaves no tombstone", async () => {
    const { engine, provider } = await started()
    const leaseID = `lh_${hex(6)}`
    await createLease(engine.context, ann, { leaseID, createAttemptID: requestKey() })
    await leaseSettled(engine, leaseID)
    const eve = { ...ann, name: 'eve', project: 'elsewhere' }
    const mine = requestKey()
    expect(await code(cancelCreate(engine.context, eve, leaseID, mine))).toBe('not_found')
    expect(await code(getLease(engine.context, ann, leaseID))).toBe('no error')
    expect(provider.boxes.size).toBe(1)
    const tombstones = await engine.context.store.read(({ db }) => db.selectFrom('create_requests').select('request_key').execute())
    expect(tombstones.map((row) => row.request_key)).not.toContain(mine)
  })

  it("users cannot manage others' leases or see other projects' leases; an operator can manage them", async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine)
    const bob = { ...ann, name: 'bob' }
    expect(await code(beat(bob, lease.id, {}))).toBe('forbidden')
    expect(await code(releaseLease(engine.context, bob, lease.id, {}))).toBe('forbidden')
    const eve = { ...ann, project: 'elsewhere' }
    expect(await code(beat(eve, lease.id, {}))).toBe('not_found')
    expect(await code(getLease(engine.context, eve, lease.slug))).toBe('not_found')
    expect((await beat({ ...bob, role: 'operator' }, lease.id, {})).id).toBe(lease.id)
    expect((await beat(root, lease.slug, {})).id).toBe(lease.id)
  })

  it("a lease's own token can renew and release only that lease", async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine)
    const other = await leaseOn(engine)
    const box = { name: 'box', role: 'user' as const, project: 'default', onlyLease: lease.id as never }
    expect((await beat(box, lease.id, {})).id).toBe(lease.id)
    expect(await code(beat(box, other.id, {}))).toBe('not_found')
    expect(await code(createLease(engine.context, box, {}))).toBe('forbidden')
    expect((await releaseLease(engine.context, box, lease.id, {})).state).toBe('released')
  })
})
