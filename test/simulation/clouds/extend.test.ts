import { expect, it } from 'vitest'
import { setLeaseLimits } from '../../../src/engine/admin/access/projects.ts'
import { addHold, createFleet } from '../../../src/engine/admin/index.ts'
import { createLease, extendLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { release } from '../removals/support.ts'
import { cloudCases, give } from './support.ts'

eachStore('a lease that is extended', (open) => {
  const start = cloudCases(open)
  const short = { ttlSeconds: 600, idleTimeoutSeconds: 600 }
  const extend = (one, { id }, seconds, actor = ann) => extendLease(one.engine.context, actor, id, seconds)
  const ttlOf = async (one, { id }) => (await one.leaseView(id)).ttlSeconds

  it.each([{}, { fleet: 'ci' }])('outlives its first backstop, is audited, and ends at its new TTL: %j', async (from) => {
    const one = await start()
    await createFleet(one.engine.context, root, { name: 'ci', size: 1 })
    await one.advanceInSteps(2, 5)
    const [lease, other] = [await one.lease({ ...short, ...from }), await one.lease(short)]
    expect(await extend(one, lease, 3600)).toMatchObject({ ttlSeconds: 4200, idleTimeoutSeconds: 4200 })
    await one.advance(4000)
    expect([(await one.leaseView(lease.id)).state, one.isRunning(lease.cloudID), one.isRunning(other.cloudID)]).toEqual([
      'active',
      true,
      false,
    ])
    const audit = await one.store.read(({ db }) => db.selectFrom('audit').selectAll().where('kind', '=', 'operator').execute())
    expect(audit.map(({ actor, body }) => [actor, JSON.parse(body)])).toMatchObject([
      ['ann', { action: 'lease.extend', lease: lease.id, bySeconds: 3600 }],
    ])
    await one.advanceInSteps(10, 25)
    expect((await one.leaseView(lease.id)).state).toBe('expired')
  })

  it.each([
    [{ rearm: undefined }, "fixes a machine's lifetime"],
    [{ rearm: () => Promise.reject(new Error('CreateTags is denied')) }, 'CreateTags is denied'],
  ])('is unchanged if its backstop cannot move (%#)', async (traits, why) => {
    const one = await start()
    const lease = await one.lease(short)
    give(one, traits)
    await expect(extend(one, lease, 60)).rejects.toMatchObject({ code: 'cannot_extend', message: expect.stringContaining(why) })
    expect(await ttlOf(one, lease)).toBe(600)
  })

  it('keeps the later backstop of a hold', async () => {
    const one = await start()
    const lease = await one.lease(short)
    await addHold(one.engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'debugging' })
    await extend(one, lease, 60)
    give(one, { rearm: undefined })
    await one.advance(7200)
    expect(one.isRunning(lease.cloudID)).toBe(true)
  })

  it('loses to an extension that overtakes it, and does not shorten that backstop', async () => {
    const one = await start()
    const lease = await one.lease(short)
    const rearm = one.provider.rearm.bind(one.provider)
    const orders = []
    give(one, {
      async rearm(resource, seconds, config, context) {
        if (orders.push(context.order) > 1) return rearm(resource, seconds, config, context)
        await extend(one, lease, 7200)
      },
    })
    await expect(extend(one, lease, 60)).rejects.toMatchObject({ code: 'lease_state_changed' })
    expect([await ttlOf(one, lease), orders[1] > orders[0]]).toEqual([7800, true])
  })

  it('refuses a lease token, another user and more than the maximum', async () => {
    const one = await start()
    const lease = await one.lease(short)
    for (const actor of [
      { ...ann, onlyLease: lease.id },
      { ...ann, name: 'bob' },
    ])
      await expect(extend(one, lease, 60, actor)).rejects.toMatchObject({ code: 'forbidden' })
    await expect(extend(one, lease, 86_400)).rejects.toThrow('the maximum TTL is 1d; extend it by at most 23h50m')
    await one.advance(600)
    await expect(extend(one, lease, 60)).rejects.toMatchObject({ code: expect.stringMatching(/^lease_(ended|expired)$/) })
  })

  it("cannot outlast its project's limits by any route, while a retained box stays", async () => {
    const one = await start()
    const { context } = one.engine
    const [retained, kept] = [await one.lease({ keep: true }), await one.lease({ ...short, keep: true })]
    await release(one, retained, false)
    await expect(setLeaseLimits(context, ann, 'default', { allowRetain: false })).rejects.toMatchObject({ code: 'forbidden' })
    await setLeaseLimits(context, root, 'default', { maxTtlSeconds: 900, allowRetain: false })

    const { lease, warnings } = await createLease(context, ann, { ttlSeconds: 7200, idleTimeoutSeconds: 7200 })
    await one.advance(0)
    expect([lease.ttlSeconds, warnings]).toEqual([900, [expect.stringContaining('maxTtl')]])
    expect((await createLease(context, ann, {})).lease.ttlSeconds).toBe(900)
    await expect(extend(one, lease, 1)).rejects.toThrow("its project's maxTtl is 15m; create a new lease")
    expect((await extend(one, kept, 300)).ttlSeconds).toBe(900)
    for (const refused of [
      () => createLease(context, ann, { keep: true }),
      () => release(one, lease, false),
      () => releaseLease(context, ann, kept.id, {}),
    ])
      await expect(refused()).rejects.toMatchObject({ code: 'forbidden', message: expect.stringContaining('allowRetain is off') })
    expect((await one.leaseView(kept.id)).state).toBe('active')

    await one.advance(900)
    await one.advanceInSteps(20, 5)
    expect(one.running().filter((id) => id.startsWith('i-'))).toEqual([retained.cloudID])
  })
})
