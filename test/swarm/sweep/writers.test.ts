/** The application `shop` has the release `pg`, whose service `db` writes to the volume `pg_data`. */
import { describe, expect, it } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { downNode, pruneWorld } from '../../support/prune-sweeps.ts'
import { releaseFile, writesOn } from '../../support/prune-world.ts'

const db = { image: 'postgres:17', volumes: ['data:/data'] }
const sharing = (value) => ({ ...db, deploy: { labels: { 'leasehold-shared-volumes': value } } })
const shares = sharing('true')
const backup = { ...db, image: 'backup:1' }
const failed = { state: 'failed', desiredState: 'shutdown' }
const stack = (services, data = {}) => JSON.stringify({ services, volumes: { data: { name: 'pg_data', ...data } } })
const byHand = { ContainerSpec: { Image: 'postgres:16', Mounts: [{ Type: 'volume', Source: 'pg_data', Target: '/data' }] } }
const more = { allow: { volumes: ['pg_data'] } }
const pruning = { prune: true, pruneResources: true }

const deployed = async (policy = {}, services = { db }, data = {}) => {
  const files = { 'shop.releases.yaml': releaseFile({ pg: {} }), 'pg.yml': stack(services, data) }
  const w = await pruneWorld({ apps: [{ name: 'shop', policy, more }], files })
  const shown = (name = 'shop') => w.prune().service.application(name)
  return {
    ...w,
    error: async (name?) => (await shown(name)).error,
    notes: async () => (await shown()).releases.flatMap((one) => one.notes.map(({ text }) => text)),
    async push(next) {
      w.repo.commit({ 'pg.yml': stack(next, data) })
      await w.pass()
    },
    async renameRelease(name = 'shop') {
      w.repo.commit({ [`${name}.releases.yaml`]: releaseFile({ store: {} }), 'store.yml': stack({ db }) })
      await w.pass()
    },
    hold: () => addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/pg`, reason: 'wanted' }),
  }
}

describe('a new writer', { timeout: 120_000 }, () => {
  it.each([
    [{}, 'its data: run'],
    [pruning, 'set syncPolicy.pruneFirst'],
  ])('is refused beside a dropped service before any change, with the policy %j', async (policy, remedy) => {
    const w = await deployed(policy)
    w.fake.change('service', 'pg_db', (spec) => Object.assign(spec, { Mode: { Replicated: { Replicas: 0 } } }))
    const from = w.fake.calls.length
    await w.push({ postgres: db })
    await w.pass(3)
    expect(writesOn(w.fake, from)).toEqual([])
    expect(await w.error()).toEqual(mentions('pg_postgres', 'pg_data', remedy, 'docker service rm pg_db', 'leasehold-shared-volumes'))
    expect(await w.error()).not.toMatch(/placement|commit/)
  })

  it('starts only when the tasks of the deleted service have ended', async () => {
    const w = await deployed()
    w.linger('pg_db', { Spec: w.service('pg_db').spec.TaskTemplate })
    w.fake.take('service', 'pg_db')
    await w.push({ postgres: db })
    expect([w.service('pg_postgres'), await w.error()]).toEqual([undefined, mentions('waiting', 'a task of a deleted service')])
    w.wire.tasks.length = 0
    await w.pass(1, 15_000)
    expect(w.replicas('pg_postgres')).toBe(1)
  })

  it.each([
    ['service', (w) => w.push({ postgres: db }), 'pg_postgres'],
    ['release', (w) => w.renameRelease(), 'store_db'],
  ])('follows the deletion of a renamed %s under pruneFirst', async (_, rename, name) => {
    const w = await deployed({ ...pruning, pruneFirst: true })
    const overlaps = []
    w.wire.after = () => w.service('pg_db') && w.service(name) && overlaps.push(name)
    await rename(w)
    await w.pass(4)
    expect([overlaps, w.replicas('pg_db'), w.replicas(name), await w.error()]).toEqual([[], undefined, 1, null])
  })

  it('is told every service that pruneFirst would delete', async () => {
    const w = await deployed(pruning, { db, admin: { image: 'admin:1' } })
    await w.push({ postgres: db })
    expect(await w.error()).toMatch(
      /pruneFirst to delete pg_admin, pg_db before.*never a database, set \S+ "pg_db" in the deploy.labels of pg_postgres$/,
    )
  })

  it.each([
    ['other', undefined, mentions('"other,pg_db"'), [mentions('would write')]],
    ['yes', undefined, mentions('1 error'), []],
    ['true', 1, null, [mentions('dropped service pg_db', '"true" allows this')]],
  ])('is refused or reported with the label %s', async (value, ...expected) => {
    const w = await deployed()
    await w.push({ postgres: sharing(value) })
    expect([w.replicas('pg_postgres'), await w.error(), await w.notes()]).toEqual(expected)
  })

  it.each([
    ['nothing else', {}, [], [undefined, 1]],
    ['a port that is taken', { a: { image: 'a:1', ports: ['80:80'] }, b: { image: 'a:1', ports: ['80:80'] } }, [], [0, undefined]],
    ['an outage', {}, [failed], [1, undefined]],
  ])('and the removal of a sidecar at zero meet %s', async (_, others, tasks, replicas) => {
    const w = await deployed(pruning, { db, backup })
    await w.pass()
    await w.push({ db })
    await w.pass()
    expect(w.replicas('pg_backup')).toBe(0)
    if (tasks.length > 0) w.fake.tasks.set('pg_db', tasks)
    await w.push({ db, dump: backup, ...others })
    await w.pass(3)
    expect([w.replicas('pg_backup'), w.replicas('pg_dump')]).toEqual(replicas)
  })

  it.each([
    ['both are at zero', { db }, [undefined, undefined, 1]],
    ['one still runs', { db, backup }, [1, 0, undefined]],
  ])('follows the sidecars of two releases only if neither runs: %s', async (_, kept, replicas) => {
    const w = await deployed(pruning, { db, backup })
    const web = { image: 'web:1' }
    const state = () => ['pg_backup', 'store_backup', 'pg_dump'].map((name) => w.replicas(name))
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ pg: {}, store: {} }), 'store.yml': stack({ web, backup }, { external: true }) })
    await w.pass(2)
    w.repo.commit({ 'store.yml': stack({ web }, { external: true }) })
    await w.push(kept)
    if (!kept.backup) await w.approve()
    await w.pass()
    expect(state()).toEqual([replicas[0] ?? 0, 0, undefined])
    await w.push({ db, dump: backup })
    await w.pass(4)
    expect(state()).toEqual(replicas)
  })

  it.each([
    ['a prune', db, { web: { image: 'web:1' } }, 0],
    ['a commit', db, { db: { ...db, deploy: { replicas: 0 } } }, 0],
    ['a prune, unless it shares the volume', shares, { web: { image: 'web:1' } }, 1],
  ])('waits for its own task that is stopping after %s', async (_, service, stopped, replicas) => {
    const w = await deployed(pruning, { db: service })
    await w.push(stopped)
    await w.pass()
    w.linger('pg_db', { Spec: w.service('pg_db').spec.TaskTemplate })
    w.wire.nodes = [downNode]
    await w.push({ db: service })
    await w.pass()
    expect([w.replicas('pg_db'), await w.error()]).toEqual([replicas, replicas ? null : mentions('far-away', '"docker node rm far"')])
    w.wire.tasks.length = 0
    await w.pass()
    expect(w.replicas('pg_db')).toBe(1)
  })

  it.each([
    ['names its partner', { db }, { postgres: sharing('other, db') }],
    ['has the label and another image', { db: backup }, { postgres: shares }],
    ['only reads', { db }, { postgres: { ...db, volumes: ['data:/data:ro'] } }],
    ['follows a reader', { db: { ...db, volumes: ['data:/data:ro'] } }, { postgres: db }],
    ['is declared with the other', { db }, { db, postgres: db }],
  ])('is applied if it %s', async (_, before, after) => {
    const w = await deployed({}, before)
    await w.push(after)
    expect([w.replicas('pg_postgres'), await w.notes()]).toEqual([1, []])
  })

  it.each([
    [[{ state: 'complete' }], {}, 1],
    [[failed], {}, 1],
    [[{ state: 'running' }], {}, undefined],
    [[{ state: 'failed', desiredState: 'complete' }], {}, undefined],
    [[failed, { state: 'ready', desiredState: 'ready' }], {}, undefined],
    [[failed], { 'swarm.cronjob.enable': 'true' }, undefined],
  ])('follows a job only once that will not run again: %j %j', async (tasks, labels, replicas) => {
    const w = await deployed({}, { db: { ...db, deploy: { mode: 'replicated-job', labels } } })
    w.fake.tasks.set('pg_db', tasks)
    await w.push({ postgres: db })
    expect(w.replicas('pg_postgres')).toBe(replicas)
  })

  it('is refused in the commit that scales the other writer down, and applied in the next', async () => {
    const w = await deployed()
    const parked = { ...db, deploy: { replicas: 0 } }
    await w.push({ db: parked, postgres: db })
    expect([w.replicas('pg_db'), await w.error()]).toEqual([1, mentions('scale pg_db to zero in an earlier commit')])
    await w.push({ db: parked })
    await w.push({ db: parked, postgres: db })
    expect(w.replicas('pg_postgres')).toBe(1)
  })

  it('is refused when a commit scales it up from zero', async () => {
    const w = await deployed()
    await w.push({ postgres: { ...db, deploy: { replicas: 0 } } })
    await w.push({ postgres: db })
    expect([w.replicas('pg_postgres'), await w.error()]).toEqual([0, mentions('docker service rm pg_db')])
  })

  it.each([
    ['postgres:18', undefined],
    ['backup:1', 1],
  ])('beside the service of another application is refused only for the same repository: %s', async (image, replicas) => {
    const w = await deployed()
    w.repo.commit({ 'other.releases.yaml': releaseFile({ store: {} }), 'store.yml': stack({ db: { ...db, image } }) })
    w.declare({ name: 'shop' }, { name: 'other', more })
    await w.pass(2)
    expect([w.replicas('store_db'), await w.error('other')]).toEqual([replicas, replicas ? null : mentions('pg_db of application shop')])
  })

  it.each([
    ['pg_data', 1],
    ['own_data', 2],
  ])('of two applications that sync at once is applied for one only, if the second mounts its volume: %s', async (name, writers) => {
    const w = await deployed({}, { web: { image: 'web:1' } })
    w.repo.commit({
      'one.releases.yaml': releaseFile({ first: {} }),
      'two.releases.yaml': releaseFile({ second: {} }),
      'first.yml': stack({ db }, { name: 'pg_data' }),
      'second.yml': stack({ db }, { name }),
    })
    const allow = { volumes: ['pg_data', 'own_data'] }
    w.declare({ name: 'shop' }, { name: 'one', more: { allow } }, { name: 'two', more: { allow } })
    await w.pass(2)
    expect([w.service('first_db'), w.service('second_db')].filter(Boolean)).toHaveLength(writers)
  })

  it('is refused if the other writer appears between the plan and the apply', async () => {
    const w = await deployed({}, { web: { image: 'web:1' } })
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ pg: {}, store: { wave: 1 } }), 'store.yml': stack({ db }) })
    w.wire.before = (call) => /^POST \/services\/.*update/.test(call) && w.linger('pg_web', { ServiceID: 'deleted', Spec: byHand })
    w.repo.commit({ 'pg.yml': JSON.stringify({ services: { web: { image: 'web:2' } } }) })
    await w.pass()
    expect([w.replicas('store_db'), await w.error()]).toEqual([undefined, mentions('pg deployed', 'a task of a deleted service')])
  })

  it('is only reported beside an unmanaged service', async () => {
    const w = await deployed({}, { web: { image: 'web:1' } })
    await w.byHand('service', { Name: 'manual', TaskTemplate: byHand })
    await w.push({ web: { image: 'web:1' }, db })
    expect([w.replicas('pg_db'), await w.notes()]).toEqual([1, [mentions('pg_data', 'unmanaged service manual')]])
  })
})

describe('a writer that already runs', { timeout: 120_000 }, () => {
  it('gets no warning for a dropped sidecar, but one for start-first on a single replica', async () => {
    const w = await deployed({}, { db: { ...db, deploy: { replicas: 3 } }, backup })
    await w.push({ db: { ...db, deploy: { replicas: 2, update_config: { order: 'start-first' } } } })
    expect(await w.notes()).toEqual([mentions('several replicas')])
    await w.push({ db: { ...db, deploy: { update_config: { order: 'start-first' } } } })
    expect(await w.notes()).toEqual([mentions('pg_db', 'stop-first instead of start-first')])
  })

  it('moves to another application under its own name', async () => {
    const w = await deployed(pruning)
    w.repo.commit({ 'shop.releases.yaml': releaseFile({}), 'other.releases.yaml': releaseFile({ pg: {} }) })
    w.declare({ name: 'shop', policy: pruning }, { name: 'other', more })
    await w.pass(3)
    expect([await w.prune().service.application('other'), w.replicas('pg_db')]).toMatchObject([{ sync: 'synced', error: null }, 1])
  })

  it('gets no warning for a service that was declared with it, and that service is restored', async () => {
    const w = await deployed(pruning, { db, worker: db })
    await w.pass()
    await w.push({ db: { ...db, image: 'postgres:18' } })
    expect([await w.error(), await w.notes()]).toEqual([null, []])
    await w.pass()
    expect(w.replicas('pg_worker')).toBe(0)
    await w.hold()
    await w.pass()
    expect(w.replicas('pg_worker')).toBe(1)
  })

  it.each([
    ['has completed', 'complete', []],
    ['still runs', 'running', [mentions('pg_migrate writes to volume pg_data', 'manual')]],
  ])('is no writer if it is a job that %s, unless the apply runs it again', async (_, state, notes) => {
    const migrate = { ...db, deploy: { mode: 'replicated-job' } }
    const w = await deployed({}, { migrate })
    w.fake.tasks.set('pg_migrate', [{ state }])
    await w.byHand('service', { Name: 'manual', TaskTemplate: byHand })
    await w.pass()
    expect(await w.notes()).toEqual(notes)
    w.repo.commit({ 'pg.yml': stack({ migrate: { ...migrate, image: 'postgres:18' } }) })
    const [{ plan }] = await w.prune().service.plan('shop')
    expect(plan.text).toEqual(mentions('pg_migrate (restarts): the job runs again', 'pg_migrate writes to volume pg_data'))
  })

  it('is not warned about when a worker that it was declared with is renamed, and nor is a completed job', async () => {
    const migrate = { ...db, deploy: { mode: 'replicated-job' } }
    const w = await deployed({}, { web: db, worker: db })
    w.fake.tasks.set('pg_migrate', [{ state: 'complete' }])
    await w.push({ web: db, worker: db, migrate })
    await w.push({ web: db, queue: db, migrate })
    expect(await w.notes()).toEqual([mentions('service pg_queue would write', 'pg_worker')])
    await w.push({ web: db, queue: sharing('worker'), migrate })
    expect([w.replicas('pg_queue'), await w.notes()]).toEqual([1, []])
  })

  it('delays a restore until its last task has ended', async () => {
    const w = await deployed(pruning)
    await w.push({ web: { image: 'web:1' } })
    await w.pass()
    w.linger('pg_db', { ServiceID: 'deleted', Spec: w.service('pg_db').spec.TaskTemplate })
    await w.hold()
    await w.pass()
    expect(w.replicas('pg_db')).toBe(0)
    w.wire.tasks.length = 0
    await w.pass()
    expect(w.replicas('pg_db')).toBe(1)
  })

  it.each([
    ['a hold', (w) => w.hold()],
    ['a revert', (w) => w.repo.commit({ 'pg.yml': stack({ db }) })],
  ])('keeps the service that it replaced at zero after %s', async (_, cancel) => {
    const w = await deployed(pruning)
    await w.pass()
    // The overlap that an earlier version allowed.
    await w.push({ postgres: shares })
    await w.push({ postgres: db })
    await w.pass(1, 0)
    expect(w.replicas('pg_db')).toBe(0)
    await cancel(w)
    await w.pass(2)
    const whys = (await w.prune().service.explain('pg_db')).map(({ why }) => why)
    expect([w.replicas('pg_db'), w.replicas('pg_postgres'), whys.join()]).toEqual([0, 1, mentions('pg_db was not restored', 'pg_postgres')])
  })
})
