/** The Linux price of an instance type: on demand from the Price List API, and spot from EC2's price history. */
import type { Placement } from '../../model/machine.ts'
import { fetchPrices, onlyPrice } from '../cloud/price.ts'
import type { CallContext, ListPrice } from '../contract.ts'
import type { Account } from './client.ts'
import { partitionOf } from './policy.ts'

interface Product {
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
  const { type = '', zone, market } = choice
  if (!(await readsPrices(account, location))) return null
  if (market === 'spot') {
    const query = { InstanceTypes: [type as never], ProductDescriptions: ['Linux/UNIX'], StartTime: new Date(), AvailabilityZone: zone }
    const { SpotPriceHistory: history = [], NextToken: more } = await ec2.send('DescribeSpotPriceHistory', query, context)
    const prices = history.map(({ SpotPrice }) => SpotPrice)
    return more ? null : onlyPrice(prices, 'USD')
  }
  const url = new URL('/', priceEndpoint ?? `https://api.pricing.${pricingRegion}.amazonaws.com`)
  const wanted = Object.entries({ ...linux, instanceType: type, regionCode: location })
  const body = JSON.stringify({ ServiceCode: 'AmazonEC2', Filters: wanted.map(([Field, Value]) => ({ Type: 'TERM_MATCH', Field, Value })) })
  const unsigned = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'AWSPriceListService.GetProducts' }
  const headers = await account.signPost('pricing', pricingRegion, url, unsigned, body)
  const options = { method: 'POST', headers, body, signal: context.signal }
  const { PriceList: products, NextToken: more } = await fetchPrices<{ PriceList: string[]; NextToken?: string }>(url, options)
  const prices = products
    .flatMap((text) => Object.values((JSON.parse(text) as Product).terms.OnDemand ?? {}))
    .flatMap(({ priceDimensions }) => Object.values(priceDimensions))
    .flatMap(({ unit, pricePerUnit }) => (unit === 'Hrs' ? [pricePerUnit.USD] : []))
  return more ? null : onlyPrice(prices, 'USD')
}
