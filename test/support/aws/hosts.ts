/** A fake of EC2's Mac hosts for the proxy, because moto's ignore client tokens, occupancy and the minimum period. Instances are moto's. */
import { hex } from '../../../src/lib/ids.ts'
import type { AwsProxy, Call } from './proxy.ts'
import { errorReply, filtersOf, listOf, reply, tagSet, tagsFor, type Reply } from './query.ts'

export interface FakeHost {
  id: string
  token: string
  type: string
  zone: string
  tags: Record<string, string>
  state: 'available' | 'pending' | 'released'
  /** Whether its first 24 hours are over. */
  isOld: boolean
  /** An instance that was launched on it by someone else. */
  foreign?: string | undefined
}

export const fakeHosts = (proxy: AwsProxy): FakeHost[] => {
  const hosts: FakeHost[] = []
  const occupant = (host: FakeHost) =>
    host.foreign ?? [...proxy.instances.values()].find((one) => !one.terminated && one.request.get('Placement.HostId') === host.id)?.id
  const item = (host: FakeHost) =>
    `<item><hostId>${host.id}</hostId><clientToken>${host.token}</clientToken><state>${host.state}</state>` +
    `<availabilityZone>${host.zone}</availabilityZone><allocationTime>${new Date().toISOString()}</allocationTime>` +
    `<hostProperties><instanceType>${host.type}</instanceType></hostProperties>${tagSet(host.tags)}` +
    `<instances>${occupant(host) ? `<item><instanceId>${occupant(host)}</instanceId></item>` : ''}</instances></item>`

  const actions: Record<string, (params: URLSearchParams) => Reply | undefined> = {
    AllocateHosts(params) {
      const token = params.get('ClientToken') ?? hex(16)
      const [type, zone] = [params.get('InstanceType') ?? '', params.get('AvailabilityZone') ?? '']
      if (!hosts.some((one) => one.token === token))
        hosts.push({ id: `h-0${hex(8)}`, token, type, zone, tags: tagsFor(params, 'dedicated-host'), state: 'available', isOld: false })
      return reply('AllocateHosts', `<hostIdSet><item>${hosts.find((one) => one.token === token)?.id}</item></hostIdSet>`)
    },
    DescribeHosts(params) {
      const { 'tag-key': keys, ...others } = Object.fromEntries(filtersOf(params))
      if (Object.keys(others).length > 0) return errorReply('', 400, 'InvalidParameterValue', 'unknown filter')
      const shown = hosts.filter(({ tags }) => keys?.some((key) => key in tags) ?? true)
      return reply('DescribeHosts', `<hostSet>${shown.map(item).join('')}</hostSet>`)
    },
    ReleaseHosts(params) {
      const host = hosts.find(({ id }) => id === listOf(params, 'HostId')[0])
      const code = !host
        ? 'InvalidHostID.NotFound'
        : occupant(host)
          ? 'InvalidHost.Occupied'
          : host.isOld
            ? null
            : 'HostMinAllocationPeriodUnexpired'
      if (host && code === null) host.state = 'released'
      const refusal = `<unsuccessful><item><resourceId>${host?.id}</resourceId><error><code>Client.${code}</code></error></item></unsuccessful>`
      return reply('ReleaseHosts', code === null ? `<successful><item>${host?.id}</item></successful>` : refusal)
    },
    RunInstances(params) {
      if (!params.get('InstanceType')?.startsWith('mac')) return undefined
      const host = hosts.find(({ id }) => id === params.get('Placement.HostId'))
      const isFree = host?.state === 'available' && !occupant(host) && params.get('Placement.Tenancy') === 'host'
      return isFree ? undefined : errorReply('', 500, 'InsufficientHostCapacity')
    },
  }
  proxy.inject(({ action, params }: Call) => actions[action]?.(params))
  return hosts
}
