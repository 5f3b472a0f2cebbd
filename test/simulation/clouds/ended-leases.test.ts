/** What the API says about a lease whose deletion is not finished. */
import { describe, expect, it } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { getLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import type { Case } from '../cases/support.ts'
import { release } from '../removals/support.ts'
import { cloudCases, report, request, settled } from './support.ts'

eachStore('an ended lease', (open) => {
  const start = cloudCases(open)

  it('is not gone while a resource of an earlier attempt remains, and a release retries that', async () => {
    const one = await start({ startSeconds: 5 })
    const first = 'i-00000001'
    report(one, ({ resource }) => (resource.nativeId === first ? { readiness: 'failed' } : {}))
    one.hooks.remove = async ({ nativeId }, real) => (nativeId === first ? { kind: 'unknown', error: 'reserved' } : real())
    const lease = await settled(one, await request(one))
    await one.advanceInSteps(2, 600)
    await release(one, lease)
    await one.advance(0)
    expect(one.running()).toEqual([first])
    expect((await one.leaseView(lease.id)).cleanup).toMatchObject({ state: 'failed', remaining: [`machine ${first} in sim-a`] })
    one.hooks.remove = undefined
    await release(one, lease)
    await one.advance(0)
    const { cleanup } = await one.leaseView(lease.id)
    expect([one.running(), cleanup.state, cleanup.remaining]).toEqual([[], 'gone', undefined])
  })

  it('shows the removal of an earlier attempt if it was released before it had a box', async () => {
    const one = await start({ startSeconds: 5 })
    report(one, () => ({ readiness: 'failed' }))
    one.fault('delete', 'denied')
    const lease = await request(one)
    one.fault('create', 'throttle', { lengthMs: 600_000 })
    await one.advanceInSteps(3, 5)
    await release(one, lease)
    await one.advance(0)
    expect((await one.leaseView(lease.id)).cleanup).toMatchObject({ state: 'failed', remaining: ['machine i-00000001 in sim-a'] })
  })

  describe('by its slug', () => {
    const ended = async (one: Case, remove = true) => {
      const lease = await one.lease({ slug: 'build' })
      await release(one, lease, remove)
      await one.advance(0)
      return lease.id
    }
    const stuck = async () => {
      const one = await start()
      one.fault('delete', 'denied')
      return { one, id: await ended(one), find: () => getLease(one.engine.context, ann, 'build') }
    }
    const stop = (one: Case) => releaseLease(one.engine.context, ann, 'build', { delete: true })

    it('is found and retried while its deletion is stuck, and no longer afterwards', async () => {
      const { one, id, find } = await stuck()
      expect((await find()).id).toBe(id)
      one.cloud.clearFaults()
      await stop(one)
      await one.advance(0)
      expect(one.running()).toEqual([])
      await expect(find()).rejects.toMatchObject({ code: 'not_found' })
    })

    it('is found while it has expired and a hold blocks its deletion', async () => {
      const one = await start()
      const { id } = await one.lease({ slug: 'build', ttlSeconds: 600 })
      await addHold(one.engine.context, root, { targetType: 'lease', targetID: id, reason: 'debugging' })
      await one.advance(600)
      expect((await getLease(one.engine.context, ann, 'build')).id).toBe(id)
      await expect(getLease(one.engine.context, { ...ann, project: 'other' }, 'build')).rejects.toThrow(/was not found/)
    })

    it('yields to a live lease', async () => {
      const { one, find } = await stuck()
      const live = await one.lease({ slug: 'build' })
      expect((await find()).id).toBe(live.id)
    })

    it('is only listed if there are several', async () => {
      const { one, id } = await stuck()
      const second = await ended(one)
      const calls = one.count('remove')
      const error = await stop(one).catch((thrown) => thrown)
      await one.advance(0)
      expect([error.code, error.message.includes(id), error.message.includes(second), one.count('remove')]).toEqual([
        'not_found',
        true,
        true,
        calls,
      ])
    })

    it('is only listed if its box is retained', async () => {
      const one = await start()
      const id = await ended(one, false)
      await expect(stop(one)).rejects.toThrow(`${id} (retained)`)
      await one.advance(0)
      expect(one.running()).toHaveLength(1)
    })
  })
})
