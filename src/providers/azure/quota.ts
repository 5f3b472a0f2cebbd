/** Whether the subscription may create the backend's sizes. These reads need a role on the subscription, such as Reader. */
import type { DoctorCheck } from '../../model/wire/index.ts'
import { checksOf } from '../cloud/checks.ts'
import { allPages } from '../cloud/pages.ts'
import { listPages, type Arm } from './client.ts'

const { quota, problem } = checksOf('azure')

interface Sku {
  resourceType: string
  name: string
  family?: string
  capabilities?: { name: string; value: string }[]
  restrictions?: { type: string; reasonCode?: string }[]
}

interface Usage {
  name: { value: string }
  currentValue: number
  limit: number
}

const obstaclesIn = async (arm: Arm, region: string): Promise<(string | null)[]> => {
  const compute = `/subscriptions/${arm.subscription}/providers/Microsoft.Compute`
  const [skus, usages] = await Promise.all([
    allPages(listPages<Sku>(arm, `${compute}/skus?$filter=location eq '${region}'`)),
    allPages(listPages<Usage>(arm, `${compute}/locations/${region}/usages`)),
  ])
  return arm.config.types.map((size) => {
    const sku = skus.find(({ resourceType, name }) => resourceType === 'virtualMachines' && name.toLowerCase() === size.toLowerCase())
    if (!sku) return `${region} does not offer ${size}`
    const restriction = sku.restrictions?.find(({ type }) => type === 'Location')
    if (restriction) return `${size} is restricted in ${region} (${restriction.reasonCode})`
    const cores = Number(sku.capabilities?.find(({ name }) => name === 'vCPUs')?.value ?? 1)
    const counted = arm.config.spot ? ['lowprioritycores'] : ['cores', sku.family?.toLowerCase()]
    const full = usages.find(({ name, currentValue, limit }) => counted.includes(name.value.toLowerCase()) && limit - currentValue < cores)
    return full ? `quota ${full.name.value} has ${full.limit - full.currentValue} of ${full.limit} vCPUs free in ${region}` : null
  })
}

export const checkQuotas = async (arm: Arm): Promise<DoctorCheck> =>
  quota(
    (await Promise.all(arm.config.regions.map((region) => obstaclesIn(arm, region)))).flat(),
    "change the backend's types or regions, or request an increase on the Quotas page of the Azure portal",
  )

export const checkRegistration = async (arm: Arm, namespace: string): Promise<DoctorCheck[]> => {
  const { body } = await arm.send<{ registrationState?: string }>('get', `/subscriptions/${arm.subscription}/providers/${namespace}`)
  const message = `the resource provider ${namespace} is not registered in the subscription (${body.registrationState})`
  return body.registrationState === 'Registered'
    ? []
    : [problem('error', namespace, message, `run "az provider register --namespace ${namespace}"`)]
}
