/** Checks the token and the backend's choices. No request here changes anything. */
import { manualPage } from '../../lib/package.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { tagWarnings } from '../cloud/backend-tags.ts'
import { checksOf } from '../cloud/checks.ts'
import { allPages } from '../cloud/pages.ts'
import type { CallContext, DoctorContext } from '../contract.ts'
import { byName, pagesOf, type Api } from './client.ts'
import { accountBurst } from './lookup.ts'
import { markerName, missingMarker, type OpenProject } from './project.ts'

const checks = checksOf('hetzner')
const { ok, problem, failed, openSsh } = checks

export const checkRegions = async (api: Api, context: CallContext): Promise<void> => {
  const known = (await allPages(pagesOf<{ id: number; name: string }>(api, 'locations', {}, context))).map(({ name }) => name)
  const unknown = api.config.regions.find((region) => !known.includes(region))
  if (unknown !== undefined) throw new Error(`location ${unknown} does not exist. Use one of ${known.join(', ')}`)
}

interface ServerType {
  locations: { name: string; available: boolean }[]
  prices: { location: string; price_hourly: { net: string } }[]
}

interface Stock {
  name: string
  /** The backend's regions in which it is available; null if the type does not exist. */
  regions: string[] | null
  /** In the first of the backend's regions that has a price. */
  perHour: number | undefined
}

const stockOf = async (api: Api, name: string, context: CallContext): Promise<Stock> => {
  const [type] = (await api.send<{ server_types: ServerType[] }>({ path: 'server_types', query: { name } }, context)).server_types
  if (!type) return { name, regions: null, perHour: undefined }
  const regions = api.config.regions.filter((region) => type.locations.some((one) => one.name === region && one.available))
  const [price] = api.config.regions.flatMap((region) => type.prices.filter(({ location }) => location === region))
  return { name, regions, perHour: price && Number(price.price_hourly.net) }
}

const fallbackText = (soldOut: Stock, fallback: Stock): string => {
  const cost = soldOut.perHour && fallback.perHour ? `, which costs ${(fallback.perHour / soldOut.perHour).toFixed(1)} times as much` : ''
  return `; leases fall back to ${fallback.name}${cost}`
}

const checkTypes = async (api: Api, context: CallContext): Promise<DoctorCheck[]> => {
  const stocks = await Promise.all(api.config.types.map((name) => stockOf(api, name, context)))
  const remedy = 'choose the backend\'s types from "hcloud server-type list"'
  const used = stocks.find(({ regions }) => regions?.length)
  return stocks.map((stock, index) => {
    const { name, regions } = stock
    if (regions === null) return problem('error', 'type', `server type ${name} does not exist`, remedy)
    if (regions.length > 0) return ok('type', `${name} is available in ${regions.join(', ')}`)
    const instead = index === 0 && used ? fallbackText(stock, used) : ''
    return problem('warning', 'type', `${name} is not available in ${api.config.regions.join(', ')}${instead}`, remedy)
  })
}

/** A snapshot has only an id. */
const checkImage = async (api: Api, context: CallContext): Promise<DoctorCheck> => {
  const { image } = api.config
  const exists = /^\d+$/.test(image)
    ? (await allPages(pagesOf(api, 'images', {}, context))).some(({ id }) => `${id}` === image)
    : await byName(api, 'images', image, context)
  return exists
    ? ok('image', `${image} exists`)
    : problem('error', 'image', `image ${image} does not exist`, 'choose one from "hcloud image list"')
}

export const checkBackend = async (open: OpenProject, context: DoctorContext): Promise<DoctorCheck[]> => {
  try {
    const { api, marker, scope } = await open(context, 'fresh')
    if (context.scope !== undefined && context.scope !== scope) {
      const other = `the token's project is ${scope}, not ${context.scope}. Restore the token or, if the firewall ${markerName} was replaced, rebind it as ${manualPage('guide/hetzner.md')} describes`
      return [failed('project', marker === null ? missingMarker(context.scope) : other)]
    }
    await checkRegions(api, context)
    const choices = await Promise.all([checkTypes(api, context), checkImage(api, context)])
    const project = marker === null ? `a project without the firewall ${markerName}, which a new backend creates` : scope
    const left = `${api.remaining ?? 'an unknown number of'} API requests are left`
    return [
      ok('token', `the token can read ${project}; only "leasehold backend test" shows whether it can write`),
      ...choices.flat(),
      (api.remaining ?? Infinity) < accountBurst
        ? problem('warning', 'rate', `only ${left}`, 'wait, or move other API clients to another project')
        : ok('rate', left),
      ...openSsh(api.config.sshCidrs),
      ...tagWarnings(checks, api.config, context.policyLabels),
    ]
  } catch (error) {
    return [failed('project', error)]
  }
}
