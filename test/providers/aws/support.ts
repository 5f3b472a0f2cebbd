/** The `aws` provider on a new moto account, and a separate SDK client for changing that account behind the provider's back. */
import { EC2 } from '@aws-sdk/client-ec2'
import { vi } from 'vitest'
import { createAwsProvider } from '../../../src/providers/aws/index.ts'
import type { CreateRequest } from '../../../src/providers/contract.ts'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { otherAccountKey } from '../../support/aws/proxy.ts'
import { newAwsAccount } from '../../support/aws/suite.ts'

export const ubuntu = 'ami-0a000000000002404'

export const awsWorld = async (settings: Record<string, unknown> = {}) => {
  const proxy = await newAwsAccount()
  for (const [name, value] of Object.entries(proxy.env)) vi.stubEnv(name, value)
  vi.stubEnv('AWS_PROFILE', undefined)
  vi.stubEnv('TEST_AWS_ACCESS_KEY_ID', 'dummy')
  vi.stubEnv('TEST_AWS_SECRET_ACCESS_KEY', 'dummy')
  const provider = createAwsProvider({ installation: 'testinst' })
  const config = provider.parseConfig({
    regions: ['us-east-1'],
    account: proxy.account,
    envPrefix: 'TEST_AWS',
    endpoint: proxy.url,
    metadataUrl: proxy.url,
    batchMilliseconds: 0,
    visibilitySeconds: 0,
    ...settings,
  })
  const ec2In = (region: string, accessKeyId = 'console') =>
    new EC2({ region, endpoint: proxy.url, credentials: { accessKeyId, secretAccessKey: 'dummy' }, maxAttempts: 1 })
  const ec2 = ec2In('us-east-1')
  const request = (changes: Partial<CreateRequest> = {}) => createRequest(provider, config, changes)
  /** Launches an instance as the console would, with a client token of its own. */
  const launch = async (tags: Record<string, string>): Promise<string> => {
    const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }))
    const TagSpecifications = (['instance', 'volume', 'network-interface'] as const).map((ResourceType) => ({ ResourceType, Tags }))
    const { Instances } = await ec2.runInstances({ ImageId: ubuntu, InstanceType: 't3.micro', MinCount: 1, MaxCount: 1, TagSpecifications })
    return Instances[0].InstanceId
  }
  return {
    proxy,
    provider,
    config,
    ec2,
    ec2In,
    request,
    launch,
    async make(changes: Partial<CreateRequest> = {}) {
      const asked = request(changes)
      return { request: asked, resource: created(await provider.create(asked, context())) }
    },
    /** "Launch more like this". */
    copy: (id: string) => launch({ ...proxy.instances.get(id).tags }),
    running: () => [...proxy.instances.values()].filter(({ terminated }) => !terminated),
    /** The ids of everything in the first region that a machine can leave behind. */
    async leftovers(): Promise<string[]> {
      const { Reservations } = await ec2.describeInstances()
      return [
        ...Reservations.flatMap(({ Instances }) => Instances).flatMap((one) => (one.State.Name === 'terminated' ? [] : [one.InstanceId])),
        ...(await ec2.describeVolumes()).Volumes.map((one) => one.VolumeId),
        ...(await ec2.describeNetworkInterfaces()).NetworkInterfaces.map((one) => one.NetworkInterfaceId),
        ...(await ec2.describeAddresses()).Addresses.map((one) => one.AllocationId),
        ...(await ec2.describeKeyPairs()).KeyPairs.map((one) => one.KeyPairId),
      ]
    },
    /** Swaps the credentials for those of another account, and returns a function that restores them. */
    useOtherAccount() {
      vi.stubEnv('TEST_AWS_ACCESS_KEY_ID', otherAccountKey)
      return () => void vi.stubEnv('TEST_AWS_ACCESS_KEY_ID', 'dummy')
    },
    dispose: () => proxy.stop(),
  }
}
export type AwsWorld = Awaited<ReturnType<typeof awsWorld>>
