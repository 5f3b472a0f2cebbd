/** Which sizes the subscription may create. These reads need a role on the subscription, such as Reader. */
import { dependsOnSpot } from '../../model/provision/spot.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { checksOf } from '../cloud/checks.ts'
import { allPages } from '../cloud/pages.ts'
import { listPages, type Arm } from './client.ts'
import { defaultTypes, hasDefaultTypes } from './config.ts'
import { isStockImage } from './create.ts'
import type { TotalQuota } from '../../model/provision/refusals.ts'

const { ok, quota, problem } = checksOf('azure')

/** The series whose names give their vCPUs. In older ones, such as `D11_v2`, the number is only a model. */
const sizeWithVcpus = /^Standard_(?:[BF]\d+[a-z]*(?:_v\d+)?|[DE]\d+[a-z]*_v[3-9])$/i

/** Azure has one error code for all quotas of vCPUs, so only its message tells the total from a family's. */
export const totalQuota: TotalQuota = {
  isNamedIn: (message) => /\b(?:Total Regional Cores|LowPriorityCores) quota/i.test(message),
  vcpusOf: (type) => (sizeWithVcpus.test(type) ? Number(/\d+/.exec(type)?.[0]) : null),
}

interface Sku {
  resourceType: string
  name: string
  family?: string
  capabilities?: { name: string; value: string }[]
  restrictions?: { type: string; reasonCode?: string; restrictionInfo?: { zones?: string[] } }[]
  locationInfo?: { zones?: string[] }[]
}

const capability = (sku: Sku | undefined, wanted: string): string | undefined =>
  sku?.capabilities?.find(({ name }) => name === wanted)?.value

const isOpenIn = ({ locationInfo, restrictions = [] }: Sku, zone: string): boolean =>
  (locationInfo?.[0]?.zones?.includes(zone) ?? true) && !restrictions.some(({ restrictionInfo }) => restrictionInfo?.zones?.includes(zone))

interface Usage {
  name: { value: string }
  currentValue: number
  limit: number
}

interface Offer {
  region: string
  /** Why the subscription cannot create this size now; null if it can. */
  obstacleTo(size: string): string | null
  /** Up to three sizes without an obstacle, the default ones first. */
  usable: string[]
}

/** General-purpose x64 sizes with 2 vCPUs and at least 4 GB of memory. */
const ordinarySize = /^Standard_[BD]2[adl]*s_v\d+$/

const offerIn = async (arm: Arm, region: string): Promise<Offer> => {
  const compute = `/subscriptions/${arm.subscription}/providers/Microsoft.Compute`
  const [skus, usages] = await Promise.all([
    allPages(listPages<Sku>(arm, `${compute}/skus?$filter=location eq '${region}'`)),
    allPages(listPages<Usage>(arm, `${compute}/locations/${region}/usages`)),
  ])
  const { zones, image } = arm.config
  const skuOf = (size: string): Sku | undefined =>
    skus.find(({ resourceType, name }) => resourceType === 'virtualMachines' && name.toLowerCase() === size.toLowerCase())
  const obstacleTo = (size: string): string | null => {
    const sku = skuOf(size)
    if (!sku) return `${region} does not offer ${size}`
    const restriction = sku.restrictions?.find(({ type }) => type === 'Location')
    if (restriction) return `${size} is restricted in ${region} (${restriction.reasonCode})`
    if (zones.length > 0 && !zones.some((zone) => isOpenIn(sku, zone)))
      return `${size} is not available in zone ${zones.join(' or ')} of ${region}`
    const cores = Number(capability(sku, 'vCPUs') ?? 1)
    const counted = dependsOnSpot(arm.config) ? ['lowprioritycores'] : ['cores', sku.family?.toLowerCase()]
    const full = usages.find(({ name, currentValue, limit }) => counted.includes(name.value.toLowerCase()) && limit - currentValue < cores)
    return full ? `quota ${full.name.value} has ${full.limit - full.currentValue} of ${full.limit} vCPUs free in ${region}` : null
  }
  const candidates = new Set([...defaultTypes, ...skus.map(({ name }) => name).filter((name) => ordinarySize.test(name))])
  // Only the stock images are known to support NVMe.
  const mayNotBoot = (size: string): boolean => !isStockImage(image) && capability(skuOf(size), 'DiskControllerTypes') === 'NVMe'
  const open = [...candidates].filter((size) => obstacleTo(size) === null)
  return { region, obstacleTo, usable: open.toSorted((a, b) => Number(mayNotBoot(a)) - Number(mayNotBoot(b))).slice(0, 3) }
}

/** The default sizes, after those that the subscription may use in the first region. A refused size costs a create and its rollback. */
export const usableTypesFirst = async (arm: Arm): Promise<string[]> => {
  const { usable } = await offerIn(arm, arm.location)
  return [...new Set([...usable, ...defaultTypes])]
}

export const checkQuotas = async (arm: Arm): Promise<DoctorCheck> => {
  const { regions, types } = arm.config
  const offers = await Promise.all(regions.map((region) => offerIn(arm, region)))
  const [first = ''] = types
  // Few subscriptions may use every default size, so only the first has to work.
  if (hasDefaultTypes(types) && offers.every((offer) => offer.obstacleTo(first) === null)) return ok('quota', `the quotas allow a ${first}`)
  const obstacles = offers.flatMap((offer) => types.map((size) => offer.obstacleTo(size)))
  const open = offers.find(({ usable }) => usable.length > 0)
  const change = open
    ? `update the backend with "--set types=${open.usable.join()}", which the subscription may use in ${open.region}`
    : "change the backend's regions"
  const onDemand = dependsOnSpot(arm.config) ? ', set spot=false' : ''
  return quota(obstacles, `${change}${onDemand}, or request an increase on the Quotas page of the Azure portal`)
}

export const checkRegistration = async (arm: Arm, namespace: string): Promise<DoctorCheck[]> => {
  const { body } = await arm.send<{ registrationState?: string }>('get', `/subscriptions/${arm.subscription}/providers/${namespace}`)
  const message = `the resource provider ${namespace} is not registered in the subscription (${body.registrationState})`
  return body.registrationState === 'Registered'
    ? []
    : [problem('error', namespace, message, `run "az provider register --namespace ${namespace}"`)]
}
