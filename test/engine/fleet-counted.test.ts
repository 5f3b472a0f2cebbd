import { expect, it } from 'vitest'
import { createFleet, readStatus } from '../../src/engine/admin/index.ts'
import { wakeFleet } from '../../src/engine/fleet/wake.ts'
import { lockMs } from '../../src/engine/pipeline/index.ts'
import { lockDue, nextDueAt, unlocked } from '../../src/store/due.ts'
import { makeEngine, root } from '../support/engine.ts'
import { t0 } from '../support/lease-suite.ts'
import { gate, scriptedProvider } from '../support/scripted-provider.ts'
import { eachStore, setClock } from '../support/stores.ts'
import { briefly } from '../support/until.ts'

eachStore('a fleet that is being reconciled', (open) => {
  const counted = async () => {
    const store = await open()
    await setClock(store, t0)
    const { context, liveness } = await makeEngine(store, scriptedProvider())
    await liveness.start()
    await createFleet(context, root, { name: 'ci', size: 1 })
    await store.write((tx) => lockDue(tx, 'fleets', context.replicaId, 1, lockMs))
    return context
  }

  it("is listed among its replica's locks", async () => {
    const { replicas } = await readStatus(await counted(), root, { version: 'test', expiryPaused: null })
    expect(replicas).toMatchObject([{ locksOf: [{ pipeline: 'fleet', count: 1 }] }])
  })

  it('is reconciled again at once if a box ended meanwhile', async () => {
    const context = await counted()
    const written = gate()
    let told = false
    const counting = context.store.write(async (tx) => {
      await tx.db
        .updateTable('fleets')
        .set(unlocked(t0 + 15_000))
        .execute()
      written.open()
      await briefly(async () => told, 300)
    })
    await written.promise
    await wakeFleet(context, 'default', 'ci')
    told = true
    await counting
    expect(await context.store.read((session) => nextDueAt(session, 'fleets'))).toBe(t0)
  })
})
