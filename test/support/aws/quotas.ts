/** EC2's quotas, which moto lacks. */
import { errorReply, itemsOf, textOf, type Reply, type Send } from './query.ts'

/** Limits in each region. `onDemand` and `spot` are vCPUs of the standard families. */
export interface Quotas {
  onDemand?: number
  spot?: number
  elasticIps?: number
}

export const defaultQuotas: Quotas = { onDemand: 5, spot: 5, elasticIps: 5 }

const vCpusOf = (type: string): number => {
  const multiple = /\.(\d*)xlarge$/.exec(type)
  if (multiple) return 4 * Number(multiple[1] || 1)
  return /^t2\.(?:nano|micro|small)$|^[^t].*\.medium$/.test(type) ? 1 : 2
}

/** @returns the refusal of a `RunInstances` or `AllocateAddress` that would exceed a quota */
export const overQuota = async (params: URLSearchParams, quotas: Quotas, moto: Send): Promise<Reply | undefined> => {
  const describe = async (Action: string, list: string): Promise<string[]> =>
    itemsOf((await moto(new URLSearchParams({ Action, Version: '2016-11-15' }))).body, list)
  if (params.get('Action') === 'AllocateAddress') {
    if (quotas.elasticIps === undefined || (await describe('DescribeAddresses', 'addressesSet')).length < quotas.elasticIps)
      return undefined
    return errorReply('', 400, 'AddressLimitExceeded', 'The maximum number of addresses has been reached.')
  }
  const isSpot = params.get('InstanceMarketOptions.MarketType') === 'spot'
  const limit = isSpot ? quotas.spot : quotas.onDemand
  if (limit === undefined) return undefined
  const counted = (await describe('DescribeInstances', 'reservationSet')).filter(
    (one) => /<name>(?:pending|running)<\/name>/.test(one) && (textOf(one, 'instanceLifecycle') === 'spot') === isSpot,
  )
  const types = [params.get('InstanceType'), ...counted.map((one) => textOf(one, 'instanceType'))]
  if (types.reduce((sum, type) => sum + vCpusOf(type ?? ''), 0) <= limit) return undefined
  if (isSpot) return errorReply('', 400, 'MaxSpotInstanceCountExceeded', 'Max spot instance count exceeded')
  const message = `You have requested more vCPU capacity than your current vCPU limit of ${limit} allows for the instance bucket that the specified instance type belongs to.`
  return errorReply('', 400, 'VcpuLimitExceeded', message)
}
