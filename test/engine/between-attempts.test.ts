import { expect, it } from 'vitest'
import { openRemovals } from '../../src/engine/remove/open.ts'
import { hex } from '../../src/lib/ids.ts'
import { wakeRow } from '../../src/store/due.ts'
import { drain } from '../support/drain.ts'
import { leaseOn, leaseWhen } from '../support/engine.ts'
import { eventsOf, instancesOf } from '../support/fleets.ts'
import { startedEngines } from '../support/lease-suite.ts'
import { eachStore } from '../support/stores.ts'

eachStore('a create between two attempts', (open) => {
  const started = startedEngines(open)

  it("continues if the deletion of an earlier attempt's leftover is verified at that moment", async () => {
    const { engine } = await started()
    const { store } = engine.context
    const lease = await leaseOn(engine, { createAttemptID: `cat_${hex(16)}` })
    await store.write(async (tx) => {
      await tx.db.updateTable('leases').set({ state: 'provisioning' }).execute()
      const instance = await tx.db
        .updateTable('instances')
        .set({ state: 'pending', attempt_id: null })
        .returningAll()
        .executeTakeFirstOrThrow()
      const attempt = await tx.db.selectFrom('attempts').selectAll().executeTakeFirstOrThrow()
      await openRemovals(tx, [{ instance, lease: null, attempt, cause: 'leftover' }])
    })
    await drain(engine)
    expect((await eventsOf(store, 'removal.gone')).length, 'the leftover is gone').toBeGreaterThan(0)
    expect(await instancesOf(store)).toMatchObject([{ state: 'pending' }])
    await store.write((tx) => wakeRow(tx, 'instances', lease.instanceID))
    await leaseWhen(engine, lease.id, (view) => view.state === 'active' && view.cloudID !== lease.cloudID)
  })
})
