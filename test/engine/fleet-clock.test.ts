/** What is recorded of a box's life is never more than it has: a lease that is given one on that word would lose it. */
import { expect, it } from 'vitest'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { ann, leaseOn, leaseWhen } from '../support/engine.ts'
import { fleetOf, instancesOf } from '../support/fleets.ts'
import { startedEngines, t0 } from '../support/lease-suite.ts'
import { gate, wipingProvider } from '../support/scripted-provider.ts'
import { eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

eachStore('a box whose clock was shortened for its last holder', (open) => {
  const started = startedEngines(open)

  it.each(['lost', 'overtaken by the release'])('is given to no lease that would outlive it, though the answer was %s', async (answer) => {
    const provider = wipingProvider()
    const [answered, others] = [gate(), gate()]
    let shortened = false
    provider.rearm = async (_resource, seconds) => {
      if (shortened) throw new Error('HTTP 503')
      if (seconds !== 601) return
      shortened = true
      if (answer === 'lost') throw new Error('read ECONNRESET')
      await answered.promise
    }
    const { engine } = await started(provider)
    const { context } = engine
    await fleetOf(engine, 1, { ttlSeconds: 300 })
    // No other box gets ready meanwhile.
    provider.onCreate = () => others.promise.then(() => undefined)
    const first = await leaseOn(engine, { fleet: 'ci', ttlSeconds: 600 })
    await until(() => shortened, 'its clock is that of the lease')
    await releaseLease(context, ann, first.id, {})
    answered.open()
    await leaseWhen(engine, first.id, (view) => view.cleanup.state === 'returned')
    await until(async () => {
      const box = (await instancesOf(context.store)).find((row) => row.id === first.instanceID)
      return box?.lock_owner === null && (box.due_at ?? 0) > t0
    }, 'it was looked at, and its clock could not be moved')
    const longer = await createLease(context, ann, { fleet: 'ci', ttlSeconds: 602 })
    const fitting = await createLease(context, ann, { fleet: 'ci', ttlSeconds: 600 })
    others.open()
    expect(longer.lease.instanceID).not.toBe(first.instanceID)
    expect(fitting.lease.instanceID).toBe(first.instanceID)
  })
})
