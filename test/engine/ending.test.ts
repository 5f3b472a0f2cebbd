/** The warning before a lease's TTL. */
import { expect, it } from 'vitest'
import { extendLease } from '../../src/engine/leases/extend.ts'
import { createHeartbeat } from '../../src/engine/leases/index.ts'
import { dueAfterCheck, endingAdvice, needsTtlWarning } from '../../src/model/lease/ending.ts'
import { cloudCases, give } from '../simulation/clouds/support.ts'
import { ann } from '../support/engine.ts'
import { eachStore } from '../support/stores.ts'

const lasting = (seconds) => ({ ttlSeconds: seconds, idleTimeoutSeconds: seconds })

eachStore('lease.ending', (open) => {
  const cases = cloudCases(open)
  const start = async () => {
    const one = await cases()
    const after = async (seconds) => {
      await one.advance(seconds)
      return (await one.events('lease.ending')).map(({ event }) => JSON.parse(event.payload))
    }
    return { one, after }
  }

  it('comes once at 80% of the TTL, also across a restart, and again after an extension', async () => {
    const { one, after } = await start()
    const { id, owner } = await one.lease(lasting(1000))
    await one.lease({ ...lasting(1000), labels: { runner_set: 'ci' } })
    expect(await after(799)).toEqual([])
    expect(await after(1)).toMatchObject([{ owner, leftSeconds: 200, command: `leasehold extend ${id} --by 1h` }])
    await one.restart()
    // A shorter idle timeout makes the lease due again before its TTL.
    await createHeartbeat(one.engine.context)(ann, id, { idleTimeoutSeconds: 50 })
    expect(await after(45)).toHaveLength(1)
    await createHeartbeat(one.engine.context)(ann, id, { idleTimeoutSeconds: 1000 })
    expect(await after(15)).toHaveLength(1)
    await extendLease(one.engine.context, ann, id, 200)
    expect(await after(99)).toHaveLength(1)
    expect(await after(1)).toHaveLength(2)
  })

  it('comes at most an hour ahead, and not for a lease that has idled out', async () => {
    const { one, after } = await start()
    give(one, { rearm: undefined })
    const { id } = await one.lease(lasting(36_000))
    await one.lease({ ttlSeconds: 36_000, idleTimeoutSeconds: 600 })
    expect(await after(32_399)).toEqual([])
    expect(await after(1)).toMatchObject([{ leftSeconds: 3600, action: 'save', command: `leasehold cp ${id}:PATH .` }])
  })
})

it.each([
  [86_400, null, 'leasehold cp lh_1:PATH .'],
  [3600, 3600, 'leasehold cp lh_1:PATH .'],
  [3600, 3690, 'leasehold extend lh_1 --by 1m30s'],
])('advises only an extension that fits a TTL of %i s under the limit %s', (ttlSeconds, maxTtlSeconds, command) => {
  expect(endingAdvice({ id: 'lh_1', ttlSeconds, maxTtlSeconds, hasFixedBackstop: false }).command).toBe(command)
})

it('checks a lease again soon if it was still provisioning when its warning was due', () => {
  const lease = { state: 'provisioning', createdAt: 0, ttlSeconds: 100, expiresAt: 100_000, ttlWarnedFor: null }
  expect([needsTtlWarning(lease, 80_000), dueAfterCheck(lease, 100_000, 80_000)]).toEqual([false, 85_000])
  expect(needsTtlWarning({ ...lease, state: 'active' }, 85_000)).toBe(true)
})
