/** A fleet's box that has ended stays ended, even if a worker was processing it at that moment (I9). */
import { expect, it } from 'vitest'
import { scaleFleet } from '../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { fleetOf, fleetWhen, instancesOf } from '../support/fleets.ts'
import { ann, root } from '../support/engine.ts'
import { startedEngines, t0 } from '../support/lease-suite.ts'
import { gate, scriptedProvider, wipingProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

const minute = 60_000

eachStore('an ended box of a fleet', (open) => {
  const started = startedEngines(open)

  it('is not recreated by a worker that was processing it when it ended (I9)', async () => {
    const { engine, provider } = await started(scriptedProvider(), { live: true })
    const { store } = engine.context
    await fleetOf(engine, 1)
    const [box] = await instancesOf(store)
    const look = gate()
    let looks = 0
    provider.onRead = async () => {
      if (looks++ === 0) await look.promise
      return undefined
    }
    await advance(store, 6 * minute)
    engine.context.signals.wake('provision')
    await until(() => looks === 1, 'it is looked at')
    await scaleFleet(engine.context, root, 'ci', { size: 0 })
    await until(async () => (await instancesOf(store))[0]?.state?.startsWith('terminat'), 'it is given up')
    look.open()
    await until(async () => (await instancesOf(store))[0]?.state === 'terminated', 'it is gone')
    await until(async () => (await instancesOf(store))[0]?.lock_owner === null, 'nobody looks at it')
    const created = provider.count('create')
    await advance(store, 30 * minute)
    engine.context.signals.wake('provision')
    // Control, which also shows that the pipeline ran: a wanted box is created.
    await scaleFleet(engine.context, root, 'ci', { size: 1 })
    await fleetWhen(engine, 'another is ready', (fleet) => fleet.ready === 1)
    const rows = await instancesOf(store)
    expect(rows.find((row) => row.id === box?.id)).toMatchObject({ state: 'terminated', due_at: null })
    expect(provider.count('create')).toBe(created + 1)
  })

  it('is not recreated if an older version left it due (I9)', async () => {
    const { engine, provider } = await started()
    const { store } = engine.context
    await fleetOf(engine, 1)
    await advance(store, 6 * minute)
    await scaleFleet(engine.context, root, 'ci', { size: 0 })
    await drain(engine)
    expect((await instancesOf(store))[0]?.state, 'it is gone').toBe('terminated')
    const created = provider.count('create')
    await store.write((tx) => tx.db.updateTable('instances').set({ due_at: tx.now }).execute())
    await drain(engine)
    expect((await instancesOf(store))[0]?.due_at, 'it is looked at').toBeNull()
    expect((await instancesOf(store))[0]).toMatchObject({ state: 'terminated' })
    expect(provider.count('create')).toBe(created)
  })
})

eachStore('a box returned to its fleet', (open) => {
  const started = startedEngines(open)

  it("is ready again after a lease shorter than the fleet's TTL: its backstop is extended before its age is checked", async () => {
    const { engine, provider } = await started(wipingProvider())
    await fleetOf(engine, 1)
    const { lease } = await createLease(engine.context, ann, { fleet: 'ci', ttlSeconds: 60 })
    await fleetWhen(engine, 'another is ready', (fleet) => fleet.ready === 1 && fleet.taken === 1)
    await releaseLease(engine.context, ann, lease.id, {})
    await fleetWhen(engine, 'both are ready', (fleet) => fleet.ready === 2)
    const row = (await instancesOf(engine.context.store)).find((one) => one.id === lease.instanceID)
    expect(row).toMatchObject({ state: 'idle', dead_at: t0 + 24 * 60 * minute })
    expect(provider.count('remove')).toBe(0)
  })
})
