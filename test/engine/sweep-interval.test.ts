import { expect, it } from 'vitest'
import { makeEngine } from '../support/engine.ts'
import { eachStore } from '../support/stores.ts'
import { sweepsAs } from '../support/sweep-settings.ts'
import { sweepWorld } from '../support/sweep-world.ts'

eachStore('a restart with a shorter sweep interval', (open) => {
  it.each([
    ['brings the next sweep forward', 0, true],
    ['keeps the backoff after a failure', 1, false],
  ])('%s', async (_, failures, isSoon) => {
    const w = await sweepWorld(await open())
    await w.orphan()
    await w.sweep()
    await w.engine.stop()
    await w.store.write(({ db }) => db.updateTable('cleanups').set({ failures }).execute())
    const next = await makeEngine(w.store, w.provider, { sweeps: sweepsAs({ mode: 'report', intervalMs: 5000 }) })
    await next.start()
    await next.stop()
    const row = await w.store.read(({ db }) => db.selectFrom('cleanups').select('due_at').executeTakeFirstOrThrow())
    expect(row.due_at - (await w.store.now()) <= 6000).toBe(isSoon)
  })
})
