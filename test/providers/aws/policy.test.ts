import { once } from 'node:events'
import { createServer } from 'node:http'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { enforce } from '../../support/aws/iam.ts'
import { withAws } from '../../support/aws/suite.ts'
import { awsWorld, type AwsWorld } from './support.ts'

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
    expect(await world.provider.remove(resource, world.config, context())).toEqual({ kind: 'denied', permission: 'ec2:TerminateInstances' })
  })

  it('full allows the whole life of a machine', async () => {
    const { provider, config } = world
    enforce(world.proxy, policy('full'))
    const recorded = []
    const request = world.request()
    const { resource } = await provider.create(request, { ...context(), record: async (one) => void recorded.push(one) })
    await provider.rearm(resource, 60, config, rearming())
    expect((await provider.refreshAccess(resource, { ...config, sshCidrs: ['10.0.0.0/8'] }, context())).warning).toBeNull()
    const { members } = await provider.inspect({ ...request, known: [resource, ...recorded] }, config, context())
    expect(members).toHaveLength(6)
    for (const one of members) expect(['accepted', 'gone']).toContain((await provider.remove(one.resource, config, context())).kind)
    expect(await world.leftovers()).toEqual([])
  })

  it('doctor tries every action that leases need and changes nothing', async () => {
    await world.make({ installation: 'testinst' })
    const before = await world.leftovers()
    const fresh = { ...world.config, pageSize: 499 }
    enforce(world.proxy, policy('full'))
    world.proxy.calls.length = 0
    expect(await problems(fresh)).toEqual([untriedRole])
    const { calls } = world.proxy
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

  it('doctor warns when SSH is open to all', async () => {
    expect(await problems({ ...world.config, sshCidrs: null })).toContain('warning: port 22 is open to all addresses (0.0.0.0/0)')
    expect((await problems()).join()).not.toContain('port 22')
  })
})
