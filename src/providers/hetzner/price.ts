/** The net price of a server type, in the account's currency. */
import type { Placement } from '../../model/provision/machine.ts'
import { outboundFetch } from '../cloud/outbound.ts'
import { onlyPrice } from '../cloud/price.ts'
import type { CallContext, ListPrice } from '../contract.ts'
import { connect, readToken, type Transport } from './client.ts'
import type { HetznerConfig } from './config.ts'

interface Pricing {
  currency: string
  server_types: { name: string; prices: { location: string; price_hourly: { net: string } }[] }[]
}

export const priceOf = async (
  { location, choice }: Placement,
  config: HetznerConfig,
  transport: Transport,
  context: CallContext,
): Promise<ListPrice | null> => {
  const isRedirected = config.endpoint !== null || Boolean(process.env['HCLOUD_ENDPOINT']) || transport !== outboundFetch
  if (isRedirected && config.priceEndpoint === null) return null
  const api = connect({ ...config, endpoint: config.priceEndpoint }, await readToken(config), transport)
  const { pricing } = await api.send<{ pricing: Pricing }>({ path: 'pricing' }, context)
  const { prices = [] } = pricing.server_types.find(({ name }) => name === choice['type']) ?? {}
  return onlyPrice([prices.find((one) => one.location === location)?.price_hourly.net], pricing.currency)
}
