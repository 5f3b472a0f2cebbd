/** Warm pools and kept sandboxes under an organization's maximum lifespan. */
import { expect, it, onTestFinished } from 'vitest'
import { createFleet } from '../../../src/engine/admin/index.ts'
import { postponeForRetention } from '../../../src/engine/backstop/warnings.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { never, retain } from '../../keeping/support.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { drain } from '../../support/drain.ts'
import { elapse, elapsed } from '../../support/elapse.ts'
import { root } from '../../support/engine.ts'
import { fleetNamed } from '../../support/fleets.ts'
import { daytonaWorld } from './support.ts'

const open = async (longestMinutes) => {
  const { daytona, provider, config } = await daytonaWorld()
  onTestFinished(daytona.stop)
  const e = await cloudEngine(provider, 'dt', config)
  const start = await e.store.now()
  Object.assign(daytona, { longestMinutes, now: () => start + elapsed() })
  const pass = async (minutes) => {
    for (let left = minutes; left > 0; left--) {
      await elapse(e.store, 60_000)
      await drain(e.engine)
    }
  }
  const pool = async (ttlMinutes) => {
    await createFleet(e.engine.context, root, { name: 'ci', size: 1, ttlSeconds: ttlMinutes * 60 })
    await e.eventually('the pool is ready', async () => (await fleetNamed(e.engine)).ready === 1)
    return [...daytona.sandboxes.values()][0]
  }
  const take = (minutes) => e.lease({ fleet: 'ci', ttlSeconds: minutes * 60 })
  return { ...e, daytona, pass, pool, take }
}

it("refuses a lease that cannot fit, as for a plain lease, and gives the pool's box to one that can", async () => {
  const w = await open(60)
  const { name } = await w.pool(90)
  expect(await w.take(90)).toMatchObject({ state: 'failed', failureError: expect.stringContaining('--ttl 55m or') })
  expect(await w.take(50)).toMatchObject({ state: 'active', cloudID: name })
})

it('creates a new box for a lease that fits only in one', async () => {
  const w = await open(60)
  const { name } = await w.pool(90)
  await w.pass(20)
  const lease = await w.take(45)
  expect([lease.state, lease.cloudID === name]).toEqual(['active', false])
})

it.each([
  [60, 90, 30],
  [60, 10, 45],
  [20, 90, 10],
])('with a lifespan of %i minutes and a TTL of %i, replaces each box after %i, as forecast', async (lifespan, ttl, minutes) => {
  const w = await open(lifespan)
  const first = await w.pool(ttl)
  const [end] = (await explainKey(w.engine.context, root, first.name, never)).forecast.ends
  expect([end.condition, Math.round((Date.parse(end.earliest) - Date.parse(first.createdAt)) / 60_000)]).toEqual(['fleet-old', minutes])
  await w.pass(minutes - 1)
  expect(w.daytona.created).toBe(1)
  await w.pass(3 * minutes + 8)
  expect([w.daytona.created, await fleetNamed(w.engine), await w.findings()]).toMatchObject([5, { ready: 1, state: 'running' }, []])
})

it('never replaces a box without a lifespan', async () => {
  const w = await open(Infinity)
  await w.pool(90)
  await w.pass(60)
  expect(w.daytona.created).toBe(1)
})

it('learns the deadline of a box that was recorded without it', async () => {
  const w = await open(Infinity)
  const sandbox = await w.pool(90)
  w.daytona.longestMinutes = 60
  sandbox.autoDestroyAt = new Date(Date.parse(sandbox.createdAt) + 3_600_000).toISOString()
  await w.pass(6)
  expect(await w.take(90)).toMatchObject({ state: 'failed' })
  expect(await w.take(30)).toMatchObject({ state: 'active', cloudID: sandbox.name })
})

it('postpones a retained sandbox to the end of its lifespan, and names that time', async () => {
  const w = await open(3 * 1440)
  const lease = await w.lease({ ttlSeconds: 600 })
  const warning = await postponeForRetention(w.engine.context, await retain(w, lease))
  const [{ createdAt, autoDestroyAt }] = w.daytona.sandboxes.values()
  expect(Math.round((Date.parse(autoDestroyAt) - Date.parse(createdAt)) / 60_000)).toBe(3 * 1440)
  expect(warning).toContain(`will be destroyed at ${autoDestroyAt}. Copy`)
  expect(await w.findings()).toMatchObject([{ code: 'backstop-due', message: expect.stringContaining(autoDestroyAt) }])
})
