import { expect, it } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { postponeForRetention } from '../../../src/engine/backstop.ts'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { t0, type Case } from '../cases/support.ts'
import { release } from '../removals/support.ts'
import { cloudCases, give } from './support.ts'

const hold = (targetType: 'lease' | 'project' | 'resource', id: (lease: LeaseView) => string) => async (one: Case, lease: LeaseView) =>
  (await addHold(one.engine.context, root, { targetType, targetID: id(lease), reason: 'debugging' })).warning ?? null

const protections = [
  ['a hold on the lease', hold('lease', ({ id }) => id)],
  ['a hold on the machine', hold('resource', ({ cloudID }) => `simulated/sim-a/${cloudID}`)],
  ['a hold on the project', hold('project', ({ project }) => project)],
  ['retention', async (one: Case, lease: LeaseView) => postponeForRetention(one.engine.context, await release(one, lease, false))],
] as const

eachStore('a backstop that destroys its machine', (open) => {
  const start = cloudCases(open)
  /** Whether the machine still runs after its backstop, with no coordinator running. */
  const survives = async (one: Case, id: string) => {
    await one.stop()
    give(one, { rearm: undefined as never })
    await one.store.write((tx) => tx.db.updateTable('leases').set({ due_at: null }).execute())
    await one.advance(3600)
    return one.isRunning(id)
  }

  it.each(protections)('is postponed at once by %s', async (_what, protect) => {
    const one = await start()
    const lease = await one.lease({ ttlSeconds: 600 })
    expect(await protect(one, lease)).toBeNull()
    expect(await survives(one, lease.cloudID)).toBe(true)
  })

  it('is not postponed by a hold on another lease', async () => {
    const one = await start()
    const [lease, other] = [await one.lease({ ttlSeconds: 600 }), await one.lease()]
    await protections[1][1](one, other)
    expect([await survives(one, lease.cloudID), one.count('remove')]).toEqual([false, 0])
  })

  it.each([
    ['fails', () => Promise.reject(new Error('denied'))],
    ['is throttled', async () => ({ rate: { throttled: true, retryAfterMs: null, limit: null, remaining: null, resetMs: null } })],
    ['is not supported', undefined as never],
  ])('is announced with its time if postponing it %s', async (_how, rearm) => {
    const one = await start({}, { rearm })
    const lease = await one.lease({ ttlSeconds: 600 })
    const warning = `${lease.cloudID} and its disk will be destroyed at ${new Date(t0 + 900_000).toISOString()}`
    for (const [, protect] of protections) expect(await protect(one, lease)).toContain(warning)
  })
})
