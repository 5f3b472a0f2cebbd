/** The engine with the `aws` provider, on moto. */
import { randomBytes } from 'node:crypto'
import { afterEach, expect, it } from 'vitest'
import { addBackend, addHold, createFleet, listFindings, listFleets, removeHold, scaleFleet } from '../../../src/engine/admin/index.ts'
import { setMonthlyCap } from '../../../src/engine/admin/access/projects.ts'
import { createPricer } from '../../../src/engine/cost/pricer.ts'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { createLease, getLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { hex } from '../../../src/lib/ids.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { context as callContext } from '../../../src/plugin/conformance/request.ts'
import { discardNow } from '../../keeping/support.ts'
import { lostAnswers, marketsUntilFallback, refuseSpot } from '../../support/aws/spot.ts'
import { withAws } from '../../support/aws/suite.ts'
import { sqliteDatabase } from '../../support/databases.ts'
import { drain, runSweep } from '../../support/drain.ts'
import { elapse, elapseUntil } from '../../support/elapse.ts'
import { manualEngine, root } from '../../support/engine.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'
import { awsWorld } from './support.ts'

const sshPublicKey = sshKeyPair(randomBytes(32)).publicKey

withAws('leases on aws', () => {
  let close: () => Promise<void>
  afterEach(() => close())

  const open = async (settings = {}) => {
    const world = await awsWorld({ marginSeconds: 120, ...settings })
    const database = sqliteDatabase()
    const store = await database.open()
    close = async () => {
      await store.close()
      await database.drop()
      await world.dispose()
    }
    const engine = await manualEngine(store, world.provider, { sweeps: sweepsAs({ mode: 'delete', graceMs: 1000 }) })
    const { context } = engine
    await store.write(({ db }) => db.deleteFrom('cleanups').execute())
    await store.write(({ db }) => db.deleteFrom('backends').execute())
    await addBackend(context, root, { name: 'ec2', provider: 'aws', config: world.config })
    const view = (id: string) => getLease(context, root, id)
    const when = async (id: string, holds: (lease) => boolean, stepMs = 5000) => {
      await elapseUntil(engine, stepMs, `lease ${id} reaches its state`, async () => holds(await view(id)))
      return view(id)
    }
    const start = async (input = {}) =>
      (
        await createLease(context, root, {
          createAttemptID: `cat_${hex(16)}`,
          sshPublicKey,
          ttlSeconds: 86_400,
          idleTimeoutSeconds: 86_400,
          ...input,
        })
      ).lease
    return {
      ...world,
      engine,
      view,
      when,
      start,
      lease: async (input = {}) => when((await start(input)).id, ({ state }) => state !== 'provisioning'),
      async release(id: string) {
        await releaseLease(context, root, id, {})
        return when(id, ({ cleanup }) => cleanup.state === 'gone')
      },
      async sweep(times = 1) {
        for (let round = 1; ; round++) {
          await elapse(store, 1_000_000)
          const [report] = await runSweep(engine, root)
          await drain(engine)
          if (round === times) return report
        }
      },
      findings: async () => (await listFindings(context, root, { limit: 100 })).filter(({ state }) => state === 'open'),
      deletes: () =>
        world.proxy.calls
          .filter(({ action, accessKey }) => accessKey !== 'console' && /^(Terminate|Delete|Release|Cancel)/.test(action))
          .map(({ action }) => action),
    }
  }

  it('deletes every member with one call for each that no cascade removes, and keeps the security group', async () => {
    const w = await open({ elasticIp: true, spot: true, visibilitySeconds: 300 })
    const lease = await w.lease()
    expect([lease.state, (await w.leftovers()).length]).toEqual(['active', 5])
    const { releasedAt, cleanup } = await w.release(lease.id)
    expect(Date.parse(cleanup.goneAt) - Date.parse(releasedAt)).toBeLessThan(300_000)
    expect([await w.leftovers(), await w.findings()]).toEqual([[], []])
    expect(w.deletes()).toEqual(['TerminateInstances', 'ReleaseAddress', 'DeleteKeyPair'])
    expect((await w.ec2.describeSecurityGroups()).SecurityGroups.map(({ GroupName }) => GroupName).join()).toContain('leasehold-ssh-')
  })

  it('deletes a machine that lost a tag after a discard, and refuses its clone', async () => {
    const w = await open()
    const { id, cloudID } = await w.lease()
    await w.ec2.deleteTags({ Resources: [cloudID], Tags: [{ Key: 'leasehold_mac' }] })
    const clone = await w.copy(cloudID)
    await w.sweep()
    await releaseLease(w.engine.context, root, id, {})
    const { cleanup } = await w.when(id, (lease) => lease.cleanup.state === 'failed')
    expect([cleanup.error, w.running().length]).toEqual([expect.stringContaining('its leasehold_mac tag is missing'), 2])
    const finding = (await w.findings()).find(({ target }) => target.id.endsWith(clone))
    for (const key of [`aws/us-east-1/${clone}`, finding.id]) await expect(discardNow(w, key)).rejects.toThrow('may be a clone')
    await discardNow(w, id)
    await w.when(id, (lease) => lease.cleanup.state === 'gone')
    await w.sweep(3)
    expect(w.running().map((one) => w.proxy.instances.get(clone) === one)).toEqual([true])
  })

  it('refills a pool after its image was replaced under the same name', async () => {
    const w = await open({ image: 'self/ci-base*' })
    // moto gives the images that it creates no usable architecture or root device type.
    w.proxy.inject(({ action }, forward) => {
      if (action !== 'DescribeImages') return undefined
      const usable = '<architecture>x86_64</architecture><rootDeviceType>ebs</rootDeviceType><imageId>'
      const corrected = (xml) => xml.replace(/<(architecture|rootDeviceType)>[^<]*<\/\1>/g, '').replaceAll('<imageId>', usable)
      return forward().then((reply) => ({ ...reply, body: corrected(reply.body) }))
    })
    const source = await w.launch({ Name: 'builder' })
    const bake = async () => (await w.ec2.createImage({ InstanceId: source, Name: 'ci-base' })).ImageId
    const first = await bake()
    const fillsTo = (size) =>
      elapseUntil(w.engine, 5000, 'the pool fills', async () => (await listFleets(w.engine.context, root))[0].ready === size)
    await createFleet(w.engine.context, root, { name: 'ci', size: 1, backend: 'ec2' })
    await fillsTo(1)
    await w.ec2.deregisterImage({ ImageId: first })
    w.proxy.refuse(/^RunInstances$/, 'InvalidAMIID.NotFound', { when: ({ params }) => params.get('ImageId') === first })
    const second = await bake()
    const before = w.proxy.calls.length
    await scaleFleet(w.engine.context, root, 'ci', { size: 2 })
    await fillsTo(2)
    const launches = w.proxy.calls.slice(before).filter(({ action }) => action === 'RunInstances')
    expect(launches.map(({ params }) => params.get('ImageId'))).toEqual([first, second])
    expect(new Set(launches.map(({ params }) => params.get('ClientToken'))).size).toBe(1)
  })

  it.each([
    ['the name still means the rejected image', 400, 'rejected'],
    ['the failure does not prove that nothing was created', 500, 'uncertain'],
  ])('sends no second launch if %s', async (_, status, kind) => {
    const w = await open()
    w.proxy.refuse(/^RunInstances$/, 'InvalidAMIID.NotFound', { status })
    expect(await w.provider.create(w.request(), callContext())).toMatchObject({ kind })
    expect(w.proxy.calls.filter(({ action }) => action === 'RunInstances')).toHaveLength(1)
  })

  it('falls back over zones, types and regions with a new token each, and remembers where capacity was lacking', async () => {
    const w = await open({ regions: 'us-east-1,us-east-2', zones: 'us-east-1a,us-east-1b' })
    w.proxy.refuse(/^RunInstances$/, 'InsufficientInstanceCapacity', { status: 500, when: ({ region }) => region === 'us-east-1' })
    const launches = () => w.proxy.calls.filter(({ action }) => action === 'RunInstances').map(({ params }) => params.get('ClientToken'))
    expect(await w.lease()).toMatchObject({ state: 'active', location: 'us-east-2' })
    expect(new Set(launches()).size).toBe(7)
    expect(await w.lease()).toMatchObject({ state: 'active', location: 'us-east-2' })
    expect(launches()).toHaveLength(8)
    await elapseUntil(w.engine, 5000, 'the key pairs of the rejected attempts are deleted', async () => (await w.leftovers()).length === 0)
  })

  const openNew = async (settings) => {
    const w = await open({ spot: true, spotFallback: true, ...settings })
    w.proxy.useNewAccount()
    return w
  }

  it.each(lostAnswers)('gets one on-demand instance for a refused spot request, and leaves nothing, if %s is lost', async (lost) => {
    const w = await openNew({ elasticIp: true, visibilitySeconds: 10 })
    const markets = refuseSpot(w.proxy, lost)
    const lease = await w.when((await w.start()).id, ({ state }) => state !== 'provisioning', 20_000)
    expect(lease).toMatchObject({ state: 'active', spotFallback: true })
    expect(markets()).toEqual(marketsUntilFallback(lost))
    await elapseUntil(w.engine, 20_000, 'only one group is left', async () => (await w.leftovers()).length === 5)
    await w.release(lease.id)
    expect([w.proxy.instances.size, await w.leftovers(), await w.findings()]).toEqual([1, [], []])
  })

  it('keeps a spot instance whose answer was lost, although every repeat is refused', async () => {
    const w = await openNew()
    const restore = w.proxy.inject(({ action }) => {
      if (action !== 'RunInstances') return undefined
      restore()
      return 'lose-answer'
    })
    const markets = refuseSpot(w.proxy)
    const { state, spotFallback } = await w.lease()
    expect([state, spotFallback, markets(), w.proxy.instances.size]).toEqual(['active', undefined, ['spot'], 1])
  })

  it('fails a refused spot request by default', async () => {
    const w = await open({ spot: true, types: 't3.micro' })
    const markets = refuseSpot(w.proxy)
    expect([(await w.lease()).failureCode, markets()]).toEqual(['capacity', ['spot']])
  })

  it('advises spot=false if a policy denies a spot launch, and not for another launch', async () => {
    const w = await open()
    const message =
      'User: me is not authorized to perform: ec2:RunInstances on resource: x with an explicit deny in a service control policy'
    w.proxy.refuse(/^RunInstances$/, 'UnauthorizedOperation', { status: 403, message })
    expect((await w.lease({ machine: { spot: true } })).failureError).toMatch(/service control policy.*--set spot=false/)
    expect((await w.lease()).failureError).not.toContain('spot')
    const checks = await w.provider.doctor({ ...w.config, spot: true }, callContext())
    expect(checks.find(({ level }) => level === 'error').remedy).toContain('--set spot=false')
  })

  it("uses up no placement while a refused launch's Elastic IP is the account's last", async () => {
    const w = await openNew({ elasticIp: true })
    w.proxy.quotas.elasticIps = 1
    const markets = refuseSpot(w.proxy)
    expect([(await w.lease()).state, markets()]).toEqual(['active', marketsUntilFallback('no answer')])
  })

  it('pools and reuses a machine that fell back, and counts its on-demand price towards the cap', async () => {
    const w = await openNew({ spot: false })
    // The pool, its lease and the reused lease each have a machine.
    w.proxy.quotas.onDemand = 6
    const { context } = w.engine
    w.provider.price = async ({ choice }) => ({ perHour: choice.market === 'spot' ? 1 : 100, currency: 'USD' })
    refuseSpot(w.proxy)
    await createFleet(context, root, { name: 'ci', size: 1, backend: 'ec2', machine: { spot: true } })
    await elapseUntil(w.engine, 5000, 'the pool fills', async () => (await listFleets(context, root))[0].ready === 1)
    const [pooled] = w.running()
    expect(await w.lease({ fleet: 'ci', ttlSeconds: 600 })).toMatchObject({ cloudID: pooled.id, spotFallback: true })
    const request = { reuse: 'dev', machine: { spot: true } }
    const { id } = await w.lease(request)
    await createPricer(context).run()
    expect(await w.lease(request)).toMatchObject({ id, spotFallback: true, price: { perHour: 100 } })
    await setMonthlyCap(context, root, 'default', { amount: 1, currency: 'USD' })
    await elapse(context.store, 120_000)
    await createPricer(context).run()
    await expect(w.start()).rejects.toMatchObject({ code: 'cap_reached' })
  })

  it('deletes the key pair and address at once when a new instance was terminated by hand', async () => {
    const w = await open({ elasticIp: true, visibilitySeconds: 3000 })
    const lease = await w.lease()
    await w.ec2.terminateInstances({ InstanceIds: [lease.cloudID] })
    await w.release(lease.id)
    expect([await w.leftovers(), await w.findings()]).toEqual([[], []])
  })

  it('fails on a quota with one message and leaves nothing', async () => {
    const w = await open({ elasticIp: true })
    w.proxy.refuse(/^RunInstances$/, 'VcpuLimitExceeded')
    expect(await w.lease()).toMatchObject({ state: 'failed', failureCode: 'quota', failureError: expect.stringMatching(/Service Quotas/) })
    await elapseUntil(w.engine, 5000, 'the companions are deleted', async () => (await w.leftovers()).length === 0)
    expect(await w.findings()).toEqual([])
  })

  it('keeps the one instance of a launch whose answer was lost, even if the repeat is refused', async () => {
    const w = await open()
    const restore = w.proxy.inject(({ action }) => {
      if (action !== 'RunInstances') return undefined
      restore()
      w.proxy.refuse(/^RunInstances$/, 'VcpuLimitExceeded')
      return 'lose-answer'
    })
    const lease = await w.lease()
    expect([lease.state, w.running().map(({ id }) => id)]).toEqual(['active', [lease.cloudID]])
  })

  it.each(['ImportKeyPair', 'RunInstances'])('leaves nothing of a lease that is released after a lost answer to %s', async (lost) => {
    const w = await open()
    w.proxy.inject(({ action }) => (action === lost ? 'lose-answer' : undefined))
    const { id } = await w.start()
    await drain(w.engine)
    expect(await w.leftovers()).not.toEqual([])
    await releaseLease(w.engine.context, root, id, {})
    await elapseUntil(w.engine, 30_000, 'everything is deleted', async () => (await w.leftovers()).length === 0)
  })

  it('leaves nothing of a lease that is released while its launch is throttled', async () => {
    const w = await open({ elasticIp: true })
    w.proxy.refuse(/^RunInstances$/, 'RequestLimitExceeded', { status: 503 })
    const { id } = await w.start()
    await drain(w.engine)
    expect(await w.leftovers()).toHaveLength(2)
    await releaseLease(w.engine.context, root, id, {})
    await elapseUntil(w.engine, 30_000, 'everything is deleted', async () => (await w.leftovers()).length === 0)
  })

  it('reports an instance whose answer and tags were both lost, and does not call it absent', async () => {
    const w = await open()
    w.proxy.inject(({ action }) => (action === 'RunInstances' ? 'lose-answer' : undefined))
    const { id } = await w.start()
    await drain(w.engine)
    const [instance] = w.running()
    await w.ec2.deleteTags({ Resources: [instance.id], Tags: Object.keys(instance.tags).map((Key) => ({ Key })) })
    await releaseLease(w.engine.context, root, id, {})
    await elapseUntil(w.engine, 30_000, 'it is reported', async () => JSON.stringify(await w.findings()).includes(instance.id))
    expect([(await w.view(id)).cleanup.state === 'gone', w.running().length]).toEqual([false, 1])
  })

  it('moves the backstop for a hold, and deletes the instance once the hold is removed', async () => {
    const w = await open()
    const { id, cloudID } = await w.lease()
    const { context } = w.engine
    const hold = await addHold(context, root, { targetType: 'lease', targetID: id, reason: 'debugging' })
    await releaseLease(context, root, id, {})
    await elapseUntil(w.engine, 30_000, 'the backstop moves', async () => !('leasehold_backstop_0' in w.proxy.instances.get(cloudID).tags))
    expect(w.running()).toHaveLength(1)
    await removeHold(context, root, hold.id)
    await w.when(id, ({ cleanup }) => cleanup.state === 'gone', 30_000)
    expect(await w.leftovers()).toEqual([])
  })

  it('ends the lease of an instance that EC2 terminated, and deletes the rest', async () => {
    const w = await open({ elasticIp: true, spot: true })
    const { id, cloudID } = await w.lease()
    await w.ec2.terminateInstances({ InstanceIds: [cloudID] })
    await elapse(w.engine.context.store, 120_000)
    await createLeaseChecks(w.engine.context, 120_000).run()
    expect(await w.when(id, ({ cleanup }) => cleanup.state === 'gone', 30_000)).toMatchObject({ state: 'failed' })
    expect(await w.leftovers()).toEqual([])
  })

  it('reports a "Launch more like this" copy and never deletes it, while the original is deleted', async () => {
    const w = await open()
    const { id, cloudID } = await w.lease()
    const copy = await w.copy(cloudID)
    await w.sweep(2)
    await w.release(id)
    await w.sweep(4)
    expect(w.running().map((one) => one.id)).toEqual([copy])
    expect(w.deletes()).toEqual(['TerminateInstances', 'DeleteKeyPair'])
    expect(JSON.stringify(await w.findings())).toContain(copy)
  })

  it('deletes an orphan that only a client token binds, in a later sweep', async () => {
    const w = await open()
    const { id } = await w.start()
    // The launch takes effect only after the attempt has been closed as absent.
    let launchLate: () => Promise<unknown>
    w.proxy.inject(({ action }, forward) => {
      if (action !== 'RunInstances') return undefined
      launchLate = () => forward()
      return { status: 500, body: '' }
    })
    await drain(w.engine)
    const [{ KeyName }] = (await w.ec2.describeKeyPairs()).KeyPairs
    await releaseLease(w.engine.context, root, id, {})
    await elapseUntil(w.engine, 30_000, 'the attempt is closed', async () => (await w.leftovers()).length === 0)
    await w.ec2.importKeyPair({ KeyName, PublicKeyMaterial: Buffer.from(sshPublicKey) })
    await launchLate()
    await w.ec2.deleteKeyPair({ KeyName })
    expect(w.running()).toHaveLength(1)
    await w.sweep(4)
    expect(await w.leftovers()).toEqual([])
  })

  it.each([
    [
      'a failing region',
      (w) => w.proxy.refuse(/^Describe/, 'Unavailable', { status: 503, when: ({ accessKey }) => accessKey !== 'console' }),
    ],
    ['credentials of another account', (w) => w.useOtherAccount()],
  ])('takes %s as no proof of absence', async (_, disrupt) => {
    const w = await open()
    const [kept, released] = [await w.lease(), await w.lease()]
    const restore = disrupt(w)
    await releaseLease(w.engine.context, root, released.id, {})
    expect((await w.sweep(3)).outcome).not.toBe('clean')
    expect((await w.view(kept.id)).state).toBe('active')
    expect((await w.view(released.id)).cleanup.state).not.toBe('gone')
    expect(w.deletes()).toEqual([])
    restore()
    await w.when(released.id, ({ cleanup }) => cleanup.state === 'gone', 100_000)
    expect(w.running().map(({ id }) => id)).toEqual([kept.cloudID])
  })
})
