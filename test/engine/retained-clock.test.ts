/** Until its backstop is extended, a retained box stops at its lease's TTL. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type { Engine } from '../../src/engine/engine.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { renewMs } from '../../src/engine/pipeline.ts'
import { retainSeconds } from '../../src/model/clocks.ts'
import { leaseById } from '../../src/store/leases.ts'
import { eventually } from '../support/drain.ts'
import { ann, leaseOn } from '../support/engine.ts'
import { fleetOf, instancesOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { gate, scriptedProvider, wipingProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'
import { briefly, until } from '../support/until.ts'

const dueIn = async ({ context: { store } }: Engine, id: string): Promise<number> =>
  ((await store.read((session) => leaseById(session, id)))?.due_at ?? 0) - (await store.now())

eachStore('extending the backstop of a retained box', (open) => {
  const started = startedEngines(open)

  it.each([
    ['failed', () => Promise.reject(new Error('not now')), false],
    ['was never answered', () => gate().promise, true],
  ])('is retried soon if the call %s, and waits an hour after a success', async (_how, first, live) => {
    const { engine, provider } = await started(scriptedProvider(), { live })
    const lease = await leaseOn(engine, { ttlSeconds: 600 })
    let calls = 0
    provider.rearm = () => {
      calls++
      return first()
    }
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    await eventually(engine, 'it is tried', () => calls > 0)
    await eventually(engine, 'its instance is settled', async () => (await instancesOf(engine.context.store))[0]?.due_at === null)
    await eventually(engine, 'it is put off', async () => (await dueIn(engine, lease.id)) > 0)
    expect(await dueIn(engine, lease.id)).toBe(30_000)
    let moved = 0
    const before = await engine.context.store.now()
    // A worker from the first round may still be running.
    provider.rearm = async (_box, seconds) => ((await engine.context.store.now()) === before ? first() : void (moved = seconds))
    await advance(engine.context.store, 30_000)
    await eventually(engine, 'it rests', async () => (await dueIn(engine, lease.id)) === 3_600_000)
    expect(moved).toBe(retainSeconds)
  })

  it('is not aborted by a lock renewal, although it has no lock', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
    onTestFinished(() => void vi.useRealTimers())
    const { engine, provider } = await started(wipingProvider(), { live: true })
    await fleetOf(engine, 1)
    const slow = gate()
    const called = gate<AbortSignal>()
    provider.rearm = async (_box, seconds, _config, { signal }) => {
      if (seconds !== retainSeconds) return
      called.open(signal)
      await slow.promise
    }
    const { lease } = await createLease(engine.context, ann, { fleet: 'ci', ttlSeconds: 60 })
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    const signal = await called.promise
    vi.advanceTimersByTime(renewMs)
    await briefly(async () => signal.aborted, 300)
    expect(signal.aborted).toBe(false)
    slow.open()
  })

  it("uses a higher sequence number than the lease's own update, which may still be on its way to a fleet's box (I3)", async () => {
    const { engine, provider } = await started(wipingProvider(), { live: true })
    await fleetOf(engine, 1)
    const slow = gate()
    const orders = new Map<number, number>()
    provider.rearm = async (_box, seconds, _config, { order }) => {
      orders.set(seconds, order)
      if (seconds === 360) await slow.promise
    }
    const { lease } = await createLease(engine.context, ann, { fleet: 'ci', ttlSeconds: 60 })
    const ofLease = await until(() => orders.get(360), 'the clock of its lease is on its way')
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    expect(await until(() => orders.get(retainSeconds), 'it is retained')).toBeGreaterThan(ofLease)
    slow.open()
  })
})
