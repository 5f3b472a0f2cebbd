/** One region of one moto account, corrected where moto 5.1.22 differs from EC2's documentation. */
import { hex } from '../../../src/lib/ids.ts'
import { overQuota, type Quotas } from './quotas.ts'
import {
  errorReply,
  filtersOf,
  itemsOf,
  listOf,
  reply,
  tagParams,
  tagSet,
  tagsAt,
  tagsFor,
  textOf,
  type Reply,
  type Send,
} from './query.ts'

export interface Launched {
  id: string
  region: string
  userData: string
  /** Current: what the instance would read from its metadata service. */
  tags: Record<string, string>
  request: URLSearchParams
  terminated: boolean
  spot?: { id: string; tags: Record<string, string>; cancelled: boolean }
}

export const correctedRegion = (region: string, moto: Send, instances: Map<string, Launched>, quotas: Quotas): Send => {
  const call = (Action: string, rest: Record<string, string> = {}) => moto(new URLSearchParams({ Action, Version: '2016-11-15', ...rest }))
  const tokens = new Map<string, { request: string; answer: Reply }>()
  const here = (): Launched[] => [...instances.values()].filter((one) => one.region === region)
  const withSpotIds = ({ status, body }: Reply): Reply => ({
    status,
    body: body.replace(/<instanceId>([^<]+)<\/instanceId>/g, (all, id: string) => {
      const spot = instances.get(id)?.spot
      return spot ? `${all}<spotInstanceRequestId>${spot.id}</spotInstanceRequestId>` : all
    }),
  })
  const retag = async (params: URLSearchParams, change: (tags: Record<string, string>) => void): Promise<Reply> => {
    const answer = await moto(params)
    for (const id of answer.status === 200 ? listOf(params, 'ResourceId') : []) change(instances.get(id)?.tags ?? {})
    return answer
  }

  const actions: Record<string, Send> = {
    // moto ignores client tokens, tag limits and the tags of interfaces, and makes no spot request.
    async RunInstances(params) {
      const token = params.get('ClientToken') ?? hex(16)
      const earlier = tokens.get(token)
      if (earlier) return earlier.request === String(params) ? earlier.answer : errorReply('', 400, 'IdempotentParameterMismatch')
      const tags = tagsFor(params, 'instance')
      const userData = Buffer.from(params.get('UserData') ?? '', 'base64')
      const keys = Object.keys(tags)
      if (userData.length > 16_384 || keys.length > 50 || keys.some((key) => !/^[\w+=,.@:-]{1,127}$/.test(key) || tags[key].length > 256))
        return errorReply('', 400, 'InvalidParameterValue', 'the user data or the tags exceed a limit')
      const made = (await overQuota(params, quotas, moto)) ?? (await moto(params))
      if (made.status !== 200) return made
      const id = textOf(made.body, 'instanceId') ?? ''
      const launched: Launched = { id, region, userData: userData.toString(), tags, request: params, terminated: false }
      if (params.get('InstanceMarketOptions.MarketType') === 'spot')
        launched.spot = { id: `sir-${hex(4)}`, tags: tagsFor(params, 'spot-instances-request'), cancelled: false }
      instances.set(id, launched)
      const interfaceTags = tagParams(tagsFor(params, 'network-interface'))
      if (Object.keys(interfaceTags).length > 0)
        await call('CreateTags', { 'ResourceId.1': textOf(made.body, 'networkInterfaceId') ?? '', ...interfaceTags })
      const answer = withSpotIds(made)
      tokens.set(token, { request: String(params), answer })
      return answer
    },
    AllocateAddress: async (params) => (await overQuota(params, quotas, moto)) ?? moto(params),
    // moto has no client-token filter.
    async DescribeInstances(params) {
      const wanted = filtersOf(params).get('client-token')
      if (!wanted) return withSpotIds(await moto(params))
      const ids = here().flatMap(({ id, request }) => (wanted.includes(request.get('ClientToken') ?? '') ? [id] : []))
      if (ids.length === 0) return reply('DescribeInstances', '<reservationSet/>')
      return withSpotIds(await call('DescribeInstances', Object.fromEntries(ids.map((id, index) => [`InstanceId.${index + 1}`, id]))))
    },
    // moto fails on a second termination, and keeps an Elastic IP associated with a terminated instance.
    async TerminateInstances(params) {
      const ids = listOf(params, 'InstanceId')
      const states = ids.map((id) => `<item><instanceId>${id}</instanceId><previousState><name>terminated</name></previousState></item>`)
      if (ids.every((id) => instances.get(id)?.terminated))
        return reply('TerminateInstances', `<instancesSet>${states.join('')}</instancesSet>`)
      const addresses = itemsOf((await call('DescribeAddresses')).body, 'addressesSet')
      const answer = await moto(params)
      if (answer.status !== 200) return answer
      for (const address of addresses.filter((one) => ids.includes(textOf(one, 'instanceId') ?? '')))
        await call('DisassociateAddress', { AssociationId: textOf(address, 'associationId') ?? '' })
      for (const id of ids) Object.assign(instances.get(id) ?? {}, { terminated: true })
      return answer
    },
    // moto deletes key pairs by name only.
    async DeleteKeyPair(params) {
      const id = params.get('KeyPairId')
      if (id === null) return moto(params)
      const pair = itemsOf((await call('DescribeKeyPairs')).body, 'keySet').find((one) => textOf(one, 'keyPairId') === id)
      if (!pair) return errorReply('', 400, 'InvalidKeyPair.NotFound')
      await call('DeleteKeyPair', { KeyName: textOf(pair, 'keyName') ?? '' })
      return reply('DeleteKeyPair', `<return>true</return><keyPairId>${id}</keyPairId>`)
    },
    async DescribeSpotInstanceRequests(params) {
      const ids = filtersOf(params).get('spot-instance-request-id')
      const items = here().flatMap(({ id, spot, terminated }) => {
        if (!spot || ids?.includes(spot.id) === false) return []
        const state = spot.cancelled ? 'cancelled' : terminated ? 'closed' : 'active'
        const facts = `<spotInstanceRequestId>${spot.id}</spotInstanceRequestId><state>${state}</state><instanceId>${id}</instanceId>`
        return [`<item>${facts}${tagSet(spot.tags)}</item>`]
      })
      return reply('DescribeSpotInstanceRequests', `<spotInstanceRequestSet>${items.join('')}</spotInstanceRequestSet>`)
    },
    async CancelSpotInstanceRequests(params) {
      const spot = here().find((one) => one.spot?.id === params.get('SpotInstanceRequestId.1'))?.spot
      if (!spot) return errorReply('', 400, 'InvalidSpotInstanceRequestID.NotFound')
      spot.cancelled = true
      return reply('CancelSpotInstanceRequests', '')
    },
    CreateTags: (params) => retag(params, (tags) => Object.assign(tags, tagsAt(params, 'Tag'))),
    DeleteTags: (params) => retag(params, (tags) => listOf(params, 'Tag', '.Key').forEach((key) => delete tags[key])),
  }

  return async (params) => {
    if (params.get('DryRun') === 'true') return moto(params)
    return (actions[params.get('Action') ?? ''] ?? moto)(params)
  }
}
