/** The price of a Linux instance or a Mac host: on demand from the Price List API, and spot from EC2's price history. */
import type { Placement } from '../../model/provision/machine.ts'
import { fetchPrices, onlyPrice } from '../cloud/price.ts'
import type { CallContext, ListPrice } from '../contract.ts'
import type { Account } from './client.ts'
import { partitionOf } from './policy.ts'
import { isMac } from './resources.ts'

interface Product {
  product?: { attributes?: { usagetype?: string } }
  terms: { OnDemand?: Record<string, { priceDimensions: Record<string, { unit: string; pricePerUnit: { USD?: string } }> }> }
}

const linux = { operatingSystem: 'Linux', tenancy: 'Shared', preInstalledSw: 'NA', capacitystatus: 'Used', marketoption: 'OnDemand' }
const pricingRegion = 'us-east-1'

/** The Price List API covers only the main partition, and an emulator's backend must not reach the real one. */
export const readsPrices = async (account: Account, region: string): Promise<boolean> =>
  partitionOf(region) === 'aws' && (account.in(region).config.priceEndpoint !== null || !(await account.isRedirected()))

export const priceOf = async (account: Account, { location, choice }: Placement, context: CallContext): Promise<ListPrice | null> => {
  const ec2 = account.in(location)
  const { priceEndpoint } = ec2.config
  const { type = '', subnet, market } = choice
  if (!(await readsPrices(account, location))) return null
  if (market === 'spot') {
    const zone = subnet
      ? (await ec2.send('DescribeSubnets', { SubnetIds: [subnet] }, context)).Subnets?.[0]?.AvailabilityZone
      : choice['zone']
    const query = { InstanceTypes: [type as never], ProductDescriptions: ['Linux/UNIX'], StartTime: new Date(), AvailabilityZone: zone }
    const { SpotPriceHistory: history = [], NextToken: more } = await ec2.send('DescribeSpotPriceHistory', query, context)
    const prices = history.map(({ SpotPrice }) => SpotPrice)
    return more ? null : onlyPrice(prices, 'USD')
  }
  const url = new URL('/', priceEndpoint ?? `https://api.pricing.${pricingRegion}.amazonaws.com`)
  const host = isMac(type) ? type.replace('.metal', '') : null
  const product = host === null ? { ...linux, instanceType: type } : { productFamily: 'Dedicated Host', instanceType: host }
  const wanted = Object.entries({ ...product, regionCode: location })
  const body = JSON.stringify({ ServiceCode: 'AmazonEC2', Filters: wanted.map(([Field, Value]) => ({ Type: 'TERM_MATCH', Field, Value })) })
  const unsigned = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'AWSPriceListService.GetProducts' }
  const headers = await account.signPost('pricing', pricingRegion, url, unsigned, body)
  const options = { method: 'POST', headers, body, signal: context.signal }
  const { PriceList: products, NextToken: more } = await fetchPrices<{ PriceList: string[]; NextToken?: string }>(url, options)
  const prices = products
    .map((text) => JSON.parse(text) as Product)
    // A reserved host is listed too, at a price of zero.
    .filter((one) => host === null || /(?:^|-)HostUsage:/.test(one.product?.attributes?.usagetype ?? ''))
    .flatMap(({ terms }) => Object.values(terms.OnDemand ?? {}))
    .flatMap(({ priceDimensions }) => Object.values(priceDimensions))
    .flatMap(({ unit, pricePerUnit }) => (unit === 'Hrs' ? [pricePerUnit.USD] : []))
  return more ? null : onlyPrice(prices, 'USD')
}
