/** The commands of fleets against the real engine through its API. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { ExplanationView, FleetView, InstanceView, LeaseView } from '../../src/model/wire/index.ts'
import type { Store } from '../../src/store/store.ts'
import { makeBench, type Bench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { until } from '../support/until.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

describe('fleet', () => {
  const database = sqliteDatabase()
  let store: Store
  let bench: Bench
  let box: Sandbox
  beforeAll(async () => {
    store = await database.open()
    bench = await makeBench(store)
    await bench.api.listen({ host: '127.0.0.1', port: 0 })
    const { port } = bench.api.server.address() as { port: number }
    box = sandbox(`http://127.0.0.1:${port}`)
    box.environment['LEASEHOLD_TOKEN'] = bench.admin
  })
  afterAll(async () => {
    box.remove()
    await bench.close()
    await store.close()
    await database.drop()
  })
  const json = async <T>(...argv: string[]): Promise<T> => JSON.parse((await box.run([...argv, '--json'])).out) as T
  const fleetWhen = (is: (fleet: FleetView) => boolean): Promise<FleetView> =>
    until(async () => (await json<FleetView[]>('fleet', 'list')).find((one) => one.name === 'ci' && is(one)), 'the fleet gets there')

  it('is created, listed, leased from, scaled, paused, explained and deleted', async () => {
    const made = await box.run(['fleet', 'create', 'ci', '--size', '1', '--ttl', '1h', '--label', 'team=web'])
    expect(made).toMatchObject({ status: 0, out: expect.stringMatching(/ci.*default.*1 box.*local/) })
    expect(await fleetWhen((fleet) => fleet.ready === 1)).toMatchObject({
      state: 'running',
      size: 1,
      ttlSeconds: 3600,
      labels: { team: 'web' },
      createdBy: 'admin',
    })
    const [ready] = await json<InstanceView[]>('admin', 'instances')
    expect(ready).toMatchObject({ state: 'idle', fleet: 'ci', leaseID: null })
    expect(await json<ExplanationView>('explain', ready?.id ?? '')).toMatchObject({ verdict: 'tracked', reason: 'tracked.bound' })
    expect((await box.run(['explain', ready?.id ?? ''])).out).toContain('warm pool of fleet ci')
    expect((await box.run(['fleet', 'list'])).out).toMatch(/NAME .*READY[^]*ci +default +local +running +1 +1/)

    const lease = await json<LeaseView>('warmup', '--fleet', 'ci', '--slug', 'calm-otter')
    expect(lease).toMatchObject({ state: 'active', fleet: 'ci', instanceID: ready?.id })
    await fleetWhen((fleet) => fleet.ready === 1 && fleet.taken === 1)
    expect((await box.run(['status', 'calm-otter'])).out).toMatch(/fleet +ci/)

    expect((await box.run(['fleet', 'scale', 'ci', '2', '--pause'])).out).toMatch(/ci \(paused\): \d of 2/)
    expect(await json<ExplanationView>('explain', 'ci')).toMatchObject({ type: 'fleet', verdict: 'held', subject: 'fleet default/ci' })
    expect(await json<FleetView>('fleet', 'scale', 'ci', '--resume')).toMatchObject({ state: 'running', size: 2 })
    await fleetWhen((fleet) => fleet.ready === 2)

    const bad = (await json('fleet', 'boxes', 'ci')).find((one) => one.state === 'ready')
    expect(await box.run(['fleet', 'replace', 'ci', bad.name])).toMatchObject({ status: 0, out: expect.stringContaining(bad.name) })
    await fleetWhen((fleet) => fleet.ready === 2 && fleet.outdated + fleet.ending === 0)
    expect((await box.run(['fleet', 'boxes', 'ci'])).out).not.toContain(bad.name)
    expect((await bench.call('GET', '/v1/machines?kind=pool&limit=1')).body).toMatchObject({ machines: [{}], total: { count: 2 } })

    const deleted = await box.run(['fleet', 'delete', 'ci'])
    expect(deleted.out).toMatch(/2 boxes; draining until 1 .*leasehold explain ci --verbose/)
    await fleetWhen((fleet) => fleet.state === 'draining' && fleet.ready + fleet.ending === 0 && fleet.taken === 1)
    expect((await box.run(['warmup', '--fleet', 'ci'])).err).toMatch(/fleet "ci".*\(not_found\)/)
    expect((await box.run(['stop', 'calm-otter'])).status).toBe(0)
    expect(await json<FleetView[]>('fleet', 'list')).toEqual([])
    // Once the fleet is drained, its name can be reused.
    expect((await box.run(['fleet', 'create', 'ci', '--size', '0'])).status).toBe(0)
    expect((await box.run(['fleet', 'delete', 'ci'])).status).toBe(0)
  })

  it('explains a retained box, also by its slug through another address of the same database', async () => {
    await json('fleet', 'create', 'ci', '--size', '1', '--ttl', '1h')
    await fleetWhen((fleet) => fleet.ready === 1)
    const { id } = await json<LeaseView>('warmup', '--fleet', 'ci', '--slug', 'kept', '--keep')
    expect((await box.run(['explain', 'ci', '--verbose'])).out).not.toContain('Retained until')
    await json('stop', 'kept', '--retain')
    await json('fleet', 'delete', 'ci')
    await fleetWhen((fleet) => fleet.ready + fleet.coming + fleet.ending === 0)
    const { out } = await box.run(['explain', 'ci', '--verbose'])
    expect(out).toContain(`Retained until "leasehold stop ${id}"`)
    expect(out).not.toContain('expires unless')

    const stranger = await startCoordinator()
    expect(
      (await box.run(['stop', 'kept', '--url', stranger.url], { environment: { ...box.environment, LEASEHOLD_TOKEN: 'canary-token' } }))
        .status,
    ).toBe(4)
    await stranger.close()
    const { port } = bench.api.server.address() as { port: number }
    expect((await box.run(['stop', 'kept', '--url', `http://localhost:${port}`])).status).toBe(0)
    expect(await json<FleetView[]>('fleet', 'list')).toEqual([])
  })

  it('does not hand out a box that has died, but keeps one whose provider cannot be asked', async () => {
    await json('fleet', 'create', 'ci', '--size', '1')
    await fleetWhen((fleet) => fleet.ready === 1)
    const [dead] = await json('fleet', 'boxes', 'ci')
    bench.provider.refreshAccess = async ({ nativeId }) => {
      if (nativeId === dead.cloudID) return { warning: 'it is terminated' }
      throw new Error('no answer')
    }
    const { status, out, err } = await box.run(['warmup', '--fleet', 'ci', '--json'])
    delete bench.provider.refreshAccess
    expect([status, err.match(/another is taken/g)?.length]).toEqual([0, 1])
    expect(JSON.parse(out)).toMatchObject({ state: 'active', cloudID: expect.not.stringContaining(dead.cloudID) })
    await json('fleet', 'delete', 'ci')
    expect((await box.run(['stop', JSON.parse(out).id])).status).toBe(0)
    await until(async () => (await json('fleet', 'list')).length === 0, 'the fleet is drained')
  })

  it.each([
    [['fleet', 'create', 'ci'], '--size NUMBER'],
    [['fleet', 'create', 'ci', '--size', '-1'], 'whole number'],
    [['fleet', 'create', 'ci', '--size', '1001'], 'from 0 to 1000'],
    [['fleet', 'create', 'Not A Name', '--size', '1'], 'name: must be'],
    [['fleet', 'scale', 'ci'], '--pause or --resume'],
    [['fleet', 'scale', 'ci', 'many'], 'whole number'],
    [['fleet', 'scale', 'ci', '--pause', '--resume'], '--pause and --resume'],
    [['run', '--id', 'calm-otter', '--fleet', 'ci', '--', 'true'], '--fleet only applies'],
  ])('refuses %j', async (argv, why) => {
    const { status, err } = await box.run(argv)
    expect(status).toBe(2)
    expect(err).toContain(why)
  })

  it('reports an unknown fleet, a duplicate, and what blocks a deletion', async () => {
    expect(await box.run(['fleet', 'scale', 'none', '1'])).toMatchObject({
      status: 4,
      err: expect.stringContaining('no fleet "none"') as string,
    })
    expect((await box.run(['fleet', 'create', 'busy', '--size', '0'])).status).toBe(0)
    expect((await box.run(['fleet', 'create', 'busy', '--size', '0'])).err).toContain('has a fleet "busy"')
    expect((await box.run(['backend', 'remove', 'local'])).err).toMatch(/fleet.*busy/)
    const capped = await box.run(['fleet', 'create', 'long', '--size', '0', '--ttl', '24h'])
    expect(capped.err).toContain('--ttl 24h is above the cap of 22h and was set to 22h')
  })

  it('a user sees the fleets of its project alone and changes none', async () => {
    const user = await bench.token('user', 'other')
    const operator = await bench.token('operator', 'other')
    const { fleets } = (await bench.call<{ fleets: FleetView[] }>('GET', '/v1/fleets', undefined, { token: user })).body
    expect(fleets).toEqual([])
    const body = { name: 'theirs', size: 0 }
    expect((await bench.call('POST', '/v1/fleets', body, { token: user })).status).toBe(403)
    expect((await bench.call('POST', '/v1/fleets', body, { token: operator })).status).toBe(201)
    expect((await bench.call('PATCH', '/v1/fleets/busy?project=default', { size: 1 }, { token: operator })).status).toBe(404)
    const mine = (await bench.call<{ fleets: FleetView[] }>('GET', '/v1/fleets', undefined, { token: user })).body.fleets
    expect(mine).toMatchObject([{ name: 'theirs', project: 'other' }])
  })
})
