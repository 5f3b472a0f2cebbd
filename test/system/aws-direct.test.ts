/** Direct creates on moto that need more than one attempt, or fail. No machine is entered. */
import { existsSync, mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { cliInProcess, skipDirectWaits } from '../cli/in-process.ts'
import { awsWorld } from '../providers/aws/support.ts'
import { lostAnswers, marketsUntilFallback, refuseSpot } from '../support/aws/spot.ts'
import { withAws } from '../support/aws/suite.ts'

withAws('a direct create on aws', () => {
  let root, world, box
  beforeEach(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-aws-direct-')))
    world = await awsWorld()
    box = boxAt(root, 'lh_0123456789ab', { ...world.proxy.env, LEASEHOLD_DATA: root })
    const settings = ['visibilitySeconds=0', 'batchMilliseconds=0', `metadataUrl=${world.proxy.url}`]
    await box.cli(['backend', 'add', 'aws', '--provider', 'aws', ...settings.flatMap((one) => ['--set', one])])
  })
  afterEach(async () => {
    await world.dispose()
    rmSync(root, { recursive: true })
  })
  const warmup = () => box.cli(['warmup', '--provider', 'aws', '--id', box.id])
  const left = async () => [...(await world.leftovers()), ...['claims', 'claim-files'].flatMap((name) => readdirSync(join(root, name)))]

  it('falls back after a capacity error, replaces a machine that fails to boot, and can be stopped', async () => {
    world.proxy.refuse(/^RunInstances$/, 'InsufficientInstanceCapacity', { status: 500, times: 1 })
    let failed = false
    world.proxy.inject(async ({ action }) => {
      if (action !== 'DescribeInstances' || failed || world.running().length === 0) return
      failed = true
      await world.ec2.terminateInstances({ InstanceIds: [world.running()[0].id] })
    })
    expect(await warmup()).toMatchObject({ status: 0 })
    expect([world.proxy.instances.size, world.running().length]).toEqual([2, 1])
    expect(existsSync(join(root, 'claim-files', box.id, 'id_ed25519'))).toBe(true)
    expect(await box.cli(['stop', box.id])).toMatchObject({ status: 0 })
    expect(await left()).toEqual([])
  })

  it.each(lostAnswers)('gets one on-demand instance for a refused spot request, and leaves nothing, if %s is lost', async (lost) => {
    const cli = cliInProcess(root, world.proxy.env)
    skipDirectWaits()
    await cli('backend update aws --set spotFallback=true --set visibilitySeconds=10')
    world.proxy.useNewAccount()
    const markets = refuseSpot(world.proxy, lost)
    const created = await cli(`warmup --provider aws --spot --id ${box.id}`)
    expect(created).toMatchObject({ status: 0, err: expect.stringContaining('fell back to an on-demand machine') })
    expect(markets()).toEqual(marketsUntilFallback(lost))
    expect(await cli(`stop ${box.id}`)).toMatchObject({ status: 0 })
    expect([world.proxy.instances.size, await left()]).toEqual([1, []])
  })

  it('leaves no resource, claim or key after a quota error', async () => {
    world.proxy.refuse(/^RunInstances$/, 'VcpuLimitExceeded')
    expect(await warmup()).toMatchObject({ status: 1, err: expect.stringMatching(/VcpuLimitExceeded.*no resources remain/) })
    expect(await left()).toEqual([])
  })

  it('prints the cause of a failure before the rollback has ended', async () => {
    world.proxy.refuse(/^RunInstances$/, 'InvalidParameterValue')
    const { child, ended } = box.start([box.prefix[0], 'warmup', '--provider', 'aws'])
    child.stdin.end()
    const told = new Promise((resolve) => child.stderr.on('data', (text) => String(text).includes('rolling back') && resolve(null)))
    world.proxy.inject(async ({ action }) => void (action === 'DeleteKeyPair' && (await told)))
    expect((await ended).err).toMatch(/rolling back, because .*InvalidParameterValue.*\n.*no resources remain/)
  })

  it('restores the SSH rule with a heartbeat', async () => {
    await warmup()
    const group = async () => (await world.ec2.describeSecurityGroups()).SecurityGroups.find((one) => one.GroupName.startsWith('leasehold'))
    const { GroupId, IpPermissions } = await group()
    await world.ec2.revokeSecurityGroupIngress({ GroupId, IpPermissions })
    expect((await group()).IpPermissions).toEqual([])
    await box.cli(['heartbeat', box.id])
    expect((await group()).IpPermissions).toEqual(IpPermissions)
  })
})
