/** The application `shop` drops the release `db`. Its own release `api` stays, and so does the application `other`. */
import { describe, expect, it } from 'vitest'
import { getPlan } from '../../../src/engine/admin/index.ts'
import { defaultLimits } from '../../../src/model/sweep/limits.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'

const ended = (state = 'failed') => ({ state, desiredState: 'shutdown' })
const once = { restart_policy: { condition: 'on-failure' } }
const stack = (services, more = {}) =>
  JSON.stringify({
    services: Object.fromEntries(Object.entries(services).map(([name, one]) => [name, { image: 'app:1', ...one }])),
    ...more,
  })
const shared = (services) => stack(services, { networks: { link: { external: true } }, volumes: { data: {} } })
const linked = { networks: ['link'] }
const policy = { prune: true, pruneResources: true }

const deployed = async (api = { app: {} }, db = {}) => {
  const files = {
    'shop.releases.yaml': releaseFile({ db: {} }),
    'other.releases.yaml': releaseFile({ other: {} }),
    'db.yml': shared({ app: { ...linked, ...db } }),
    'other.yml': shared({ near: linked, far: {} }),
  }
  const w = await pruneWorld({ apps: [], files })
  await w.byHand('network', { Name: 'link', Driver: 'overlay' })
  w.declare(...['shop', 'other'].map((name) => ({ name, policy, more: { allow: { networks: ['link'] } } })))
  await w.pass()
  w.repo.commit({ 'shop.releases.yaml': releaseFile({ db: {}, api: {} }), 'api.yml': stack(api) })
  await w.pass()
  return {
    ...w,
    why: async () => (await w.prune().service.explain('db_app'))[0]?.why,
    override: (name) => w.prune().service.letPass(name, { actor: root, reason: 'it is meant' }),
    /** @returns the replicas of the database one grace period later */
    async fail(name, tasks = [ended()]) {
      w.fake.tasks.set(name, tasks)
      await w.pass()
      return w.replicas('db_app')
    },
    async drop() {
      w.repo.commit({ 'shop.releases.yaml': releaseFile({ api: {} }) })
      await w.pass(2)
    },
  }
}

describe('a stopped database', { timeout: 120_000 }, () => {
  it.each([
    ['its volume', { volumes: ['data:/data'] }, [undefined, 1]],
    ['its port', { ports: ['5432:5432'] }, [undefined, 1]],
    ['nothing', {}, [1, undefined]],
  ])('is replaced under pruneFirst despite a failing client only if the successor takes something: %s', async (_, db, replicas) => {
    const w = await deployed({ app: {} }, db)
    w.declare(
      ...['shop', 'other'].map((name) => ({ name, policy: { ...policy, pruneFirst: true }, more: { allow: { networks: ['link'] } } })),
    )
    await w.pass()
    w.repo.commit({ 'db.yml': shared({ main: { ...linked, ...db } }) })
    await w.pass(2)
    expect(w.replicas('db_app')).toBe(0)
    w.fake.tasks.set('other_near', [ended()])
    await w.restart()
    await w.pass(3)
    expect([w.replicas('db_app'), w.replicas('db_main')]).toEqual(replicas)
  })

  it('is restored for another application on its network, and is not stopped again by an unrelated commit', async () => {
    const w = await deployed()
    await w.drop()
    await w.restart()
    expect(await w.fail('other_near')).toBe(1)
    w.fake.tasks.clear()
    w.repo.commit({ 'other.txt': 'unrelated' })
    await w.pass(3)
    const { removals } = await getPlan(w.context, root, (await w.sweep()).plan.id)
    expect([w.replicas('db_app'), removals[0].why]).toEqual([1, mentions('other_near', 'restored')])
    expect((await w.override('other')).services).toEqual(['other_near'])
    await w.approve()
    await w.pass()
    expect(await w.fail('other_near')).toBeUndefined()
  })

  it.each([
    ['an approval', (w) => w.approve()],
    [
      'an update that is slow to start',
      async (w) => {
        w.repo.commit({ 'other.yml': shared({ near: { ...linked, image: 'app:2' }, far: {} }) })
        expect(await w.fail('other_near', [{ state: 'starting' }])).toBe(1)
      },
    ],
  ])('is restored again if the same service fails after %s', async (_, retry) => {
    const w = await deployed()
    await w.drop()
    await w.fail('other_near', [ended(), ended(), {}])
    await retry(w)
    expect([await w.fail('other_near', [ended(), ended(), ended(), {}]), await w.fail('other_near')]).toEqual([0, 1])
  })

  it.each([
    ['the reverted template', true, undefined],
    ['the recorded template', false, 1],
  ])('is restored after a bad commit and its revert only for failures of the recorded template: %s', async (_, old, replicas) => {
    const w = await deployed()
    await w.drop()
    for (const image of ['app:bad', 'app:1']) {
      w.repo.commit({ 'other.yml': shared({ near: { ...linked, image }, far: {} }) })
      await w.prune().service.apply('other', { actor: root })
      await w.pass(1, 20_000)
    }
    await w.fail('other_near', [{ ...ended(), old }, { ...ended(), old }, {}])
    await w.pass(2)
    expect(w.replicas('db_app')).toBe(replicas)
  })

  it('is deleted although a service on another network fails, and one of two replicas is replaced', async () => {
    const w = await deployed({ app: { deploy: { replicas: 2 } } })
    await w.drop()
    expect(await w.fail('api_app', [ended(), {}, {}])).toBe(0)
    expect(await w.fail('other_far')).toBeUndefined()
  })

  it('is restored for services that exit with status 0, of which only the known server is restarted', async () => {
    const w = await deployed({ worker: { deploy: once }, server: { deploy: once, ports: ['80:80'] } })
    await w.drop()
    const restarts = () => ['api_worker', 'api_server'].map((name) => w.service(name).spec.TaskTemplate.ForceUpdate ?? 0)
    w.fake.tasks.set('api_server', [ended('complete')])
    expect(await w.fail('api_worker', [ended('complete')])).toBe(1)
    await w.fail('db_app', [{ state: 'starting' }])
    expect(restarts()).toEqual([0, 0])
    await w.fail('db_app', [{}])
    await w.fail('api_server', [{}])
    expect([restarts(), await w.why()]).toEqual([[0, 1], mentions('docker service update --force api_worker')])
  })

  it('is restored for a service that an override did not cover', async () => {
    const w = await deployed({ app: {}, exporter: {} })
    w.fake.tasks.set('api_exporter', [ended()])
    await w.drop()
    expect((await w.override('shop')).services).toEqual(['api_exporter'])
    await w.pass()
    expect([w.replicas('db_app'), await w.fail('api_app')]).toEqual([0, 1])
  })
})

