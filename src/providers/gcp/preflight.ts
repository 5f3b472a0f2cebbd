/** Reads what would refuse a create although the permissions allow it: a missing network, quotas and organization policies. */
import { dependsOnSpot } from '../../model/provision/spot.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { checksOf } from '../cloud/checks.ts'
import type { CallContext } from '../contract.ts'
import { orMissing, type Gcp } from './client.ts'
import { diskTypeOf } from './create.ts'
import { constraintAdvice } from './errors.ts'

const { ok, problem, quota, unchecked } = checksOf('gcp')

const checkNetwork = async (gcp: Gcp, context: CallContext): Promise<DoctorCheck> => {
  const { networkProject, project, network, subnet, regions } = gcp.config
  const host = `projects/${networkProject ?? project}`
  const subnets = subnet === null ? [] : regions.map((region) => `${host}/regions/${region}/subnetworks/${subnet}`)
  for (const path of [`${host}/global/networks/${network}`, ...subnets])
    if (!(await orMissing(gcp, { permission: `compute.${path.split('/').at(-2)}.get`, path }, context)))
      return problem(
        'error',
        'network',
        `${path} does not exist`,
        `set the backend's network and subnet; see "gcloud compute networks subnets list"`,
      )
  return ok('network', `network ${network} exists`)
}

interface Region {
  quotas?: { metric: string; limit: number; usage: number }[]
}

/** Spot machines count against the same quotas unless the project has preemptible ones, so their vCPUs are not checked. */
const obstaclesIn = async (gcp: Gcp, region: string, context: CallContext): Promise<(string | null)[]> => {
  const { config } = gcp
  const { quotas = [] } = await gcp.send<Region>({ permission: 'compute.regions.get', path: `${gcp.root}/regions/${region}` }, context)
  return config.types.map((type) => {
    const [, family = '', cores = 1] = /^(\w+)-(?:(?:standard|highmem|highcpu|custom)-(\d+))?/.exec(type) ?? []
    const needs: Record<string, number> = {
      [/^(?:e2|n1|f1|g1)$/.test(family) ? 'CPUS' : `${family.toUpperCase()}_CPUS`]: dependsOnSpot(config) ? 0 : Number(cores),
      INSTANCES: 1,
      IN_USE_ADDRESSES: config.privateAddress ? 0 : 1,
      SSD_TOTAL_GB: /^pd-(?:balanced|ssd)$/.test(diskTypeOf(config, type)) ? config.diskGB : 0,
    }
    const full = quotas.find(({ metric, limit, usage }) => limit >= 0 && Math.max(0, limit - usage) < (needs[metric] ?? 0))
    return full ? `quota ${full.metric} has ${full.limit - full.usage} of ${full.limit} free in ${region}` : null
  })
}

const checkQuotas = async (gcp: Gcp, context: CallContext): Promise<DoctorCheck> =>
  quota(
    (await Promise.all(gcp.config.regions.map((region) => obstaclesIn(gcp, region, context)))).flat(),
    "change the backend's types or regions, or request an increase on the Quotas page",
  )

interface OrgPolicy {
  booleanPolicy?: { enforced?: boolean }
  listPolicy?: { allValues?: string; allowedValues?: string[] }
}

const checkPolicies = async (gcp: Gcp, context: CallContext): Promise<DoctorCheck[]> => {
  const { osLogin, shieldedVm, privateAddress } = gcp.config
  const met = {
    'compute.requireOsLogin': osLogin === 'inherit',
    'compute.requireShieldedVm': shieldedVm,
    'compute.vmExternalIpAccess': privateAddress,
  }
  const request = { permission: 'orgpolicy.policy.get', service: 'cloudresourcemanager', method: 'POST' } as const
  const check = async ([name, advice]: [string, string]): Promise<DoctorCheck[]> => {
    if (met[name as keyof typeof met]) return []
    const asked = { ...request, path: `${gcp.root}:getEffectiveOrgPolicy`, body: { constraint: `constraints/${name}` } }
    const { booleanPolicy, listPolicy } = await gcp.send<OrgPolicy>(asked, context)
    // A list of allowed instances cannot contain the random name of a new one.
    const refuses = booleanPolicy?.enforced || listPolicy?.allValues === 'DENY' || listPolicy?.allowedValues?.length
    return refuses ? [problem('error', 'policies', `the organization policy ${name} would refuse every create`, advice)] : []
  }
  return (await Promise.all(Object.entries(constraintAdvice).map(check))).flat()
}

export const preflight = async (gcp: Gcp, context: CallContext): Promise<DoctorCheck[]> => {
  const checks = Object.entries({ network: checkNetwork, quota: checkQuotas, policies: checkPolicies })
  return (await Promise.all(checks.map(([name, check]) => check(gcp, context).catch((error: unknown) => unchecked(name, error))))).flat()
}
