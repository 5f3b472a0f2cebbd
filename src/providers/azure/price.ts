/** The Linux price of a VM size, from the public Retail Prices API. */
import type { Placement } from '../../model/provision/machine.ts'
import { fetchPrices, onlyPrice } from '../cloud/price.ts'
import type { CallContext, ListPrice } from '../contract.ts'
import { publicEndpoint, type AzureConfig } from './config.ts'

interface Item {
  retailPrice: number
  currencyCode: string
  unitOfMeasure: string
  productName: string
  skuName: string
  effectiveStartDate?: string
  effectiveEndDate?: string
}

/** The API has the prices of the public cloud only. */
export const priceOf = async (
  { location, choice: { type = '', market } }: Placement,
  { endpoint, priceEndpoint }: AzureConfig,
  { signal }: CallContext,
): Promise<ListPrice | null> => {
  if (priceEndpoint === null && endpoint !== publicEndpoint) return null
  const url = new URL('/api/retail/prices', priceEndpoint ?? 'https://prices.azure.com')
  const wanted = { serviceName: 'Virtual Machines', priceType: 'Consumption', armRegionName: location, armSkuName: type }
  const filter = Object.entries(wanted).map(([key, value]) => `${key} eq '${value.replaceAll("'", "''")}'`)
  url.search = `$filter=${encodeURIComponent(filter.join(' and '))}`
  const { Items: items, NextPageLink: more } = await fetchPrices<{ Items: Item[]; NextPageLink?: string | null }>(url, { signal })
  const now = Date.now()
  const matching = items.filter(
    (item) =>
      item.currencyCode === 'USD' &&
      item.unitOfMeasure === '1 Hour' &&
      !/Windows|Cloud ?Services|Low Priority/i.test(`${item.productName} ${item.skuName}`) &&
      /\bSpot\b/.test(item.skuName) === (market === 'spot') &&
      !(Date.parse(item.effectiveStartDate ?? '') > now || Date.parse(item.effectiveEndDate ?? '') < now),
  )
  const prices = matching.map(({ retailPrice }) => retailPrice)
  return more ? null : onlyPrice(prices, 'USD')
}
