import { afterEach, expect, it, vi } from 'vitest'
import { context, created } from '../../../src/plugin/conformance/request.ts'
import { withAws } from '../../support/aws/suite.ts'
import { awsWorld, ubuntu, type AwsWorld } from './support.ts'

withAws('creating an EC2 instance', () => {
  let world: AwsWorld
  afterEach(() => world.dispose())
  const recording = () => {
    const recorded = new Map<string, string>()
    return { recorded, call: { ...context(), record: async ({ nativeId, kind }) => void recorded.set(nativeId, kind) } }
  }
  const loseOnce = (action: string) => {
    let left = 1
    world.proxy.inject((call) => (call.action === action && left-- > 0 ? 'lose-answer' : undefined))
  }

  it('uses the default VPC, the newest Ubuntu, IMDSv2, and disks that end with the instance', async () => {
    world = await awsWorld()
    const { request, resource } = await world.make()
    const { request: sent, tags, userData } = world.proxy.instances.get(resource.nativeId)
    expect(Object.fromEntries(sent)).toMatchObject({
      ImageId: ubuntu,
      InstanceType: 'c7i-flex.large',
      ClientToken: `leasehold-${request.attemptToken}`,
      'MetadataOptions.HttpTokens': 'required',
      'MetadataOptions.InstanceMetadataTags': 'enabled',
      InstanceInitiatedShutdownBehavior: 'terminate',
      'BlockDeviceMapping.1.Ebs.DeleteOnTermination': 'true',
      'BlockDeviceMapping.1.Ebs.VolumeSize': '30',
    })
    expect(tags).toMatchObject({ leasehold_backstop_0: '600-0', leasehold_machine: resource.nativeId })
    expect(userData).toContain(request.ssh.authorizedKey)
    expect(userData).not.toContain('dummy')
  })

  it('picks the image for the architecture of the type', async () => {
    world = await awsWorld()
    const { resource } = await world.make({ machine: { type: 't4g.small', diskGB: 50 } })
    const { request } = world.proxy.instances.get(resource.nativeId)
    expect([request.get('ImageId'), request.get('BlockDeviceMapping.1.Ebs.VolumeSize')]).toEqual(['ami-0c000000000002404', '50'])
  })

  it.each(['AllocateAddress', 'ImportKeyPair', 'RunInstances', 'CreateTags', 'AssociateAddress'])(
    'completes without duplicates when repeated after a lost answer to %s',
    async (action) => {
      world = await awsWorld({ elasticIp: true, spot: true })
      const [request, { recorded, call }] = [world.request(), recording()]
      loseOnce(action)
      expect((await world.provider.create(request, call)).kind).toBe('uncertain')
      const resource = created(await world.provider.create(request, call))
      expect([...recorded.values()].toSorted()).toEqual(['elastic-ip', 'key-pair', 'spot-request'])
      expect((await world.leftovers()).map((id) => id.split('-')[0])).toEqual(['i', 'vol', 'eni', 'eipalloc', 'key'])
      expect((await world.ec2.describeAddresses()).Addresses).toMatchObject([{ InstanceId: resource.nativeId }])
    },
  )

  it('adopts no Elastic IP after a lost answer if a second one has the same tags', async () => {
    world = await awsWorld({ elasticIp: true })
    const [request, { recorded, call }] = [world.request(), recording()]
    loseOnce('AllocateAddress')
    await world.provider.create(request, call)
    const [{ Tags }] = (await world.ec2.describeAddresses()).Addresses
    await world.ec2.allocateAddress({ Domain: 'vpc', TagSpecifications: [{ ResourceType: 'elastic-ip', Tags }] })
    created(await world.provider.create(request, call))
    expect([...recorded.values()]).toEqual(['key-pair'])
  })

  it('treats a parameter mismatch as proof of an earlier launch, never as a rejection', async () => {
    world = await awsWorld()
    const { request, resource } = await world.make()
    const changed = { ...request, maximumLifetimeSeconds: 599 }
    expect(created(await world.provider.create(changed, context()))).toEqual(resource)
    world.proxy.refuse(/^DescribeInstances$/, 'UnauthorizedOperation', { status: 403 })
    expect((await world.provider.create(changed, context())).kind).toBe('uncertain')
    expect(world.running()).toHaveLength(1)
  })

  it.each([
    ['InsufficientInstanceCapacity', 500, { kind: 'rejected', code: 'capacity', tryElsewhere: true }],
    ['Unsupported', 400, { kind: 'rejected', code: 'capacity', tryElsewhere: true }],
    ['VcpuLimitExceeded', 400, { kind: 'rejected', code: 'quota', tryElsewhere: true, message: /Service Quotas/ }],
    ['RequestLimitExceeded', 503, { kind: 'rejected', code: 'throttled', rate: { throttled: true } }],
    ['UnauthorizedOperation', 403, { kind: 'rejected', code: 'permission_denied', message: /ec2:RunInstances.*backend policy/ }],
    ['RequestExpired', 400, { kind: 'rejected', code: 'credentials_invalid', message: /expired.*aws sso login/ }],
    ['InternalError', 500, { kind: 'uncertain' }],
  ])('classifies %s, and sends the request once', async (code, status, { message = /./, ...expected }) => {
    world = await awsWorld()
    world.proxy.refuse(/^RunInstances$/, code, { status })
    const outcome = await world.provider.create(world.request(), context())
    expect(outcome).toMatchObject({ ...expected, message: expect.stringMatching(message) })
    expect(outcome.tryElsewhere).toBe(expected.tryElsewhere)
    expect(world.proxy.calls.filter(({ action }) => action === 'RunInstances')).toHaveLength(1)
  })

  it('does not take the error page of a proxy for a refusal by EC2', async () => {
    world = await awsWorld()
    world.proxy.inject(({ action }) => (action === 'RunInstances' ? { status: 403, body: '<html>Forbidden</html>' } : undefined))
    expect(await world.provider.create(world.request(), context())).toMatchObject({
      kind: 'uncertain',
      message: expect.stringContaining('not from AWS'),
    })
  })

  it.each([
    [{ machine: { type: 't3.enormous' } }, 'type_unknown', /t3\.enormous does not exist in us-east-1.*describe-instance-types/],
    [{ machine: { image: 'ami-0123456789abcdef0' } }, 'image_unknown', /was not found in us-east-1/],
    [{ machine: { image: 'ubuntu-04.10' } }, 'image_unknown', /was not found/],
    [{ machine: { image: 'debian' } }, 'image_unknown', /Use an AMI id/],
    [{ machine: { image: ubuntu, type: 't4g.small' } }, 'image_unknown', /cannot run on t4g\.small.*arm64/],
    [{ location: 'eu-west-1' }, 'location_unknown', /use one of us-east-1/],
  ])('rejects %j before it creates anything', async (changes, code, message) => {
    world = await awsWorld({ elasticIp: true })
    const outcome = await world.provider.create(world.request(changes), context())
    expect(outcome).toMatchObject({ kind: 'rejected', code, message: expect.stringMatching(message) })
    expect(world.proxy.calls.filter(({ action }) => !/^(Describe|Get)/.test(action))).toEqual([])
  })

  it('launches in a configured subnet and security group, which it does not edit, with a private address', async () => {
    world = await awsWorld()
    const { VpcId } = (await world.ec2.createVpc({ CidrBlock: '10.9.0.0/16' })).Vpc
    const { SubnetId } = (await world.ec2.createSubnet({ VpcId, CidrBlock: '10.9.1.0/24' })).Subnet
    const { GroupId } = await world.ec2.createSecurityGroup({ VpcId, GroupName: 'own', Description: 'own' })
    const config = world.provider.parseConfig({ ...world.config, subnets: SubnetId, securityGroups: GroupId, privateAddress: true })
    const { resource } = await world.make({ config })
    const [instance] = (await world.ec2.describeInstances()).Reservations[0].Instances
    expect([instance.SubnetId, instance.PublicIpAddress]).toEqual([SubnetId, undefined])
    expect(await world.provider.read(resource, config, context())).toMatchObject({ found: { readiness: 'ready', address: { port: 22 } } })
    expect(await world.provider.read(resource, world.config, context())).toMatchObject({ found: { readiness: 'starting' } })
    expect(await world.provider.refreshAccess(resource, config, context())).toMatchObject({ warning: null })
    expect((await world.ec2.describeSecurityGroups({ GroupIds: [GroupId] })).SecurityGroups[0].IpPermissions).toEqual([])
  })

  it('pins the default region and the account, and refuses an unknown region', async () => {
    world = await awsWorld()
    vi.stubEnv('AWS_REGION', 'eu-west-1')
    const complete = (given) => world.provider.completeConfig(world.provider.parseConfig(given), context())
    expect(await complete({})).toMatchObject({ regions: ['eu-west-1'], account: world.proxy.account })
    await expect(complete({ regions: 'us-east-1,eu-middle-9' })).rejects.toThrow(/eu-middle-9 does not exist.*Use one of .*eu-west-1/)
  })
})
