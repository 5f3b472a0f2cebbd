/** The price of a predefined machine type: its cores and memory, at the rates of the Cloud Billing catalog. */
import type { Placement } from '../../model/provision/machine.ts'
import { pagesOf } from '../cloud/pages.ts'
import { onlyPrice } from '../cloud/price.ts'
import type { CallContext, ListPrice } from '../contract.ts'
import type { Gcp } from './client.ts'

interface Sku {
  description: string
  serviceRegions?: string[]
  pricingInfo?: { pricingExpression: { tieredRates?: { unitPrice: { units?: string; nanos?: number } }[] } }[]
}

/** Families that are billed by cores and memory alone. Types with GPUs or local SSDs do not match. */
const plainType = /^(e2|n1|n2|n2d|n4|t2a|t2d|c2d|c3|c3d|c4|c4a)-(?:(?:standard|highmem|highcpu)-\d+|micro|small|medium)$/
/** These report two cores, and are billed for a share of them. */
const sharedCores: Record<string, number> = { 'e2-micro': 0.25, 'e2-small': 0.5, 'e2-medium': 1 }

const catalog = { service: 'cloudbilling', permission: 'the Cloud Billing API', path: 'services/6F81-5844-456A/skus' } as const
const fields = 'nextPageToken,skus(description,serviceRegions,pricingInfo/pricingExpression/tieredRates)'

export const priceOf = async (gcp: Gcp, { location, choice }: Placement, context: CallContext): Promise<ListPrice | null> => {
  const { type = '', zone = '', market } = choice
  const [, family] = plainType.exec(type) ?? []
  const isRedirected = gcp.config.endpoint !== null || Boolean(process.env['CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE'])
  if (family === undefined || (isRedirected && gcp.config.priceEndpoint === null)) return null
  const wanted = new RegExp(
    `^${market === 'spot' ? 'Spot Preemptible ' : ''}${family}(?: Predefined| AMD| Arm)? Instance (Core|Ram) running in `,
    'i',
  )
  const rates: Record<string, number[]> = { core: [], ram: [] }
  const pages = pagesOf(async (pageToken) => {
    const page = await gcp.send<{ skus?: Sku[]; nextPageToken?: string }>(
      { ...catalog, query: { currencyCode: 'USD', fields, pageToken } },
      context,
    )
    return { items: page.skus ?? [], next: page.nextPageToken }
  })
  for await (const page of pages)
    for (const { description, serviceRegions, pricingInfo } of page) {
      const own = serviceRegions?.includes(location) ? rates[wanted.exec(description)?.[1]?.toLowerCase() ?? ''] : undefined
      for (const { unitPrice } of pricingInfo?.at(-1)?.pricingExpression.tieredRates ?? [])
        own?.push(Number(unitPrice.units ?? 0) + (unitPrice.nanos ?? 0) / 1e9)
    }
  const [core, ram] = [onlyPrice(rates['core'] ?? [], 'USD'), onlyPrice(rates['ram'] ?? [], 'USD')]
  if (!core || !ram) return null
  const request = { permission: 'compute.machineTypes.get', path: `${gcp.root}/zones/${zone}/machineTypes/${type}` }
  const { guestCpus, memoryMb } = await gcp.send<{ guestCpus: number; memoryMb: number }>(request, context)
  const perHour = (sharedCores[type] ?? guestCpus) * core.perHour + (memoryMb / 1024) * ram.perHour
  return onlyPrice([Number(perHour.toFixed(6))], 'USD')
}
