/** Commits whose harm automated sync can foresee, and routine ones that must need no person. The registry is simulated. */
import { describe, expect, it } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { graceMs, pruneWorld } from '../../support/prune-sweeps.ts'
import { releaseFile, toldOf } from '../../support/prune-world.ts'
import { advance } from '../../support/stores.ts'
import { until } from '../../support/until.ts'

const digest = (number: number) => `sha256:${String(number).repeat(64)}`
const pruning = { prune: true, pruneResources: true }

const world = async (services, policy = {}) => {
  const w = await pruneWorld({ apps: [], controller: { logins: () => async () => ({ kind: 'none' }) } })
  const tags = new Map([
    ['app:1', digest(1)],
    ['api:1', digest(3)],
  ])
  w.fake.registry = tags
  const write = (text: string) => w.repo.commit({ 'shop.yml': text })
  const push = async (next, more = {}) => {
    write(JSON.stringify({ services: next, ...more }))
    await w.pass()
  }
  write(typeof services === 'string' ? services : JSON.stringify({ services }))
  w.declare({ name: 'shop', policy })
  await w.pass()
  const shown = () => w.prune().service.application('shop')
  return {
    ...w,
    tags,
    write,
    push,
    shown,
    image: (name = 'shop_app') => w.service(name).spec.TaskTemplate.ContainerSpec.Image,
    ports: (name: string) => w.service(name)?.spec.EndpointSpec.Ports?.map((one) => one.PublishedPort),
    count: async (code: string) => (await toldOf(w.store, 'shop')).filter((one) => one === `application.${code}`).length,
    planText: async () => (await w.prune().service.plan('shop'))[0].plan.text,
    async apply(more = {}) {
      await w.prune().service.apply('shop', { actor: root, ...more })
      await w.settle()
      return (await shown()).ended
    },
  }
}

const [v1, v2] = [{ image: 'app:1' }, { image: 'app:2' }]

describe('an image that cannot be looked up', { timeout: 120_000 }, () => {
  it('is deployed once it exists, and a revert needs no registry', async () => {
    const w = await world({ app: v1 })
    await w.push({ app: v2 })
    await w.pass()
    expect([w.image(), (await w.shown()).error, await w.count('sync-waiting')]).toEqual([
      `app:1@${digest(1)}`,
      mentions('app:2', 'swarm apply shop'),
      1,
    ])
    w.tags.set('app:2', digest(2))
    await w.pass()
    expect([w.image(), (await w.shown()).error]).toEqual([`app:2@${digest(2)}`, null])
    w.tags.clear()
    await w.push({ app: v1 })
    expect(w.image()).toBe(`app:1@${digest(1)}`)
  })

  it('is deployed by an apply, whose plan says that the service may stop', async () => {
    const w = await world({ app: v1 })
    await w.push({ app: v2 })
    expect([await w.planText(), (await w.apply()).outcome, w.image()]).toEqual([mentions('may stop'), 'applied', 'app:2'])
  })

  it.each([
    ['was built on the nodes', { image: 'local:1' }, [{}], v2],
    ['is down', v1, [{ state: 'failed' }], v2],
    ['comes from another registry', v1, [{}], { image: 'corp.example/app:2' }],
  ])('does not wait if the service %s', async (_, before, tasks, after) => {
    const w = await world({ app: before })
    w.fake.tasks.set('shop_app', tasks)
    await w.push({ app: after })
    expect(w.image()).toBe(after.image)
  })
})

describe('an apply with pull', { timeout: 120_000 }, () => {
  it('writes only the services whose tag has moved, and nothing after a failed lookup', async () => {
    const w = await world({ app: v1, api: { image: 'api:1' } })
    const { version } = w.service('shop_api')
    expect((await w.apply({ pull: true })).outcome).toBe('unchanged')
    w.tags.set('app:1', digest(2))
    expect((await w.apply()).outcome).toBe('unchanged')
    w.tags.delete('api:1')
    expect([await w.apply({ pull: true }), w.image()]).toMatchObject([{ outcome: 'failed', text: mentions('api:1') }, `app:1@${digest(1)}`])
    w.tags.set('api:1', digest(3))
    expect(await w.apply({ pull: true })).toMatchObject({ outcome: 'applied', text: mentions('shop_app') })
    expect([w.image(), w.service('shop_api').version, (await w.shown()).drift]).toEqual([`app:1@${digest(2)}`, version, 'none'])
  })
})

