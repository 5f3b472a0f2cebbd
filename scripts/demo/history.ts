/** Plays the last 24 hours on the demo's database before its coordinator starts: a real engine, with a clock that is moved forward. */
import { join } from 'node:path'
import type { Actor } from '../../src/engine/actor.ts'
import { ensureDefaults } from '../../src/engine/admin/access/bootstrap.ts'
import { addBackend } from '../../src/engine/admin/backends/backends.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createPricer } from '../../src/engine/cost/pricer.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { sweepsOff } from '../../src/model/settings/sweep.ts'
import { createSimulatedProvider } from '../../src/providers/simulated/index.ts'
import { databaseFile } from '../../src/store/sqlite/backup.ts'
import { openSqliteStore } from '../../src/store/sqlite/index.ts'

const hourMs = 3_600_000
const prices = { small: 0.0416, large: 0.768, gpu: 3.06 }
/** Owner, backend, slug and hours. */
const jobs = [
  ['ci', 'small', 'build', 1],
  ['ci', 'large', 'e2e', 2],
  ['kim', 'small', 'preview', 4],
  ['ci', 'small', 'lint', 1],
  ['ana', 'gpu', 'training', 2],
] as const
/** How many leases start in each hour. */
const load = [1, 1, 0, 1, 2, 3, 4, 3, 2, 3, 4, 2, 1, 1, 0, 0, 1, 1, 2, 3, 2, 1, 0]

const user = (name: string): Actor => ({ name, role: 'admin', project: null, onlyLease: null })

export const playHistory = async (data: string): Promise<void> => {
  const store = await openSqliteStore(databaseFile(data))
  let now = Date.now() - load.length * hourMs
  const setClock = (frozen: number | null): Promise<unknown> =>
    store.write(({ db }) => db.updateTable('clock').set({ frozen_ms: frozen }).execute())
  await setClock(now)
  const providers = [createSimulatedProvider({ dataFolder: data, now: () => now })]
  const engine = await createEngine({
    store,
    providers,
    log: silentLog,
    version: 'demo',
    watchClocks: false,
    sweepSettings: () => sweepsOff('demo'),
  })
  const { context } = engine
  const pricer = createPricer(context)
  const pass = async (ms: number): Promise<void> => {
    await setClock((now += ms))
    while (await engine.runDue());
  }
  await store.write((tx) => ensureDefaults(tx))
  await engine.start('manual')
  // All simulated backends share the longest create deadline, and the demo's orphans need a short one.
  const common = { group: 'machine', createDeadlineSeconds: 1 }
  for (const [name, perHour] of Object.entries(prices)) {
    const config = { ...common, path: join(data, `${name}.db`), prices: { default: perHour }, currency: 'USD' }
    await addBackend(context, user('admin'), { name, provider: 'simulated', config, isDefault: false })
  }
  const leases: { id: string; owner: string; endsAt: number }[] = []
  for (const [hour, starting] of load.entries()) {
    const next = now + hourMs
    for (const { id, owner } of leases.filter(({ endsAt }) => endsAt === hour)) await releaseLease(context, user(owner), id, {})
    await pass(4000 + ((hour * 7919) % 20_000))
    for (let left = starting; left > 0; left--) {
      const [owner, backend, slug, hours] = jobs[leases.length % jobs.length] as (typeof jobs)[number]
      const request = { backend, slug: `${slug}-${100 + leases.length}`, ttlSeconds: 43_200, idleTimeoutSeconds: 43_200 }
      leases.push({ id: (await createLease(context, user(owner), request)).lease.id, owner, endsAt: hour + hours })
    }
    await pass(0)
    await pricer.run()
    await pass(next - now)
  }
  await engine.stop(0)
  await setClock(null)
  await store.close()
}
