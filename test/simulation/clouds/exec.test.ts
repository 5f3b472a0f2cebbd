import { expect, it } from 'vitest'
import { accessTo, createHeartbeat } from '../../../src/engine/leases/index.ts'
import { ann } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { until } from '../../support/until.ts'
import { cloudCases, give, report, request, settled } from './support.ts'

const address = { target: { pod: 'p' }, folder: '/work' }

eachStore('access to an exec box', (open) => {
  const start = cloudCases(open)
  const leased = async (secondsLeft?: number) => {
    const one = await start({}, { exec: true, access: undefined as never })
    const requests = []
    one.hooks.create = (made, real) => (requests.push(made), real())
    const waiting = await request(one)
    await one.advanceInSteps(3, 5)
    const before = (await one.leaseView(waiting.id)).state
    const now = await one.engine.context.store.now()
    const token = secondsLeft === undefined ? {} : { token: 'first', expiresAt: new Date(now + secondsLeft * 1000).toISOString() }
    report(one, () => ({ address: { ...address, ...token } }))
    const lease = await settled(one, waiting)
    const renewed = { ...address, token: 'second', expiresAt: new Date(now + 7_200_000).toISOString() }
    const replaced = []
    give(one, { refreshAccess: async (...given) => (replaced.push(given[3].token), { warning: null, address: renewed }) })
    return { one, lease, before, requests, replaced, access: () => accessTo(one.engine.context, ann, lease.id) }
  }

  it('is stored once the box reports it, and the lease token is passed on entry', async () => {
    const { before, requests, access } = await leased()
    expect(before).toBe('provisioning')
    expect(await access()).toMatchObject({
      access: { kind: 'exec', provider: 'simulated', ...address },
      holder: { leaseToken: expect.stringMatching(/^lht_/) },
    })
    expect(JSON.stringify(requests)).not.toContain('lht_')
  })

  it('is replaced after a heartbeat, and its token appears in no lease', async () => {
    const { one, lease, replaced, access } = await leased(3600)
    expect((await access()).access.token).toBe('first')
    await createHeartbeat(one.engine.context)(ann, lease.id, {})
    await until(async () => (await access()).access.token === 'second', 'the token is stored')
    expect(replaced).toEqual(['first'])
    expect(JSON.stringify(await one.leaseView(lease.id))).not.toContain('second"')
  })

  it('is renewed, once, before a token that is about to expire is handed out', async () => {
    const { replaced, access } = await leased(60)
    expect([(await access()).access.token, (await access()).access.token, replaced]).toEqual(['second', 'second', ['first']])
  })
})
