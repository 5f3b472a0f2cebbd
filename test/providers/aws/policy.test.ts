import { once } from 'node:events'
import { createServer } from 'node:http'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { fakeHosts } from '../../support/aws/hosts.ts'
import { enforce, isAllowed } from '../../support/aws/iam.ts'
import { withAws } from '../../support/aws/suite.ts'
import { awsWorld, ubuntu, type AwsWorld } from './support.ts'

withAws('the IAM policies and doctor', () => {
  let world: AwsWorld
  beforeEach(async () => void (world = await awsWorld({ elasticIp: true, spot: true, sshCidrs: '203.0.113.0/24' })))
  afterEach(() => world.dispose())
  const policy = (name: string) => world.provider.policy(world.config).find((one) => one.name === name).document
  const untriedRole = expect.stringMatching(/^warning: iam:CreateServiceLinkedRole was not tried/)
  const problems = async (config = world.config) =>
    (await world.provider.doctor(config, context())).filter(({ level }) => level !== 'ok').map((one) => `${one.level}: ${one.message}`)

  it('report allows a complete listing and no change', async () => {
    const { resource } = await world.make()
    enforce(world.proxy, policy('report'))
    expect((await listAll(world.provider, world.config)).coverage.filter(({ state }) => state.kind !== 'complete')).toEqual([])
    expect(await world.provider.remove(resource, world.config, context())).toEqual({
      kind: 'denied',
      permission: 'ec2:TerminateInstances (UnauthorizedOperation)',
    })
  })

  it('full allows the whole life of a machine', async () => {
    const { provider, config } = world
    const denied = enforce(world.proxy, policy('full'))
    const recorded = []
    const request = world.request()
    const { resource } = await provider.create(request, { ...context(), record: async (one) => void recorded.push(one) })
    await provider.rearm(resource, 60, config, rearming())
    expect((await provider.refreshAccess(resource, { ...config, sshCidrs: ['10.0.0.0/8'] }, context())).warning).toBeNull()
    const { members } = await provider.inspect({ ...request, known: [resource, ...recorded] }, config, context())
    expect(members).toHaveLength(6)
    // As in a removal, a member that went with the instance gets no call. Its tags are gone, so the policy would deny one.
    for (const { resource: member } of members)
      if ((await provider.read(member, config, context())).kind === 'present')
        expect(['accepted', 'gone']).toContain((await provider.remove(member, config, context())).kind)
    expect([await world.leftovers(), denied]).toEqual([[], []])
  })

  it.each([
    ['allows', { leasehold_ref: 'ref' }, 'allowed'],
    ['denies', { team: 'web' }, 'UnauthorizedOperation'],
  ])('full %s a launch, and each change and deletion of resources, with the tags %j', async (_, tags, outcome) => {
    const InstanceId = await world.launch(tags)
    const [{ VolumeId }] = (await world.ec2.describeVolumes()).Volumes
    const [{ NetworkInterfaceId }] = (await world.ec2.describeNetworkInterfaces()).NetworkInterfaces
    const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }))
    const tagging = (...types) => ({ TagSpecifications: types.map((ResourceType) => ({ ResourceType, Tags })) })
    const { AllocationId } = await world.ec2.allocateAddress(tagging('elastic-ip'))
    const { KeyPairId } = await world.ec2.createKeyPair({ KeyName: 'other', ...tagging('key-pair') })
    enforce(world.proxy, policy('full'))
    world.proxy.refuse(/./, 'allowed', { when: ({ accessKey }) => accessKey === 'dummy' })
    const ec2 = world.ec2In('us-east-1', 'dummy')
    const calls = [
      ec2.runInstances({ ImageId: ubuntu, MinCount: 1, MaxCount: 1, ...tagging('instance', 'volume', 'network-interface') }),
      ec2.createTags({ Resources: [InstanceId], Tags: [{ Key: 'leasehold_ref', Value: 'taken' }] }),
      ec2.deleteTags({ Resources: [VolumeId], Tags }),
      ec2.terminateInstances({ InstanceIds: [InstanceId] }),
      ec2.deleteVolume({ VolumeId }),
      ec2.deleteNetworkInterface({ NetworkInterfaceId }),
      ec2.releaseAddress({ AllocationId }),
      ec2.deleteKeyPair({ KeyPairId }),
    ]
    expect(await Promise.all(calls.map((call) => call.catch(({ name }) => name)))).toEqual(calls.map(() => outcome))
    await expect(world.ec2In('eu-west-1', 'dummy').describeInstances()).rejects.toMatchObject({ name: 'UnauthorizedOperation' })
  })

  it('full allows the life of a Mac host, and no release of a foreign one', async () => {
    const config = { ...world.config, macHosts: true, spot: false, elasticIp: false }
    const denied = enforce(world.proxy, world.provider.policy(config)[1].document)
    const hosts = fakeHosts(world.proxy)
    const choice = { type: 'mac2.metal', zone: 'us-east-1a' }
    const { resource: host } = await world.make({ config, isHost: true, choice })
    const { resource: mac } = await world.make({ config, choice: { ...choice, host: host.nativeId } })
    hosts[0].isOld = true
    for (const one of [mac, host]) await world.provider.remove(one, config, context())
    expect([hosts[0].state, denied]).toEqual(['released', []])
    hosts[0].tags = {}
    const release = world.ec2In('us-east-1', 'dummy').releaseHosts({ HostIds: [host.nativeId] })
    await expect(release).rejects.toMatchObject({ name: 'UnauthorizedOperation' })
  })

  it('full allows what the settings for a key, an instance role and Session Manager need, and no more', async () => {
    const { account } = world.proxy
    const [key, iam] = [`arn:aws:kms:us-east-1:${account}:key/11111111-2222-3333-4444-555555555555`, `arn:aws:iam::${account}:role`]
    const [{ document }] = world.provider.policy({ ...world.config, kmsKey: key, instanceProfile: 'box', connectById: true }).slice(1)
    const instance = `arn:aws:ec2:us-east-1:${account}:instance/i-0123456789abcdef0`
    const toEc2 = { 'iam:PassedToService': 'ec2.amazonaws.com' }
    const cases = [
      [true, 'kms:CreateGrant', key, { 'kms:ViaService': 'ec2.us-east-1.amazonaws.com' }],
      [false, 'kms:Decrypt', key, {}],
      [true, 'iam:PassRole', `${iam}/box`, toEc2],
      [false, 'iam:PassRole', `${iam}/admin`, toEc2],
      [true, 'ssm:StartSession', instance, { 'aws:ResourceTag/leasehold_ref': 'ref' }],
      [false, 'ssm:StartSession', instance, {}],
      [true, 'pricing:GetProducts', '*', {}],
    ]
    for (const [allowed, action, resource, keys] of cases)
      expect([action, await isAllowed(document, account, { action, resource, context: keys })]).toEqual([action, allowed])
  })

  it('doctor tries every action that leases need and changes nothing', async () => {
    await world.make({ installation: 'testinst' })
    const before = await world.leftovers()
    const fresh = { ...world.config, pageSize: 499 }
    enforce(world.proxy, policy('full'))
    world.proxy.calls.length = 0
    expect(await problems(fresh)).toEqual([untriedRole])
    const calls = world.proxy.calls.filter(({ accessKey }) => accessKey !== 'console')
    expect(calls.filter(({ action, params }) => !/^(Describe|Get)/.test(action) && params.get('DryRun') !== 'true')).toEqual([])
    const tried = calls.map(({ action }) => `ec2:${action}`)
    const untried = policy('full').Statement.flatMap((one) => one.Action.filter((action) => !tried.includes(action)))
    expect(untried).toEqual([
      'pricing:GetProducts',
      'ec2:DescribeSpotPriceHistory',
      'servicequotas:GetServiceQuota',
      'iam:CreateServiceLinkedRole',
    ])
    expect(await world.leftovers()).toEqual(before)
  })

  it('doctor tries both price permissions, and warns of each that is denied', async () => {
    let status = 200
    const server = createServer((_, response) => response.writeHead(status).end('{"PriceList":[]}')).listen(0, '127.0.0.1')
    await once(server, 'listening')
    onTestFinished(() => void server.close())
    const config = { ...world.config, priceEndpoint: `http://127.0.0.1:${server.address().port}` }
    const prices = async () =>
      (await world.provider.doctor(config, context()))
        .filter(({ name }) => name === 'aws: prices')
        .map((one) => `${one.level}: ${one.message}`)
    enforce(world.proxy, policy('full'))
    expect(await prices()).toEqual(['ok: pricing:GetProducts is allowed', 'ok: ec2:DescribeSpotPriceHistory is allowed'])
    status = 403
    world.proxy.refuse(/^DescribeSpotPriceHistory$/, 'UnauthorizedOperation', { status })
    expect(await prices()).toEqual([
      expect.stringMatching(/^warning: pricing:GetProducts failed.*403/),
      expect.stringMatching(/^warning: ec2:DescribeSpotPriceHistory failed/),
    ])
  })

  it('doctor names a missing permission to delete', async () => {
    await world.make({ installation: 'testinst' })
    world.proxy.refuse(/^TerminateInstances$/, 'UnauthorizedOperation', { status: 403 })
    expect(await problems()).toContain('error: missing permissions: ec2:TerminateInstances')
  })

  it('doctor does not call a permission missing that it had no resource to try on', async () => {
    enforce(world.proxy, policy('full'))
    expect(await problems()).toEqual([expect.stringMatching(/^warning: dry runs could not confirm .*ec2:TerminateInstances/), untriedRole])
  })

  it('doctor names no real resource to an emulator that may ignore DryRun', async () => {
    const { resource } = await world.make({ installation: 'testinst' })
    world.proxy.refuse(/^TerminateInstances$/, 'InvalidInstanceID.NotFound')
    await problems()
    const named = world.proxy.calls.filter(({ action }) => action === 'TerminateInstances').map(({ params }) => params.get('InstanceId.1'))
    expect([named.length, named.includes(resource.nativeId)]).toEqual([1, false])
  })

  it.each(['DescribeRegions', 'ImportKeyPair'])('doctor sends no further dry run once an emulator has carried out %s', async (ignored) => {
    world.proxy.inject(({ action, params }) => void (action === ignored && params.delete('DryRun')))
    expect(await problems()).toContainEqual(expect.stringMatching(new RegExp(`^error: the endpoint carried out ec2:${ignored}`)))
    const later = world.proxy.calls.slice(world.proxy.calls.findLastIndex(({ action }) => action === ignored))
    expect(later.filter(({ params }) => params.has('DryRun'))).toEqual([])
  })

  it('doctor warns when SSH is open to all', async () => {
    expect(await problems({ ...world.config, sshCidrs: null })).toContain('warning: port 22 is open to all addresses (0.0.0.0/0)')
    expect((await problems()).join()).not.toContain('port 22')
  })
})