describe('a service that was down before the drop', { timeout: 120_000 }, () => {
  it.each([
    ['blocks nothing', {}, {}, undefined],
    ['blocks a service with an anonymous volume', { volumes: ['/data'] }, {}, 1],
    ['blocks if the commit changes it', {}, { image: 'app:2' }, 1],
  ])('%s', async (_, db, app, replicas) => {
    const w = await deployed(undefined, db)
    await w.fail('api_app')
    w.repo.commit({ 'api.yml': stack({ app }) })
    await w.drop()
    await w.pass()
    expect(w.replicas('db_app')).toBe(replicas)
  })

  it('blocks a volume until it recovers', async () => {
    const w = await volumeWorld({ files: { 'db.releases.yaml': releaseFile({ db: {}, api: {} }), 'api.yml': stack({ app: {} }) } })
    w.fake.tasks.set('api_app', [ended()])
    w.declare({ name: 'db', policy: { ...policy, pruneVolumes: true } })
    await w.pass()
    w.repo.commit({ 'db.releases.yaml': releaseFile({ api: {} }) })
    await w.pass(3)
    expect([w.names('db_'), w.a.names(), (await w.sweep()).items[0].why]).toEqual([[], ['db_data'], mentions('api_app', 'override db')])
    w.fake.tasks.clear()
    await w.pass(2)
    expect(w.a.names()).toEqual([])
  })
})

describe('unused configs', { timeout: 120_000 }, () => {
  const both = (text) => ({ 'a.yml': text, 'b.yml': text })
  const withConfigs = async (services, limits = defaultLimits) => {
    const configured = stack({ app: { configs: ['conf'] }, old: {} }, { configs: { conf: { file: 'conf.txt' } } })
    const files = { 'shop.releases.yaml': releaseFile({ a: {}, b: {} }), ...both(configured) }
    const w = await pruneWorld({ apps: [{ name: 'shop', policy }], files, pruning: { limits } })
    w.repo.commit(both(stack({ app: {}, old: {} })))
    await w.pass()
    w.repo.commit(both(stack({ app: { image: 'app:2' }, ...services })))
    await w.pass(3)
    expect(w.wire.deleted.toSorted()).toEqual(['a_conf', 'b_conf'])
    return w
  }

  it('count towards no limit', async () => {
    const w = await withConfigs({ old: {} }, { ...defaultLimits, perDay: 1 })
    w.repo.commit({ 'a.yml': stack({ app: { image: 'app:2' } }) })
    await w.pass(3)
    expect(w.wire.deleted).toContain('a_old')
  })

  it('do not join the plan in which services of their releases wait', async () => {
    const w = await withConfigs({})
    expect((await w.sweep()).plan.why).toContain('2 of 3')
  })
})
