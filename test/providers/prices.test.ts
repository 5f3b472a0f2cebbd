/** The clouds' price lookups, against a local server. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { context } from '../../src/plugin/conformance/request.ts'
import { createAwsProvider } from '../../src/providers/aws/index.ts'
import { createAzureProvider } from '../../src/providers/azure/index.ts'
import { createHetznerProvider } from '../../src/providers/hetzner/index.ts'
import { useForwardProxy } from '../support/forward-proxy.ts'

let server, url, answer, status, requests
const identity =
  '<GetCallerIdentityResponse><GetCallerIdentityResult><Account>123456789012</Account></GetCallerIdentityResult></GetCallerIdentityResponse>'
const respond = async (request, response) => {
  const body = await text(request)
  if (body.includes('GetCallerIdentity')) return void response.end(identity)
  requests.push({ url: decodeURIComponent(request.url), headers: request.headers, body })
  response.writeHead(status).end(typeof answer === 'string' ? answer : JSON.stringify(answer))
}

beforeEach(async () => {
  ;[status, requests] = [200, []]
  server = createServer((request, response) => void respond(request, response)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  url = `http://127.0.0.1:${server.address().port}`
  const dummies = { T_ACCESS_KEY_ID: 'dummy', T_SECRET_ACCESS_KEY: 'dummy', HCLOUD_TOKEN: 'dummy', AWS_EC2_METADATA_DISABLED: 'true' }
  for (const [name, value] of Object.entries(dummies)) vi.stubEnv(name, value)
  // The proxy refuses any request that is not for this server.
  await useForwardProxy()
  const real = fetch
  vi.stubGlobal('fetch', (to, options) => (to.origin === url ? real(to, options) : Promise.reject(new Error(`not local: ${to}`))))
})
afterEach(() => {
  vi.unstubAllEnvs()
  vi.unstubAllGlobals()
  server.close()
})

const clouds = {
  aws: [() => createAwsProvider({ installation: 'testinst' }), 'eu-west-1', { envPrefix: 'T' }],
  azure: [createAzureProvider, 'eastus', {}],
  hetzner: [createHetznerProvider, 'nbg1', {}],
}
const price = (cloud, choice, settings: object = { endpoint: url, priceEndpoint: url }) => {
  const [create, location, own] = clouds[cloud]
  return create().price({ location, choice }, { region: location, ...own, ...settings }, context())
}

it.each(Object.keys(clouds))('%s asks nothing with a custom endpoint, and throws if a lookup fails', async (cloud) => {
  expect([await price(cloud, { type: 'a' }, { endpoint: url }), requests]).toEqual([null, []])
  ;[status, answer] = [503, {}]
  await expect(price(cloud, { type: 'a' })).rejects.toThrow('503')
})

it.each([
  ['aws', 'AWS_ENDPOINT_URL'],
  ['hetzner', 'HCLOUD_ENDPOINT'],
])('%s asks nothing when %s is set', async (cloud, name) => {
  vi.stubEnv(name, url)
  expect([await price(cloud, { type: 'a' }, {}), requests]).toEqual([null, []])
})

const product = (USD) => JSON.stringify({ terms: { OnDemand: { a: { priceDimensions: { b: { unit: 'Hrs', pricePerUnit: { USD } } } } } } })

it('signs a request for the on-demand price of AWS, and does not choose between two', async () => {
  answer = { PriceList: [product('0.1070000000')] }
  expect(await price('aws', { type: 'm5.large' })).toEqual({ perHour: 0.107, currency: 'USD' })
  expect(requests[0].headers.authorization).toMatch(/^AWS4-HMAC-SHA256 Credential=dummy\/\d+\/us-east-1\/pricing\/aws4_request/)
  expect(JSON.parse(requests[0].body).Filters).toContainEqual({ Type: 'TERM_MATCH', Field: 'regionCode', Value: 'eu-west-1' })
  answer = { PriceList: [product('0.1'), product('0.2')] }
  expect(await price('aws', { type: 'm5.large' })).toBeNull()
})

it("reads the spot price of the machine's zone on AWS", async () => {
  const history = '<spotPriceHistorySet><item><spotPrice>0.035</spotPrice></item></spotPriceHistorySet>'
  answer = `<DescribeSpotPriceHistoryResponse>${history}</DescribeSpotPriceHistoryResponse>`
  expect(await price('aws', { type: 'm5.large', market: 'spot', zone: 'eu-west-1a' })).toEqual({ perHour: 0.035, currency: 'USD' })
  expect(requests[0].body).toContain('AvailabilityZone=eu-west-1a')
})

it("reads the spot price of a subnet's zone on AWS", async () => {
  answer = '<Response><subnetSet><item><availabilityZone>eu-west-1c</availabilityZone></item></subnetSet></Response>'
  await price('aws', { type: 'm5.large', market: 'spot', subnet: 'subnet-0123abcd' })
  expect(requests.at(-1).body).toContain('AvailabilityZone=eu-west-1c')
})

it('reads the price of a Mac from its dedicated host', async () => {
  const host = (usagetype, USD) => JSON.stringify({ ...JSON.parse(product(USD)), product: { attributes: { usagetype } } })
  answer = { PriceList: [host('EU-HostUsage:mac2', '0.716'), host('EU-ReservedHostUsage:mac2', '0')] }
  expect(await price('aws', { type: 'mac2.metal' })).toEqual({ perHour: 0.716, currency: 'USD' })
  expect(JSON.parse(requests[0].body).Filters.map(({ Value }) => Value)).toEqual(['Dedicated Host', 'mac2', 'eu-west-1'])
})

it('picks the current Linux price on Azure', async () => {
  const base = { currencyCode: 'USD', unitOfMeasure: '1 Hour', productName: 'Virtual Machines Dsv5 Series', skuName: 'D2s v5' }
  const items = [
    { retailPrice: 0.096 },
    { retailPrice: 0.02, skuName: 'D2s v5 Spot' },
    { retailPrice: 0.03, skuName: 'D2s v5 Spot', effectiveEndDate: '2020-01-01T00:00:00Z' },
    { retailPrice: 0.01, skuName: 'D2s v5 Low Priority' },
    { retailPrice: 0.188, productName: 'Virtual Machines Dsv5 Series Windows' },
  ]
  answer = { Items: items.map((item) => ({ ...base, ...item })), NextPageLink: null }
  const type = 'Standard_D2s_v5'
  expect(await price('azure', { type })).toEqual({ perHour: 0.096, currency: 'USD' })
  expect(await price('azure', { type, market: 'spot' })).toEqual({ perHour: 0.02, currency: 'USD' })
  expect(requests[0].url).toContain(`armRegionName eq 'eastus' and armSkuName eq '${type}'`)
})

it("reads Hetzner's net price for the location", async () => {
  const prices = Object.entries({ ash: '0.009', nbg1: '0.0048' }).map(([location, net]) => ({
    location,
    price_hourly: { net, gross: '1' },
  }))
  answer = { pricing: { currency: 'EUR', server_types: [{ name: 'cx23', prices }] } }
  expect(await price('hetzner', { type: 'cx23' })).toEqual({ perHour: 0.0048, currency: 'EUR' })
  expect(await price('hetzner', { type: 'cx99' })).toBeNull()
})
