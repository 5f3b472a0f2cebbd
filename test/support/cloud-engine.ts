/** A manual engine with one backend of a cloud provider, whose sweeps delete. */
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { addBackend, listFindings } from '../../src/engine/admin/index.ts'
import { createLease, getLease, releaseLease } from '../../src/engine/leases/index.ts'
import { hex } from '../../src/lib/ids.ts'
import { sqliteDatabase } from './databases.ts'
import { drain, runSweep } from './drain.ts'
import { elapse, elapseUntil } from './elapse.ts'
import { manualEngine, root } from './engine.ts'
import { sweepsAs } from './sweep-settings.ts'

/**
 * @param input added to every lease
 * @param pauseMs real time between steps of the engine's clock, for a real service
 */
export const cloudEngine = async (
  provider,
  name,
  config,
  { input = {}, pauseMs = 0, database = sqliteDatabase(), watchClocks = false } = {},
) => {
  const store = await database.open()
  onTestFinished(async () => {
    await store.close()
    await database.drop()
  })
  const engine = await manualEngine(store, provider, { watchClocks, sweeps: sweepsAs({ mode: 'delete', graceMs: 1000 }) })
  await store.write(({ db }) => db.deleteFrom('cleanups').execute())
  await store.write(({ db }) => db.deleteFrom('backends').execute())
  await addBackend(engine.context, root, { name, provider: provider.name, config })
  const view = (id) => getLease(engine.context, root, id)
  const eventually = (what, holds, stepMs = 5000) =>
    elapseUntil(engine, stepMs, what, async () => (await holds()) || (pauseMs > 0 && (await sleep(pauseMs, false))))
  const when = async (id, holds, stepMs = 5000) => {
    await eventually(`lease ${id} reaches its state`, async () => holds(await view(id)), stepMs)
    return view(id)
  }
  const start = async (more = {}) => {
    const clocks = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }
    return (await createLease(engine.context, root, { createAttemptID: `cat_${hex(16)}`, ...clocks, ...input, ...more })).lease
  }
  const end = (id) => releaseLease(engine.context, root, id, {})
  return {
    engine,
    store,
    view,
    eventually,
    when,
    start,
    end,
    lease: async (more = {}) => when((await start(more)).id, ({ state }) => state !== 'provisioning'),
    release: async (id) => (await end(id), when(id, ({ cleanup }) => cleanup.state === 'gone')),
    async sweep(times = 1) {
      for (let round = 1; ; round++) {
        await elapse(store, 1_000_000)
        const [report] = await runSweep(engine, root)
        await drain(engine)
        if (round === times) return report
      }
    },
    findings: async () => (await listFindings(engine.context, root, { limit: 100 })).filter(({ state }) => state === 'open'),
  }
}
