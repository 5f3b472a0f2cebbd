/** Compares the backend's types with the account's vCPU quotas, which a dry run ignores. A new account may have as little as one vCPU. */
import { dependsOnSpot } from '../../model/provision/spot.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { checksOf } from '../cloud/checks.ts'
import { CloudError, hasCode } from '../cloud/errors.ts'
import { connectionProblem, outboundFetch } from '../cloud/outbound.ts'
import type { CallContext } from '../contract.ts'
import type { Account } from './client.ts'
import { describeType } from './image.ts'
import { partitionOf } from './policy.ts'

const { quota, unchecked } = checksOf('aws')
const action = 'servicequotas:GetServiceQuota'

const quotaCodes: readonly [types: RegExp, onDemand: string, spot: string][] = [
  [/^(?!mac|inf|dl|hpc|trn)[acdhimrtz]/, 'L-1216C47A', 'L-34B43A08'],
  [/^(?:g|vt)/, 'L-DB2E81BA', 'L-3819A6DF'],
  [/^p/, 'L-417A185B', 'L-7212CCBC'],
]

const readLimit = async (account: Account, region: string, url: URL, QuotaCode: string, { signal }: CallContext): Promise<number> => {
  const body = JSON.stringify({ ServiceCode: 'ec2', QuotaCode })
  const unsigned = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'ServiceQuotasV20190624.GetServiceQuota' }
  const headers = await account.signPost('servicequotas', region, url, unsigned, body)
  const response = await outboundFetch(url, { method: 'POST', headers, body, signal }).catch((error: unknown) => {
    throw new Error(`${action} got no answer from ${url.host}: ${connectionProblem(error)}`)
  })
  const { Quota, __type: code = `HTTP ${response.status}` } = (await response.json().catch(() => ({}))) as {
    Quota?: { Value?: number }
    __type?: string
  }
  if (Quota?.Value !== undefined) return Quota.Value
  throw new CloudError(code.includes('AccessDenied') ? 'denied' : 'failed', code, `${action} failed in ${region} (${code})`, action)
}

/** An emulator's backend must not reach the real Service Quotas. Quotas are read only in AWS's commercial regions. */
export const checkQuotas = async (account: Account, regions: readonly string[], context: CallContext): Promise<DoctorCheck[]> => {
  const endpoint = process.env['AWS_ENDPOINT_URL_SERVICE_QUOTAS']
  if (!endpoint && (partitionOf(regions[0]) !== 'aws' || (await account.isRedirected()))) return []
  const obstaclesIn = (region: string): Promise<string | null>[] => {
    const ec2 = account.in(region)
    const url = new URL('/', endpoint || `https://servicequotas.${region}.amazonaws.com`)
    const limits = new Map<string, Promise<number>>()
    return ec2.config.types.map(async (type) => {
      const code = quotaCodes.find(([types]) => types.test(type))?.[dependsOnSpot(ec2.config) ? 2 : 1]
      if (code === undefined) return null
      const info = await describeType(ec2, type, context).catch((error: unknown) => {
        if (hasCode(error, /^UnknownType$/)) return null
        throw error
      })
      if (info === null) return `${region} does not offer ${type}`
      if (!limits.has(code)) limits.set(code, readLimit(account, region, url, code, context))
      const [limit = 0, needed = 0] = [await limits.get(code), info.VCpuInfo?.DefaultVCpus]
      return limit < needed ? `quota ${code} is ${limit} vCPU in ${region}, and ${type} needs ${needed}` : null
    })
  }
  const remedy = "request an increase in the Service Quotas console, or change the backend's types or regions"
  return [
    await Promise.all(regions.flatMap(obstaclesIn)).then(
      (obstacles) => quota(obstacles, remedy),
      (error: unknown) => unchecked('quota', error),
    ),
  ]
}
