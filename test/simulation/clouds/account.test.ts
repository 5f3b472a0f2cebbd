import { expect, it } from 'vitest'
import { eachStore } from '../../support/stores.ts'
import { cloudCases, give, machines, request, settled } from './support.ts'

eachStore('a create in an account that cannot be read', (open) => {
  const cases = cloudCases(open)
  /** The first lease stores the backend's account. */
  const start = async (config = {}) => {
    const one = await cases(config)
    await request(one)
    return one
  }

  it('fails at once if the account does not exist', async () => {
    const one = await start()
    give(one, { scope: async () => ({ kind: 'unknown', error: 'it was deleted', missing: 'namespace_missing' }) })
    const lease = await request(one)
    expect(lease).toMatchObject({ state: 'failed', failureCode: 'namespace_missing', provisioningResourceMayExist: false })
    expect(machines(one)).toHaveLength(1)
  })

  it('otherwise says why it waits, and goes on when the account is back', async () => {
    const one = await start({ startSeconds: 60 })
    const scope = one.provider.scope.bind(one.provider)
    give(one, { scope: async () => ({ kind: 'unknown', error: 'the credentials have expired' }) })
    const lease = await request(one)
    expect(lease).toMatchObject({ state: 'provisioning', progress: expect.stringContaining('the credentials have expired') })
    give(one, { scope })
    await one.advanceInSteps(2, 5)
    expect((await one.leaseView(lease.id)).progress).toBeUndefined()
    expect((await settled(one, lease)).state).toBe('active')
  })
})
