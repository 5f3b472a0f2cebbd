import { expect, it } from 'vitest'
import { benchForAll } from './support.ts'

const bench = benchForAll()
const call = (...given) => bench().call(...given)

it('lets only the holder add labels, also after the release, and never changes one', async () => {
  const [ann, bob] = [await bench().token('user', 'default', 'ann'), await bench().token('user', 'default', 'bob')]
  const { lease, leaseToken } = await bench().lease({ labels: { team: 'web' } }, { token: ann })
  const add = (labels, as = ann) => call('POST', `/v1/leases/${lease.id}/labels`, { labels }, { token: as })
  expect([(await add({ job: 'a' }, bob)).status, (await add({ job: 'a' }, leaseToken)).status]).toEqual([403, 403])
  for (const labels of [{ team: 'other' }, { leasehold_ref: 'x' }, { 'do-not-delete': 'true' }, { job: 'x'.repeat(257) }])
    expect((await add(labels)).status).toBe(400)
  expect([(await add({ job: 'a' })).status, (await add({ job: 'a' })).status]).toEqual([200, 200])
  await call('POST', `/v1/leases/${lease.id}/release`, {})
  expect((await add({ late: 'yes' })).body.lease.labels).toEqual({ team: 'web', job: 'a', late: 'yes' })
})

it.each([true, false])('withholdToken %s decides whether a new box or a fleet box gets the lease token', async (withholdToken) => {
  const { provider } = bench()
  const fleet = `fleet-${withholdToken}`
  let variables
  provider.onCreate = async (request) => void (variables = request.secretEnvironment)
  const { lease, leaseToken } = await bench().lease({ withholdToken })
  expect([variables, lease.labels]).toEqual(withholdToken ? [{}, { lease_token: 'withheld' }] : [{ LEASEHOLD_LEASE_TOKEN: leaseToken }, {}])
  await call('POST', '/v1/fleets', { name: fleet, size: 0 })
  const pooled = await bench().lease({ withholdToken, fleet })
  const { status, body } = await call('GET', `/v1/leases/${pooled.lease.id}/access`)
  expect([status, body.holder?.leaseToken]).toEqual([200, withholdToken ? undefined : pooled.leaseToken])
})
