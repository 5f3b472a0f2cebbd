import { afterEach, beforeEach, expect, it } from 'vitest'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { reply } from '../../support/aws/query.ts'
import { withAws } from '../../support/aws/suite.ts'
import { awsWorld, type AwsWorld } from './support.ts'

withAws('reading and changing EC2 resources', () => {
  let world: AwsWorld
  beforeEach(async () => void (world = await awsWorld({ sshCidrs: '203.0.113.7/24' })))
  afterEach(() => world.dispose())
  const read = (resource) => world.provider.read(resource, world.config, context())
  const groupOf = ({ ref, attemptToken, location }, known = []) => ({ ref, attemptToken, location, known })
  const inspect = (request) => world.provider.inspect(groupOf(request), world.config, context())
  /** Edits moto's description of instances. */
  const rewrite = (edit: (body: string) => string) =>
    world.proxy.inject(async ({ action }, forward) =>
      action === 'DescribeInstances' ? { status: 200, body: edit((await forward()).body) } : undefined,
    )

  it('finds an instance by its client token after its tags are gone', async () => {
    const { request, resource } = await world.make()
    const Tags = Object.keys(world.proxy.instances.get(resource.nativeId).tags).map((Key) => ({ Key }))
    await world.ec2.deleteTags({ Resources: [resource.nativeId], Tags })
    expect(await world.provider.find(request.ref, world.config, context())).toMatchObject({ found: [] })
    expect(await world.provider.find(request.ref, world.config, context(), groupOf(request))).toMatchObject({
      found: [{ resource, tags: { ref: null }, fixedAttemptToken: request.attemptToken }],
    })
  })

  it('lists an instance that lost its ref tag apart from the others, with its type and backstop', async () => {
    const { resource } = await world.make()
    await world.ec2.deleteTags({ Resources: [resource.nativeId], Tags: [{ Key: 'leasehold_ref' }] })
    const items = await Array.fromAsync(world.provider.list([resource.location], world.config, context()))
    const listed = items.flatMap(({ type, resources = [] }) => resources.map((one) => ({ type, ...one })))
    expect(listed.filter((one) => one.resource.kind === 'instance')).toMatchObject([
      { type: 'unreferenced', choice: { type: expect.stringMatching(/\w\.\w/) }, backstopAt: expect.any(Number) },
    ])
  })

  it('leaves a copy out of the group, and refuses to terminate it', async () => {
    const { request, resource } = await world.make()
    const before = await inspect(request)
    const copy = await world.copy(resource.nativeId)
    expect(before.members.map((one) => one.resource.kind).toSorted()).toEqual(['instance', 'key-pair', 'network-interface', 'volume'])
    expect(await inspect(request)).toEqual(before)
    const outcome = await world.provider.remove({ ...resource, nativeId: copy, immutableId: copy }, world.config, context())
    expect([outcome.kind, world.running().length]).toEqual(['blocked', 2])
  })

  it('waits for a volume that is not visible yet before it calls a group complete', async () => {
    const { request } = await world.make()
    let hidden = 1
    world.proxy.inject(({ action }) => (action === 'DescribeVolumes' && hidden-- > 0 ? reply(action, '<volumeSet/>') : undefined))
    expect((await inspect(request)).members).toHaveLength(4)
    expect(hidden).toBe(-1)
  })

  it('reports the volumes that would outlive an instance, apart from its own cascades', async () => {
    const { resource } = await world.make()
    expect((await read(resource)).found).toMatchObject({ leavesBehind: [], takesAlong: [expect.any(String), expect.any(String)] })
    const { VolumeId } = await world.ec2.createVolume({ AvailabilityZone: 'us-east-1a', Size: 1 })
    await world.ec2.attachVolume({ VolumeId, InstanceId: resource.nativeId, Device: '/dev/sdf' })
    expect((await read(resource)).found.leavesBehind).toEqual([VolumeId])
  })

  it('shares requests between concurrent reads, and one missing id fails no other', async () => {
    const { resource } = await world.make()
    const missing = Array.from({ length: 250 }, (_, index) => ({ ...resource, nativeId: `i-${index}`, immutableId: `i-${index}` }))
    world.proxy.calls.length = 0
    const kinds = (await Promise.all([resource, ...missing].map(read))).map(({ kind }) => kind)
    expect(kinds).toEqual(['present', ...missing.map(() => 'absent')])
    expect(world.proxy.calls).toHaveLength(2)
  })

  it('never answers a read from a request that started before it', async () => {
    const { resource } = await world.make()
    const [answered, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const restore = world.proxy.inject(async (_, forward) => {
      restore()
      const answer = await forward()
      answered.resolve()
      await release.promise
      return answer
    })
    const early = read(resource)
    await answered.promise
    await world.ec2.terminateInstances({ InstanceIds: [resource.nativeId] })
    const late = read(resource)
    release.resolve()
    expect([(await early).kind, (await late).kind]).toEqual(['present', 'absent'])
  })

  it('reports a throttled batch to each caller without repeating it', async () => {
    const { resource } = await world.make()
    world.proxy.refuse(/./, 'RequestLimitExceeded', { status: 503 })
    world.proxy.calls.length = 0
    for (const outcome of await Promise.all([read(resource), read(resource)]))
      expect(outcome).toMatchObject({ kind: 'unknown', rate: { throttled: true } })
    expect(world.proxy.calls).toHaveLength(1)
  })

  it('gives a reason only for a termination by EC2', async () => {
    const { resource } = await world.make()
    await world.ec2.terminateInstances({ InstanceIds: [resource.nativeId] })
    expect(await read(resource)).toMatchObject({ kind: 'absent', terminated: { reason: null } })
    rewrite((body) => body.replaceAll('Client.UserInitiatedShutdown', 'Server.SpotInstanceTermination'))
    expect((await read(resource)).terminated.reason).toContain('Server.SpotInstanceTermination')
  })

  it('covers each region and kind separately', async () => {
    world.proxy.refuse(/./, 'Unavailable', { status: 503, when: ({ region }) => region === 'us-east-2' })
    world.proxy.refuse(/^DescribeAddresses$/, 'UnauthorizedOperation', { status: 403 })
    const { coverage } = await listAll(world.provider, world.config, undefined, ['us-east-2', 'us-east-1'])
    const states = (region) => coverage.filter(({ location }) => location === region).map(({ state }) => state.permission ?? state.kind)
    expect(new Set(states('us-east-2'))).toEqual(new Set(['partial']))
    expect(states('us-east-1').filter((state) => state !== 'complete')).toEqual(['ec2:DescribeAddresses'])
  })

  it('reports termination protection as a block', async () => {
    const { resource } = await world.make()
    await world.ec2.modifyInstanceAttribute({ InstanceId: resource.nativeId, DisableApiTermination: { Value: true } })
    expect(await world.provider.remove(resource, world.config, context())).toMatchObject({ kind: 'blocked' })
  })

  it('with onlyIfArmed, moves a backstop but does not restore one that was removed', async () => {
    const { resource } = await world.make()
    const backstops = () => Object.keys(world.proxy.instances.get(resource.nativeId).tags).filter((key) => key.includes('backstop'))
    await world.provider.rearm(resource, 7200, world.config, { ...rearming(5), onlyIfArmed: true })
    expect(backstops()).toEqual(['leasehold_backstop_5'])
    await world.ec2.deleteTags({ Resources: [resource.nativeId], Tags: [{ Key: 'leasehold_backstop_5' }] })
    await world.provider.rearm(resource, 7200, world.config, { ...rearming(6), onlyIfArmed: true })
    expect(backstops()).toEqual([])
  })

  it('moves the backstop and grants a key through tags that are not labels', async () => {
    const { resource } = await world.make()
    const { labels } = (await read(resource)).found
    await world.provider.rearm(resource, 7200, world.config, rearming(5))
    await world.provider.grant(resource, 'ssh-ed25519 AAAA', world.config, context())
    const { tags } = world.proxy.instances.get(resource.nativeId)
    expect(tags).toMatchObject({ leasehold_backstop_5: expect.stringMatching(/^7200-/), leasehold_key_00: 'ssh-ed25519 AAAA' })
    expect(tags).not.toHaveProperty('leasehold_backstop_0')
    expect((await read(resource)).found.labels).toEqual(labels)
  })

  it('restores the SSH rule, follows a change of sshCidrs, and leaves an isolated instance alone', async () => {
    const { resource } = await world.make()
    const refresh = (config = world.config) => world.provider.refreshAccess(resource, config, context())
    const nic = async () => (await world.ec2.describeNetworkInterfaces()).NetworkInterfaces[0]
    const group = async () =>
      (await world.ec2.describeSecurityGroups({ GroupIds: (await nic()).Groups.map((one) => one.GroupId) })).SecurityGroups
    const open = async () => (await group()).flatMap((one) => one.IpPermissions).flatMap((one) => one.IpRanges.map(({ CidrIp }) => CidrIp))
    const [{ GroupId, IpPermissions }] = await group()
    await world.ec2.revokeSecurityGroupIngress({ GroupId, IpPermissions })
    expect(await open()).toEqual([])
    world.proxy.addressOf = () => '127.0.0.9'
    expect(await refresh()).toMatchObject({ warning: null, address: { host: '127.0.0.9', user: 'ubuntu' } })
    expect(await open()).toEqual(['203.0.113.0/24'])

    await refresh({ ...world.config, sshCidrs: ['198.51.100.0/24'] })
    expect(await open()).toEqual(['198.51.100.0/24'])

    const isolation = await world.ec2.createSecurityGroup({ GroupName: 'isolation', Description: 'none' })
    await world.ec2.modifyNetworkInterfaceAttribute({ NetworkInterfaceId: (await nic()).NetworkInterfaceId, Groups: [isolation.GroupId] })
    expect((await refresh()).warning).toMatch(/not in a leasehold-ssh/)
    expect(await open()).toEqual([])
  })
})