describe('a stalled service', { timeout: 120_000 }, () => {
  const two = (service, deploy = {}) => ({ ...service, deploy: { replicas: 2, ...deploy } })
  const pull = { state: 'rejected', desiredState: 'shutdown', error: 'No such image: app:2' }
  const crash = { state: 'failed', desiredState: 'shutdown', error: 'exit 1' }
  const changed = two({ ...v2, environment: { A: 'b' } })

  const stalled = async (failure) => {
    const w = await world({ app: two(v1), api: { image: 'api:1' } })
    const template = structuredClone(w.service('shop_app').spec.TaskTemplate)
    w.tags.set('app:2', digest(2))
    await w.push({ app: two(v2), api: { image: 'api:1' } })
    w.fake.pause('shop_app')
    w.fake.tasks.set('shop_app', [failure, { template }])
    const { version } = w.service('shop_app')
    return { ...w, template, isWritten: () => w.service('shop_app').version !== version }
  }

  it('is left alone, and out of sync, until its replica runs, while the rest is applied and reverted', async () => {
    const w = await stalled(pull)
    w.tags.set('api:2', digest(4))
    await w.push({ app: changed, api: { image: 'api:2' } })
    expect(w.image('shop_api')).toBe(`api:2@${digest(4)}`)
    await w.push({ app: changed, api: { image: 'api:1' } })
    const started = await w.count('sync-started')
    await w.pass(2)
    expect([w.isWritten(), w.image('shop_api'), await w.count('sync-started')]).toEqual([false, `api:1@${digest(3)}`, started])
    expect([await w.shown(), (await w.apply()).outcome, w.isWritten()]).toMatchObject([
      { sync: 'out-of-sync', error: mentions('shop_app is left as it is') },
      'failed',
      false,
    ])
    w.fake.tasks.set('shop_app', [{}, { template: w.template }])
    await w.pass()
    expect([w.isWritten(), await w.shown()]).toMatchObject([true, { sync: 'synced', error: null }])
  })

  it.each([
    ['a failed pull', 'a label', pull, two(v2, { labels: { a: 'b' } }), false],
    ['a failed pull', 'a revert', pull, two(v1), true],
    ['a failed pull', 'a constraint', pull, two(v2, { placement: { constraints: ['node.role == manager'] } }), true],
    ['a failed pull', 'zero replicas', pull, two(v2, { replicas: 0 }), true],
    ['a crash', 'a label', crash, two(v2, { labels: { a: 'b' } }), false],
    ['a crash', 'a variable', crash, changed, true],
  ])('after %s meets %s', async (_, __, failure, app, isWritten) => {
    const w = await stalled(failure)
    w.tags.clear()
    await w.push({ app, api: { image: 'api:1' } })
    expect(w.isWritten()).toBe(isWritten)
  })

  it.each([
    ['rejected', 'error from registry: authentication required', false],
    ['rejected', 'unauthorized: token expired', false],
    ['rejected', 'manifest for app:2 not found', false],
    ['rejected', 'no space left on device', false],
    ['failed', 'No such image: app:2', true],
  ])('is decided by the state %s, not by the text %j', async (state, error, isWritten) => {
    const w = await stalled({ ...pull, state, error })
    for (const A of ['b', 'c']) await w.push({ app: two({ ...v2, environment: { A } }), api: { image: 'api:1' } })
    await w.apply()
    expect(w.isWritten()).toBe(isWritten)
  })

  const mounting = (source: string, more = {}) =>
    two({ ...v1, volumes: [{ type: 'tmpfs', target: source }], environment: { A: 'a' }, ...more })

  it.each([
    ['the mount that the update added', mounting('/other'), true],
    ['the variable that the update added', mounting('/bad', { environment: { A: 'b' } }), false],
    ['a field that the serving replica has too', mounting('/bad', { command: ['run'] }), false],
    ['the image', mounting('/bad', { image: 'api:1' }), true],
  ])('after a rejected mount meets a change of %s', async (_, app, isWritten) => {
    const w = await world({ app: two(v1) })
    const template = structuredClone(w.service('shop_app').spec.TaskTemplate)
    await w.push({ app: mounting('/bad') })
    w.fake.pause('shop_app')
    w.fake.tasks.set('shop_app', [{ ...pull, error: 'invalid mount config' }, { template }])
    const { version } = w.service('shop_app')
    await w.push({ app })
    expect(w.service('shop_app').version !== version).toBe(isWritten)
  })

  it.each([
    ['keeps its image', v1, 1],
    ['has a new image too', v2, 2],
  ])('is not upgraded by an apply after a rejected mount, if it %s', async (_, { image }, number) => {
    const w = await world({ app: two(v1) })
    const template = structuredClone(w.service('shop_app').spec.TaskTemplate)
    w.tags.set('app:2', digest(2))
    await w.push({ app: mounting('/bad', { image }) })
    w.fake.pause('shop_app')
    w.fake.tasks.set('shop_app', [{ ...pull, error: 'invalid mount config' }, { template }])
    const { version } = w.service('shop_app')
    w.tags.set(image, digest(9)).set(w.image(), digest(number))
    expect([(await w.apply()).outcome, w.service('shop_app').version]).toEqual(['failed', version])
  })
})

