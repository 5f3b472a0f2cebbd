import { awsWorld } from '../providers/aws/support.ts'
import { withAws } from '../support/aws/suite.ts'
import { providerConformance } from '../../src/plugin/conformance/suite.ts'
import type { ConformanceWorld } from '../../src/plugin/conformance/world.ts'

const setup = async (): Promise<ConformanceWorld> => {
  const world = await awsWorld({ pageSize: 5 })
  const { proxy, provider, config, ec2 } = world
  return {
    provider,
    config,
    states: { running: 'exists', 'in-use': 'exists', available: 'exists' },
    async unmanaged() {
      const id = await world.launch({ team: 'web' })
      const identity = { scope: `aws:${proxy.account}`, location: 'us-east-1', kind: 'instance', nativeId: id, immutableId: id, facts: {} }
      return { identity, exists: () => !proxy.instances.get(id).terminated }
    },
    lies: (resource, other) => [
      ['another account', { ...resource, scope: 'aws:000000000000' }],
      ['another region', { ...resource, location: 'us-east-2' }],
      ['another kind', { ...resource, kind: 'volume' }],
      ['the name of another instance', { ...resource, nativeId: other.nativeId }],
      ['the id of another instance', { ...resource, immutableId: other.immutableId }],
    ],
    kill: async ({ nativeId }) => void (await ec2.terminateInstances({ InstanceIds: [nativeId] })),
    async count(ref) {
      const Filters = [
        { Name: 'tag:leasehold_ref', Values: [ref] },
        { Name: 'instance-state-name', Values: ['running'] },
      ]
      return (await ec2.describeInstances({ Filters })).Reservations.length
    },
    copy: ({ nativeId }) => world.copy(nativeId),
    tagged: (ref) => world.launch({ leasehold_ref: ref }),
    async breakListing() {
      const restore = proxy.refuse(/^DescribeInstances$/, 'InternalError', { status: 500 })
      return async () => restore()
    },
    async loseAccount() {
      const restore = world.useOtherAccount()
      return async () => restore()
    },
    failOnce: () => void proxy.refuse(/./, 'BadGateway', { status: 502, times: 1 }),
    dispose: world.dispose,
  }
}

withAws('on moto,', () =>
  providerConformance('aws', setup, {
    tags: true,
    retriesReads: true,
    tokenless: ['volume', 'network-interface'],
    unattached: ['key-pair'],
  }),
)
