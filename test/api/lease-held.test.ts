/** Every view of a lease says whether a hold or freeze outlasts its TTL. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { eachStore } from '../support/stores.ts'
import { makeBench } from './support.ts'

eachStore('the field held', (openStore) => {
  let bench
  beforeEach(async () => {
    bench = await makeBench(await openStore())
  })
  afterEach(() => bench.close())
  const hold = (durationSeconds) => (id) => ['/v1/holds', { targetType: 'lease', targetID: id, reason: 'wanted', durationSeconds }]

  it.each([
    ['an endless hold', hold(undefined), true, 'active, held'],
    ['a hold beyond the TTL', hold(7200), true, 'active, held'],
    ['a hold that ends first', hold(600), undefined, 'active, held'],
    ['a freeze', () => ['/v1/freezes', { reason: 'incident' }], true, 'active, frozen'],
  ])('under %s', async (_, request, held, text) => {
    const { id } = (await bench.lease({ ttlSeconds: 3600 })).lease
    const heartbeat = async () => (await bench.call('POST', `/v1/leases/${id}/heartbeat`, {})).body.lease
    expect((await heartbeat()).held).toBeUndefined()
    expect((await bench.call('POST', ...request(id))).status).toBeLessThan(300)
    const views = [
      await heartbeat(),
      (await bench.call('GET', `/v1/leases/${id}`)).body.lease,
      (await bench.call('GET', '/v1/leases')).body.leases[0],
      (await bench.call('POST', `/v1/leases/${id}/extend`, { bySeconds: 60 })).body.lease,
    ]
    expect(views.map((view) => [view.held, view.status.text])).toEqual(views.map(() => [held, text]))
  })
})