describe('a replica that is rejected outside an update', { timeout: 120_000 }, () => {
  it.each([
    ['keeps its digest while the registry has it', true, 1],
    ["gets its tag's digest once the registry has lost its own", false, 2],
  ])('is retried only by an apply, and %s', async (_, hasDigest, number) => {
    const w = await world({ app: { ...v1, deploy: { replicas: 2 } } })
    w.fake.tasks.set('shop_app', [{ state: 'rejected', desiredState: 'shutdown', error: 'unauthorized: token expired' }, {}])
    w.tags.set('app:1', digest(2))
    if (hasDigest) w.tags.set(w.image(), digest(1))
    const { version, spec } = structuredClone(w.service('shop_app'))
    await w.pass()
    expect(w.service('shop_app').version).toBe(version)
    expect([(await w.apply()).outcome, w.image()]).toEqual(['applied', `app:1@${digest(number)}`])
    if (hasDigest) expect(w.service('shop_app').spec.TaskTemplate).toMatchObject(spec.TaskTemplate)
  })
})

describe('a setting that Docker deploys differently', { timeout: 120_000 }, () => {
  const stack = (line: string, top = '') => `${top}\nservices:\n  app:\n    image: app:1\n    ${line}\n`

  it.each([
    [stack('environment: {V: 1.30}'), mentions('"1.30"', '"1.3"')],
    [stack('environment: {<<: *env}', 'x-env: &env {V: 0123}'), mentions('"0123"', '"83"')],
    [stack('environment: {PASSWORD: 0123}'), expect.stringMatching(/^(?!.*(0123|"83")).*PASSWORD/)],
    [stack('read_only: true\n    tmpfs: [/tmp]'), mentions('Swarm ignores tmpfs', '{type: tmpfs, target: /tmp}')],
    [stack('read_only: true\n    tmpfs: /run:noexec,size=1m'), mentions('{type: tmpfs, target: /run, tmpfs: {size: 1048576}}')],
    [stack('read_only: true\n    volumes: [{type: tmpfs, target: /run, tmpfs: {size: 1048576}}]\n    tmpfs: /run'), null],
    [stack('read_only: true\n    shm_size: 1g'), null],
    [stack('tmpfs: [/tmp]'), null],
    [stack('environment: {V: "1.30", W: 1.5, COMMIT: e1234567}'), null],
  ])('is refused where it is new: %j', async (text, error) => {
    const w = await world({ app: v1 })
    w.write(text)
    await w.pass()
    expect((await w.shown()).error).toEqual(error)
  })

  it('blocks no service that is already read-only', async () => {
    const w = await world(stack('read_only: true'))
    w.write(stack('read_only: true\n    tmpfs: [/tmp]\n    command: [run]'))
    await w.pass()
    expect([await w.shown(), await w.planText()]).toMatchObject([{ error: null, sync: 'synced' }, mentions('tmpfs is ignored')])
  })

  it('stays a warning where it is deployed', async () => {
    const w = await world(stack('environment: {V: "1.3"}'))
    w.write(stack('environment: {V: 1.30}\n    restart: "no"\n    command: [run]'))
    await w.pass()
    expect([await w.shown(), await w.planText()]).toMatchObject([
      { error: null, sync: 'synced' },
      mentions('unquoted number', 'restart: no'),
    ])
    await w.push({ app: v1, migrate: { ...v1, restart: 'no' } })
    expect((await w.shown()).error).toEqual(mentions('shop_migrate', 'restart_policy.condition', 'remove restart'))
  })
})

