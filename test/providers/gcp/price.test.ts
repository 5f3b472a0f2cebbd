/** The catalog lookup, with the client's requests answered in this process. */
import { expect, it } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { priceOf } from '../../../src/providers/gcp/price.ts'

const sku = (description, nanos, region = 'us-east1') => ({
  description: `${description} running in Americas`,
  serviceRegions: [region],
  pricingInfo: [{ pricingExpression: { tieredRates: [{ unitPrice: { units: '0', nanos } }] } }],
})
const pages = {
  first: {
    nextPageToken: 'second',
    skus: [sku('E2 Instance Core', 20e6), sku('E2 Instance Core', 90e6, 'asia-east1'), sku('E2 Custom Instance Ram', 9e6)],
  },
  second: {
    skus: [
      sku('E2 Instance Ram', 3e6),
      sku('Spot Preemptible E2 Instance Core', 10e6),
      sku('Spot Preemptible E2 Instance Ram', 1e6),
      sku('N2 Instance Core', 30e6),
      sku('N2 Instance Core', 31e6),
      sku('N2 Instance Ram', 4e6),
    ],
  },
}
const price = (choice, config = {}) => {
  const send = async ({ service, query }) => (service ? pages[query.pageToken ?? 'first'] : { guestCpus: 2, memoryMb: 4096 })
  const gcp = { config: { endpoint: null, priceEndpoint: 'http://127.0.0.1', ...config }, root: 'projects/p', send }
  return priceOf(gcp, { location: 'us-east1', choice: { zone: 'us-east1-b', ...choice } }, context())
}

it.each([
  [{ type: 'e2-standard-2' }, 0.052],
  [{ type: 'e2-standard-2', market: 'spot' }, 0.024],
  [{ type: 'e2-medium' }, 0.032],
  [{ type: 'n2-standard-2' }, undefined],
  [{ type: 'c3-standard-4' }, undefined],
  [{ type: 'e2-custom-2-4096' }, undefined],
])('prices %j at %s', async (choice, perHour) => {
  expect((await price(choice))?.perHour).toBe(perHour)
})

it('reads no price for a backend with a custom endpoint', async () => {
  expect(await price({ type: 'e2-standard-2' }, { endpoint: 'http://127.0.0.1', priceEndpoint: null })).toBeNull()
})
