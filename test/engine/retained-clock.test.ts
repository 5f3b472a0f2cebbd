/** Until its backstop is extended, a retained box stops at its lease's TTL. */
import { expect, it } from 'vitest'
import { createBackstopLoop } from '../../src/engine/backstop/watch.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { drain, stepBackstops } from '../support/drain.ts'
import { ann, leaseOn } from '../support/engine.ts'
import { fleetOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { gate, scriptedProvider, wipingProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

const yearSeconds = 365 * 86_400

const dueIn = async ({ context: { store } }: Engine): Promise<number> =>
  (await store.read(({ db }) => db.selectFrom('attempts').select('watch_at').executeTakeFirstOrThrow())).watch_at - (await store.now())

eachStore('extending the backstop of a retained box', (open) => {
  const started = startedEngines(open)

  it.each([
    ['failed', false, 28_125],
    ['was never answered', true, 60_000],
  ])('is retried soon if the call %s, and waits an hour after a success', async (_how, hangs, retryMs) => {
    const { engine, provider } = await started(scriptedProvider())
    const lease = await leaseOn(engine, { ttlSeconds: 600 })
    const [called, answering] = [gate(), gate()]
    provider.rearm = async () => {
      called.open()
      if (hangs) await answering.promise
      throw new Error('not now')
    }
    await releaseLease(engine.context, ann, lease.id, { delete: false })
    // A single run, because the overlapping claims of a live loop look alike while the clock stands still.
    const firstRun = createBackstopLoop(engine.context).run()
    await (hangs ? called.promise : firstRun)
    expect(await dueIn(engine)).toBe(retryMs)
    let moved = 0
    provider.rearm = async (_box, seconds) => void (moved = seconds)
    await advance(engine.context.store, retryMs)
    await drain(engine)
    answering.open()
    await firstRun
    expect(await dueIn(engine)).toBe(3_600_000)
    expect(moved).toBe(yearSeconds)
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
    expect(await stepBackstops(engine, () => orders.get(yearSeconds), 'it is retained')).toBeGreaterThan(ofLease)
    slow.open()
  })
})