describe('a renamed service that publishes a port', { timeout: 120_000 }, () => {
  const web = { ...v1, ports: ['80:80'] }

  it('takes the port, gives it back after a revert, and the dropped one is pruned', async () => {
    const w = await world({ app: web }, pruning)
    await w.push({ web })
    expect([w.ports('shop_app'), w.ports('shop_web'), await w.shown()]).toMatchObject([[], [80], { drift: 'none', error: null }])
    expect(await w.planText()).toContain('no longer declared; prune deletes it')
    await w.push({ app: web })
    expect([w.ports('shop_app'), w.ports('shop_web'), await w.count('drifted')]).toEqual([[80], [], 0])
    await w.pass(5)
    expect(w.service('shop_web')).toBeUndefined()
  })

  it.each([
    ['pruning is off', {}, web, web],
    ['it has a keep label', pruning, { ...web, deploy: { labels: { 'do-not-delete': 'true' } } }, web],
    ['it has an anonymous volume', pruning, { ...web, volumes: ['/data'] }, web],
    ['it is held', pruning, web, web],
    ['the new image is missing', pruning, web, { ...web, ...v2 }],
  ])('leaves the port where it is if %s', async (name, policy, app, next) => {
    const w = await world({ app }, policy)
    if (name === 'it is held')
      await addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/shop_app`, reason: 'needed' })
    await w.push({ web: next })
    expect([w.ports('shop_app'), w.ports('shop_web'), (await w.shown()).error]).toEqual([[80], undefined, expect.any(String)])
  })

  it.each([
    [true, []],
    [false, [80]],
  ])('takes it from a dropped release only if no approval is needed (automated: %s)', async (automated, ports) => {
    const w = await world({ app: web }, pruning)
    w.declare({ name: 'shop', automated, policy: pruning })
    await w.pass()
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ store: { compose: 'shop.yml' } }) })
    await w.pass()
    await w.apply()
    expect(w.ports('shop_app')).toEqual(ports)
  })

  const db = { ...v1, volumes: ['data:/data'] }
  const cache = { ...db, deploy: { labels: { 'leasehold-local-data': 'disposable' } } }

  it.each([
    ['release', 'its database', { app: web, db }, { app: web, db }, [80]],
    ['release', 'only a cache', { app: web, cache }, { app: web, cache }, []],
    ['service', 'its volume', { app: { ...web, ...db } }, { web: { ...web, volumes: ['files:/data'] } }, [80]],
    ['service', "only another service's volume", { app: web, db }, { web }, []],
  ])('keeps the port from empty data: a renamed %s that loses %s', async (renamed, _, before, services, ports) => {
    const volumes = { data: {}, files: {} }
    const w = await world(JSON.stringify({ services: before, volumes }), pruning)
    if (renamed === 'release') w.repo.commit({ 'shop.releases.yaml': releaseFile({ store: { compose: 'shop.yml' } }) })
    await w.push(services, { volumes })
    expect([w.ports('shop_app'), (await w.shown()).error]).toEqual([
      ports,
      ports.length > 0 ? mentions('already published', 'the data in shop_data') : null,
    ])
  })
})

describe('deploys that come more often than the grace period', { timeout: 120_000 }, () => {
  it.each([
    ['work', v1, false, false],
    ['fail now and then', v1, true, true],
    ['work, beside an anonymous volume', { ...v1, volumes: ['/data'] }, false, true],
  ])('and %s', async (_, old, fails, stays) => {
    const w = await world({ app: v1, old }, pruning)
    for (let step = 0; step < 12; step++) {
      w.write(JSON.stringify({ services: { app: { ...v1, environment: { STEP: `s${step}` } } } }))
      w.fake.tasks.set('shop_app', [fails && step % 3 === 1 ? { state: 'failed', error: 'exit 1' } : {}])
      await w.apply()
      await w.pass(1, graceMs / 2)
    }
    expect(w.replicas('shop_old')).toBe(stays ? 1 : undefined)
  })
})

it('does not take an unplanned commit for a return of an old config', { timeout: 120_000 }, async () => {
  const w = await world({ app: v1 }, pruning)
  const commit = (text: string, more = {}) => {
    w.repo.commit({ 'conf.txt': text })
    w.write(
      JSON.stringify({
        services: { app: { ...v1, configs: ['conf'], ...more } },
        configs: { conf: { file: 'conf.txt' } },
        volumes: { data: {} },
      }),
    )
    return w.pass()
  }
  await commit('one')
  await commit('two')
  await commit('two', { command: ['run'] })
  // The removal of the first version stays open, and the next plan waits for the nodes until a sweep has run.
  const [reached, swept] = [Promise.withResolvers(), Promise.withResolvers()]
  w.wire.before = (call) => {
    if (call.startsWith('DELETE /configs')) throw new Error('no leader')
    if (call !== 'GET /nodes') return null
    reached.resolve()
    return swept.promise
  }
  await w.pass(3)
  const removals = async () =>
    (await w.prune().service.explain('shop_conf')).map(({ removal, why }) => [removal, why.includes('declares it again')])
  const [[open]] = await removals()
  const passing = commit('two', { volumes: ['data:/data'] })
  await reached.promise
  for (let sweep = 0; sweep < 2; sweep++) {
    await advance(w.store, 61_000)
    const now = await w.store.now()
    await until(async () => {
      await w.prune().tick()
      return (await w.sweep()).sweptAt >= now
    }, 'a sweep has run')
  }
  swept.resolve()
  await passing
  expect(await removals()).toEqual([[open, false]])
})
