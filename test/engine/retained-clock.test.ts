/** Until its backstop is extended, a retained box stops at its lease's TTL. */
import { expect, it } from 'vitest'
import type { Engine } from '../../src/engine/engine.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { retainSeconds } from '../../src/model/lease/clocks.ts'
import { eventually } from '../support/drain.ts'
import { ann, leaseOn } from '../support/engine.ts'
import { fleetOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { gate, scriptedProvider, wipingProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

const dueIn = async ({ context: { store } }: Engine): Promise<number> =>
  (await store.read(({ db }) => db.selectFrom('attempts').select('watch_at').executeTakeFirstOrThrow())).watch_at - (await store.now())

eachStore('extending the backstop of a retained box', (open) => {
  const started = startedEngines(open)

  it.each([
    ['failed', () => Promise.reject(new Error('not now')), false, 28_125],
    ['was never answered', () => gate().promise, true, 60_000],
  ])('is retried soon if the call %s, and waits an hour after a success', async (_how, first, live, retryMs) => {
    const { engine, provider } = await started(scriptedProvider(), { live })
    const lease = await leaseOn(engine, { ttlSeconds: 600 })
    let calls = 0
    provider.rearm = async () => {
      // A live loop can claim the machine a second time. That claim's call must hang too, before the provider recovers.
      if (!live || (await dueIn(engine)) === retryMs) calls++
      return first()
    }
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    await eventually(engine, 'it is tried', () => calls > 0)
    await eventually(engine, 'it is put off', async () => (await dueIn(engine)) === retryMs)
    let moved = 0
    provider.rearm = async (_box, seconds) => void (moved = seconds)
    await advance(engine.context.store, retryMs)
    engine.context.signals.wake('backstop')
    await eventually(engine, 'it rests', async () => (await dueIn(engine)) === 3_600_000)
    expect(moved).toBe(retainSeconds)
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
