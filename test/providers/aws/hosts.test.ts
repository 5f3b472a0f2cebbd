/** Mac dedicated hosts, through the engine. */
import { execFileSync } from 'node:child_process'
import { afterEach, describe, expect, it } from 'vitest'
import { addBackend, addHold, createProject, deleteBackend, deleteProject, listFindings } from '../../../src/engine/admin/index.ts'
import { allocateHost, listHosts, releaseHost } from '../../../src/engine/hosts/requests.ts'
import { accessTo, createLease, getLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { sweepSettings } from '../../../src/model/settings/sweep.ts'
import { context as callContext } from '../../../src/plugin/conformance/request.ts'
import { fakeHosts } from '../../support/aws/hosts.ts'
import { errorReply } from '../../support/aws/query.ts'
import { withAws } from '../../support/aws/suite.ts'
import { sqliteDatabase } from '../../support/databases.ts'
import { drain, runSweep } from '../../support/drain.ts'
import { elapse, elapseUntil } from '../../support/elapse.ts'
import { manualEngine, root } from '../../support/engine.ts'
import { setClock } from '../../support/stores.ts'
import { awsWorld } from './support.ts'

const mac = { type: 'mac2.metal', zone: 'us-east-1a' }
const releasing = { LEASEHOLD_AWS_ORPHAN_SWEEP_DELETE: 'on', LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE: 'on' }

withAws('Mac hosts', () => {
  let close: () => Promise<void>
  afterEach(() => close())

  const open = async (environment: Record<string, string> = releasing, settings = {}) => {
    const world = await awsWorld({ macHosts: true, marginSeconds: 0, ...settings })
    const denied = new Set<string>()
    world.proxy.inject(({ action }) => (denied.has(action) ? errorReply(action, 403, 'UnauthorizedOperation') : undefined))
    const hosts = fakeHosts(world.proxy)
    const database = sqliteDatabase()
    const store = await database.open()
    close = async () => {
      await store.close()
      await database.drop()
      await world.dispose()
    }
    await setClock(store, Date.now())
    const sweeps = () => sweepSettings(environment, { name: 'aws', sweepIntervalSeconds: 1e6 }, false).settings
    const engine = await manualEngine(store, world.provider, { sweeps })
    const { context } = engine
    await store.write(({ db }) => db.deleteFrom('cleanups').execute())
    await store.write(({ db }) => db.deleteFrom('backends').execute())
    await addBackend(context, root, { name: 'ec2', provider: 'aws', config: world.config })
    const pass = async (minutes: number, steps = 1) => {
      for (let step = 0; step < steps; step++) {
        await elapse(store, minutes * 60_000)
        await drain(engine)
      }
    }
    const view = async () => (await listHosts(context, root, { all: true }))[0]
    return {
      ...world,
      hosts,
      denied,
      engine,
      context,
      pass,
      view,
      sent: (action: string) => world.proxy.calls.filter((call) => call.action === action).length,
      findings: async () => (await listFindings(context, root, { limit: 100 })).filter(({ state }) => state === 'open'),
      async allocate() {
        await allocateHost(context, root, mac)
        await elapseUntil(engine, 5000, 'the host is allocated', async () => (await view()).state !== 'allocating')
        return view()
      },
      async age() {
        for (const host of hosts) host.isOld = true
        await pass(24 * 60 + 5)
      },
      async lease() {
        const input = { machine: { type: mac.type }, sshPublicKey: sshKeyPair(Buffer.alloc(32)).publicKey }
        const { id } = (await createLease(context, root, { ...input, ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })).lease
        await elapseUntil(engine, 5000, 'the lease is settled', async () => (await getLease(context, root, id)).state !== 'provisioning')
        return getLease(context, root, id)
      },
    }
  }

  it('allocates one host although responses are lost, and a sweep finds nothing wrong with it', async () => {
    const one = await open()
    let lost = 0
    const create = one.provider.create.bind(one.provider)
    one.provider.create = async (...given) => {
      const outcome = await create(...given)
      return lost++ < 6 ? { kind: 'uncertain', message: 'connection reset', resource: null } : outcome
    }
    expect(await one.allocate()).toMatchObject({ ...mac, state: 'available', cloudID: one.hosts[0].id })
    expect([one.sent('AllocateHosts'), one.hosts.length]).toEqual([6, 1])
    for (let round = 0; round < 3; round++) {
      await one.pass(30)
      await runSweep(one.engine, root)
    }
    expect([await one.findings(), (await one.view()).state]).toEqual([[], 'available'])
  })

  it.each([
    [{ macHosts: false }, mac, /set macHosts=true/],
    [{}, { ...mac, type: 't3.micro' }, /not a Mac instance type/],
    [{}, { ...mac, zone: 'eu-west-1a' }, /not a zone of us-east-1/],
  ])('allocates nothing with %j and %j', async (settings, input, message) => {
    const one = await open(releasing, settings)
    await expect(allocateHost(one.context, root, input)).rejects.toThrow(message)
    expect(await listHosts(one.context, root, { all: true })).toEqual([])
  })

  it.each(['released', 'held'])(
    'reports a host after three idle and releasable days with automatic release off, until it is %s',
    async (how) => {
      const one = await open({})
      const { id } = await one.allocate()
      await one.age()
      await one.pass(3 * 24 * 60 - 30)
      expect(await one.findings()).toEqual([])
      await one.pass(60)
      expect(await one.findings()).toMatchObject([{ code: 'host-idle', disposition: 'review', target: { id } }])
      if (how === 'released') await releaseHost(one.context, root, id)
      else await addHold(one.context, root, { targetType: 'instance', targetID: id, reason: 'for the release build' })
      await one.pass(5, 3)
      expect([await one.findings(), one.sent('ReleaseHosts')]).toEqual([[], how === 'released' ? 1 : 0])
    },
  )

  it('runs one lease at a time on a host, and never allocates one for a lease', async () => {
    const one = await open()
    const noHost = { state: 'failed', failureError: expect.stringContaining('leasehold admin hosts allocate') }
    expect(await one.lease()).toMatchObject(noHost)
    const host = await one.allocate()
    const lease = await one.lease()
    const { request, userData } = one.proxy.instances.get(lease.cloudID)
    expect([lease.state, request.get('Placement.HostId')]).toEqual(['active', host.cloudID])
    const { access } = await accessTo(one.context, root, lease.id)
    expect(access).toMatchObject({ user: 'ec2-user', folder: '/Users/ec2-user/work' })
    expect(userData).toContain(access.hostKey)
    execFileSync('sh', ['-n'], { input: userData })
    expect(await one.lease()).toMatchObject(noHost)
    await expect(releaseHost(one.context, root, host.id)).rejects.toMatchObject({ code: 'in_use' })
    expect(one.hosts).toHaveLength(1)
  })

  describe('automatic release', () => {
    it('waits for the first 24 hours, and leaves a receipt', async () => {
      const one = await open()
      const host = await one.allocate()
      one.hosts[0].isOld = true
      await one.pass(23 * 60)
      expect([one.sent('ReleaseHosts'), (await one.view()).releaseAt]).toEqual([0, host.releasableAt])
      await one.pass(35, 3)
      expect([one.hosts[0].state, (await one.view()).state]).toEqual(['released', 'released'])
      expect(await readReceipt(one.context, root, host.id)).toMatchObject({ whole: true })
    })

    it('waits a whole grace period after the last lease', async () => {
      const one = await open()
      await one.allocate()
      await one.pass(23 * 60)
      const lease = await one.lease()
      one.hosts[0].isOld = true
      await one.pass(60, 2)
      await releaseLease(one.context, root, lease.id, {})
      await one.pass(5, 3)
      expect(one.sent('ReleaseHosts')).toBe(0)
      await one.pass(5, 4)
      expect(one.hosts[0].state).toBe('released')
    })

    it.each([
      ['its own switch is off', { LEASEHOLD_AWS_ORPHAN_SWEEP_DELETE: 'on' }, () => {}],
      ['sweeps only report', { LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE: 'on' }, () => {}],
      ["someone else's instance is on it", releasing, ({ hosts }) => (hosts[0].foreign = 'i-0123')],
      ['it is being scrubbed', releasing, ({ hosts }) => (hosts[0].state = 'pending')],
      ['it was retagged', releasing, ({ hosts }) => (hosts[0].tags.leasehold_ref = 'aaaaaaaaaaaa')],
      ['it cannot be read', releasing, (one) => (one.provider.read = async () => ({ kind: 'unknown', error: 'timeout' }))],
      ['it is held', releasing, ({ context }, { id }) => addHold(context, root, { targetType: 'instance', targetID: id, reason: 'mine' })],
    ])('keeps a host if %s', async (_why, environment, change) => {
      const one = await open(environment)
      await change(one, await one.allocate())
      await one.age()
      await one.pass(30, 3)
      expect(one.sent('ReleaseHosts')).toBe(0)
    })

    describe('that was ordered before the settings changed', () => {
      /** EC2 refuses the first release as too early, which leaves the removal open. */
      const ordered = async (change: Record<string, string>) => {
        const environment = { ...releasing }
        const one = await open(environment)
        const host = await one.allocate()
        await one.pass(25 * 60)
        expect([one.sent('ReleaseHosts'), (await one.view()).state]).toEqual([1, 'releasing'])
        Object.assign(environment, change)
        await one.age()
        await one.pass(30, 2)
        return { one, host, environment }
      }

      it.each([
        ['LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE', /blocked by the switch/],
        ['LEASEHOLD_AWS_ORPHAN_SWEEP_DELETE', /blocked by the sweep mode/],
      ])('waits while %s is off, and continues when it is on', async (name, detail) => {
        const { one, environment } = await ordered({ [name]: 'off' })
        expect([one.sent('ReleaseHosts'), (await one.view()).detail]).toEqual([1, expect.stringMatching(detail)])
        Object.assign(environment, releasing)
        await one.pass(2, 2)
        expect((await one.view()).state).toBe('released')
      })

      it('does not block a requested release', async () => {
        const { one, host } = await ordered({ LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE: 'off' })
        await releaseHost(one.context, root, host.id)
        await one.pass(2, 2)
        expect((await one.view()).state).toBe('released')
        expect(await readReceipt(one.context, root, host.id)).toMatchObject({ whole: true })
      })
    })

    it('reports a host with copied tags, and never releases it', async () => {
      const one = await open()
      await one.allocate()
      one.hosts.push({ ...one.hosts[0], id: 'h-0123456789abcdef0', token: 'console' })
      await one.age()
      for (let round = 0; round < 3; round++) {
        await one.pass(30)
        await runSweep(one.engine, root)
      }
      expect(one.hosts.map(({ state }) => state)).toEqual(['released', 'available'])
      expect(JSON.stringify(await one.findings())).toContain('h-0123456789abcdef0')
      await expect(releaseHost(one.context, root, 'h-0123456789abcdef0')).rejects.toMatchObject({ code: 'not_found' })
    })
  })

  it('blocks the deletion of its project until it is released', async () => {
    const one = await open({})
    await createProject(one.context, root, 'ios')
    await addBackend(one.context, root, { project: 'ios', name: 'macs', provider: 'aws', config: one.config })
    await allocateHost(one.context, root, { ...mac, project: 'ios', backend: 'macs' })
    await elapseUntil(one.engine, 5000, 'the host is allocated', async () => (await one.view()).state !== 'allocating')
    const { cloudID } = await one.view()
    await expect(deleteProject(one.context, root, 'ios')).rejects.toThrow(cloudID)
    await releaseHost(one.context, root, cloudID)
    expect((await deleteProject(one.context, root, 'ios')).deletedAt).not.toBeNull()
  })

  it('schedules a requested release for the end of the first 24 hours, without a failure', async () => {
    const one = await open({})
    const host = await one.allocate()
    await expect(deleteBackend(one.context, root, 'ec2')).rejects.toThrow(host.cloudID)
    await releaseHost(one.context, root, host.cloudID)
    await deleteBackend(one.context, root, 'ec2')
    await one.pass(60, 3)
    expect(await one.view()).toMatchObject({ state: 'releasing', detail: expect.stringContaining('at least 24 hours') })
    expect([one.sent('ReleaseHosts'), await one.findings()]).toEqual([1, []])
    await one.age()
    await one.pass(1)
    expect((await one.view()).state).toBe('released')
  })

  it('keeps a labelled host available for leases, and releases it once the label is removed', async () => {
    const one = await open()
    await one.allocate()
    one.hosts[0].tags.DoNotDelete = 'true'
    await one.age()
    expect(await one.view()).toMatchObject({ state: 'available', releaseAt: null, detail: expect.stringContaining('DoNotDelete') })
    expect(await one.findings()).toMatchObject([{ code: 'kept', message: expect.stringContaining('The host is billed') }])
    delete one.hosts[0].tags.DoNotDelete
    await one.pass(6, 2)
    expect([(await one.view()).state, await one.findings()]).toEqual(['released', []])
  })

  it('ends the record of a host that someone else released', async () => {
    const one = await open({})
    await one.allocate()
    one.hosts[0].state = 'released'
    await one.pass(10, 2)
    expect([(await one.view()).state, one.sent('ReleaseHosts')]).toEqual(['released', 0])
  })

  it('doctor tries what it safely can of the host permissions, and names the rest', async () => {
    const one = await open()
    const doctor = async () => (await one.provider.doctor(one.config, callContext())).map(({ message }) => message).join('\n')
    expect(await doctor()).toMatch(/RunInstances on a dedicated host could not be confirmed/)
    await one.allocate()
    one.hosts[0].isOld = true
    // The provider of this test has another installation id than its engine.
    one.hosts[0].tags.leasehold_installation = 'testinst'
    const said = await doctor()
    expect(said).toMatch(/ReleaseHosts could not be confirmed.*was not denied[^]*AllocateHosts was not tried/)
    expect(said).not.toMatch(/every permission|RunInstances on a dedicated host/)
    one.denied.add('ReleaseHosts')
    expect(await doctor()).toMatch(/ReleaseHosts could not be confirmed.*was refused/)
    const named = one.proxy.calls.filter(({ action }) => action === 'ReleaseHosts').map(({ params }) => params.get('HostId.1'))
    expect(new Set(named)).toEqual(new Set(['h-00000000000000000']))
    expect([one.sent('AllocateHosts'), one.hosts[0].state, one.running()]).toEqual([1, 'available', []])
  })
})
