import { expect, it, onTestFinished, vi } from 'vitest'
import { createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import { lockMs } from '../../src/engine/pipeline/index.ts'
import { countUnsealed } from '../../src/store/audit-chain.ts'
import { wakeRow } from '../../src/store/due.ts'
import { drain, eventually, startEngine } from '../support/drain.ts'
import { ann, leaseOn, makeEngine, manualEngine } from '../support/engine.ts'
import { t0 } from '../support/lease-suite.ts'
import { mentions } from '../support/mentions.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance, eachStore, isAtRest, setClock } from '../support/stores.ts'

eachStore('drain', (open) => {
  const begin = async () => {
    const store = await open()
    await setClock(store, t0)
    const provider = scriptedProvider()
    const engine = await manualEngine(store, provider)
    return { store, provider, engine, context: engine.context }
  }

  it('runs work across pipelines until nothing is due, and leaves work that is due later', async () => {
    const { store, provider, engine, context } = await begin()
    const due = await leaseOn(engine, { ttlSeconds: 60 })
    const later = await leaseOn(engine, { ttlSeconds: 61 })
    await advance(store, 60_000)
    await drain(engine)
    expect(await getLease(context, ann, due.id)).toMatchObject({ state: 'expired', cleanup: { state: 'gone' } })
    expect([...provider.boxes.keys()]).toEqual([later.cloudID])
    expect(await isAtRest(store)).toBe(true)
    expect(await store.now()).toBe(t0 + 60_000)
  })

  it('runs the periodic tasks only on request, and only when their interval has passed', async () => {
    const { store, engine, context } = await begin()
    const unsealed = async () => (await store.read((session) => countUnsealed(session, 100))).count
    await engine.runDue('all')
    await releaseLease(context, ann, (await leaseOn(engine)).id, {})
    await drain(engine)
    await engine.runDue('all')
    await advance(store, 1000)
    await engine.runDue()
    expect(await unsealed()).toBeGreaterThan(0)
    await engine.runDue('all')
    expect(await unsealed()).toBe(0)
  })

  it.each([
    ['no timers for a manual engine', false],
    ['timers for a live engine', true],
  ])('starts %s', async (_what, live) => {
    const engine = await makeEngine(await open(), scriptedProvider())
    const interval = vi.spyOn(globalThis, 'setInterval')
    const listen = vi.spyOn(engine.context.signals, 'onWake')
    onTestFinished(() => interval.mockRestore())
    await startEngine(engine, { live })
    await engine.stop()
    expect([interval.mock.calls.length > 0, listen.mock.calls.length > 0]).toEqual([live, live])
  })

  it('finishes a backlog larger than one batch, also when two drains overlap', async () => {
    const { provider, engine, context } = await begin()
    await Promise.all(Array.from({ length: 210 }, () => createLease(context, ann, {})))
    expect(provider.calls).toEqual([])
    const sizes = await Promise.all([1, 2].map(() => drain(engine).then(() => provider.boxes.size)))
    expect([sizes, provider.count('create')]).toEqual([[210, 210], 210])
  })

  it('rejects with the row and the cause when processing throws, and can be called again', async () => {
    const { store, provider, engine, context } = await begin()
    const lease = await leaseOn(engine)
    const cause = new Error('a bug')
    vi.spyOn(context.budgets, 'admit').mockRejectedValueOnce(cause)
    const { cleanup } = await releaseLease(context, ann, lease.id, {})
    await expect(drain(engine)).rejects.toMatchObject({ message: mentions('remove', cleanup.removalID, 'a bug'), cause })
    expect(provider.boxes.size).toBe(1)
    await advance(store, lockMs)
    await drain(engine)
    expect(provider.boxes.size).toBe(0)
  })

  it('rejects when work keeps coming due', async () => {
    const { store, engine } = await begin()
    const lease = await leaseOn(engine)
    const runDue = engine.runDue.bind(engine)
    engine.runDue = async () => {
      await store.write((tx) => wakeRow(tx, 'leases', lease.id))
      return runDue()
    }
    await expect(drain(engine)).rejects.toThrow('work is still due after 200 rounds')
  })

  it('rejects instead of deadlocking when a provider call drains, even though the engine handles that call’s error', async () => {
    const { provider, engine, context } = await begin()
    provider.onCreate = () => drain(engine)
    await createLease(context, ann, {})
    await expect(drain(engine)).rejects.toThrow('inside a drain')
  })

  it('runs nothing after the engine has stopped', async () => {
    const { provider, engine, context } = await begin()
    await createLease(context, ann, {})
    await engine.stop()
    await drain(engine)
    expect(provider.calls).toEqual([])
  })

  it('refuses an engine that was not started manually', async () => {
    await expect(drain(await makeEngine(await open(), scriptedProvider()))).rejects.toThrow('drain() needs an engine')
  })

  it('makes `eventually` fail without polling when its condition is false', async () => {
    const { engine } = await begin()
    await expect(eventually(engine, 'never', () => false)).rejects.toThrow('not true after drain(): never')
  })
})
