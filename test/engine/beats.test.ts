import { expect, it } from 'vitest'
import { accessTo } from '../../src/engine/leases/find.ts'
import { applyToKnown } from '../../src/engine/leases/heartbeat-batch.ts'
import { leaseById, type LeaseRow } from '../../src/store/leases.ts'
import type { Tx } from '../../src/store/store.ts'
import { createHeartbeat, createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import { ann, leaseOn, leaseWhen } from '../support/engine.ts'
import { gate, scriptedProvider } from '../support/scripted-provider.ts'
import { startedEngines } from '../support/lease-suite.ts'
import type { Actor } from '../../src/engine/actor.ts'
import { statementsOf } from '../support/statements.ts'
import { advance, eachStore } from '../support/stores.ts'

eachStore('heartbeats', (open) => {
  const started = startedEngines(open)

  it('a problem with access to the box is a warning on the next read, and fails no heartbeat', async () => {
    const hold = gate()
    const { engine, provider } = await started(scriptedProvider(), { live: true })
    let warning: string | null = 'the door sticks'
    provider.refreshAccess = async () => {
      await hold.promise
      return { warning }
    }
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine)
    expect(await beat(ann, lease.id, {})).toMatchObject({ state: 'active', accessWarning: null })
    hold.open()
    await leaseWhen(engine, lease.id, (view) => view.accessWarning === 'the door sticks')
    // Another process has not checked access yet.
    warning = null
    expect((await createHeartbeat(engine.context)(ann, lease.id, {})).accessWarning).toBe('the door sticks')
    await leaseWhen(engine, lease.id, (view) => view.accessWarning === null)
    provider.access = () => ({ kind: 'none', why: 'scripted' })
    const refresh = async () => (await accessTo(engine.context, ann, lease.id, true)).refresh
    expect(await refresh()).toBe('answered')
    provider.refreshAccess = () => Promise.reject(new Error('HTTP 503'))
    expect((await createHeartbeat(engine.context)(ann, lease.id, {})).state).toBe('active')
    await leaseWhen(engine, lease.id, (view) => view.accessWarning?.endsWith(': HTTP 503') === true)
    expect(await refresh()).toBe('unanswered')
  })

  it('an access warning is not written to a lease that has ended meanwhile', async () => {
    const [called, hold] = [gate(), gate()]
    const { engine, provider } = await started(scriptedProvider(), { live: true })
    provider.refreshAccess = async () => {
      called.open()
      await hold.promise
      return { warning: 'too late' }
    }
    const lease = await leaseOn(engine)
    await createHeartbeat(engine.context)(ann, lease.id, {})
    await called.promise
    await releaseLease(engine.context, ann, lease.id, {})
    await leaseWhen(engine, lease.id, (view) => view.cleanup.state === 'gone')
    hold.open()
    const other = await leaseOn(engine)
    await createHeartbeat(engine.context)(ann, other.id, {})
    await leaseWhen(engine, other.id, (view) => view.accessWarning === 'too late')
    expect((await getLease(engine.context, ann, lease.id)).accessWarning).toBeNull()
  })

  it('a heartbeat calls no provider, and its statement count does not grow with the number of leases', async () => {
    const { engine, provider } = await started()
    const { store } = engine.context
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine)
    // The write and the read of the holds run side by side, in either order.
    const beaten = async () => (await statementsOf(store, () => beat(ann, lease.id, {}))).toSorted()
    const calls = provider.calls.length
    // A lease's immutable fields are read on its first heartbeat, then cached.
    await beaten()
    const alone = await beaten()
    for (let i = 0; i < 20; i++) await createLease(engine.context, ann, {})
    expect(alone.length).toBeGreaterThan(0)
    expect(await beaten()).toEqual(alone)
    expect(provider.calls.length).toBe(calls)
  })

  it('more heartbeats by slug than the database has connections all succeed', async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const { id, slug } = await leaseOn(engine)
    const answers = await Promise.all(Array.from({ length: 30 }, () => beat(ann, slug, {})))
    expect(new Set(answers.map((answer) => answer.id))).toEqual(new Set([id]))
  })

  it('a change by another replica since the last heartbeat is respected', async () => {
    const { engine } = await started()
    const [here, there] = [createHeartbeat(engine.context), createHeartbeat(engine.context)]
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 1_800 })
    await here(ann, lease.id, {})
    await there(ann, lease.id, { idleTimeoutSeconds: 600 })
    const next = await here(ann, lease.id, {})
    expect(next.idleTimeoutSeconds).toBe(600)
    expect(Date.parse(next.expiresAt) - Date.parse(next.lastTouchedAt)).toBe(600_000)
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    await expect(here(ann, lease.id, {})).rejects.toMatchObject({ code: 'lease_ended' })
    await expect(there(ann, lease.id, {})).rejects.toMatchObject({ code: 'lease_ended' })
  })

  it('a cached lease is still checked for ownership and expiry', async () => {
    const { engine } = await started()
    const beat = createHeartbeat(engine.context)
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 600 })
    await beat(ann, lease.id, {})
    const bob: Actor = { ...ann, name: 'bob' }
    const both = await Promise.allSettled([beat(bob, lease.id, {}), beat(ann, lease.id, {}), beat(ann, lease.id, {})])
    expect(both.map((one) => one.status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
    await advance(engine.context.store, 600_000)
    await expect(beat(ann, lease.id, {})).rejects.toMatchObject({ code: 'lease_expired' })
  })

  it('a heartbeat that began before expiry and is written after a removal was opened extends nothing', async () => {
    const { engine, provider } = await started()
    const { store } = engine.context
    const lease = await leaseOn(engine, { idleTimeoutSeconds: 600 })
    const row = async () => (await store.read((session) => leaseById(session, lease.id))) as LeaseRow
    /** Simulates a heartbeat whose transaction began at `at` and has been waiting for its batch's rows since. */
    const begunAt = (at: number, known: LeaseRow) =>
      store.write((tx) => applyToKnown(Object.create(tx, { now: { value: at } }) as Tx, [{ actor: ann, id: known.id }], () => known))
    const known = await row()
    expect((await begunAt(known.last_touched_at + 1, known)).size).toBe(1)
    const before = await row()
    provider.remove = async () => ({ kind: 'unknown', error: 'HTTP 503' })
    await advance(store, 700_000)
    await leaseWhen(engine, lease.id, (view) => view.cleanup.attempts === 1)
    expect(await row()).toMatchObject({ state: 'active', updated_at: before.updated_at, expires_at: before.expires_at })
    expect((await begunAt(before.expires_at - 1, before)).size).toBe(0)
    expect((await row()).expires_at).toBe(before.expires_at)
  })
})
