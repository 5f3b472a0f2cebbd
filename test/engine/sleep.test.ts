/** A coordinator on SQLite whose machine sleeps, or whose wall clock jumps. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { addHold, listHolds } from '../../src/engine/admin/index.ts'
import { getLease } from '../../src/engine/leases/index.ts'
import { isLockValid } from '../../src/engine/pipeline/index.ts'
import { steadyNow } from '../../src/lib/clock.ts'
import { isLinux } from '../../src/lib/host.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { drain, startEngine } from '../support/drain.ts'
import { leaseOn, makeEngine, root } from '../support/engine.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { advance } from '../support/stores.ts'
import { suspend } from '../support/suspend.ts'

const hour = 3_600_000
const fourHours = { ttlSeconds: 14_400, idleTimeoutSeconds: 14_400 }

const coordinator = async () => {
  const database = sqliteDatabase()
  const store = await database.open()
  const provider = scriptedProvider()
  const c = {
    store,
    async start() {
      c.engine = await makeEngine(store, provider, { watchClocks: true })
      await startEngine(c.engine)
    },
    async states(...leases) {
      await c.engine.context.catchUp()
      await drain(c.engine)
      return Promise.all(leases.map(async ({ id }) => (await getLease(c.engine.context, root, id)).state))
    },
  }
  await c.start()
  onTestFinished(async () => {
    await c.engine.stop(0)
    await store.close()
    await database.drop()
  })
  return c
}

it.runIf(isLinux)('after a sleep the clock is right, idle deadlines are extended, and expiry continues', async () => {
  const c = await coordinator()
  const idle = await leaseOn(c.engine, { ttlSeconds: 86_400, idleTimeoutSeconds: 600 })
  const over = await leaseOn(c.engine, fourHours)
  const before = await c.store.now()
  suspend(8 * hour)
  expect(Math.round(((await c.store.now()) - before) / hour)).toBe(8)
  expect(await c.states(idle, over)).toEqual(['active', 'expired'])
  await advance(c.store, 121_000)
  expect(await c.states(idle)).toEqual(['expired'])
})

it.runIf(isLinux)("a worker's lock ends during a sleep", () => {
  const lock = { signal: new AbortController().signal, validUntil: steadyNow() + hour }
  expect(isLockValid(lock)).toBe(true)
  suspend(2 * hour)
  expect(isLockValid(lock)).toBe(false)
})

it('a lease or hold that is created after a clock jump keeps its time across a restart', async () => {
  const c = await coordinator()
  const older = await leaseOn(c.engine, fourHours)
  await advance(c.store, 1000)
  const wall = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => wall() + 8 * hour)
  onTestFinished(() => clock.mockRestore())
  const newer = await leaseOn(c.engine, fourHours)
  await addHold(c.engine.context, root, { targetType: 'lease', targetID: newer.id, reason: 'wanted', durationSeconds: 3600 })
  expect(c.engine.liveness.paused()).toBeNull()
  await c.engine.stop(0)
  // A new process sets the file's clock from the wall clock.
  await advance(c.store, 8 * hour)
  await c.start()
  expect(await listHolds(c.engine.context, root)).toHaveLength(1)
  await advance(c.store, 3.9 * hour)
  expect(await c.states(older, newer)).toEqual(['expired', 'active'])
  await advance(c.store, 0.2 * hour)
  expect(await c.states(newer)).toEqual(['expired'])
})

it('a wall clock that is corrected forwards pauses nothing, and ends nothing early', async () => {
  const c = await coordinator()
  const [long, short] = [await leaseOn(c.engine, fourHours), await leaseOn(c.engine, { ttlSeconds: 30 })]
  const wall = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => wall() + 8 * hour)
  onTestFinished(() => clock.mockRestore())
  await advance(c.store, 31_000)
  expect(await c.states(long, short)).toEqual(['active', 'expired'])
})
