/** A service with one replica and a local volume stays on the node that has its data. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { noteVolumeNodes } from '../../../src/swarm/sweep/volume-stage.ts'
import { sqliteDatabase } from '../../support/databases.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneController, stopClock } from '../../support/prune-world.ts'
import { selectedNode } from '../../support/swarm-validation.ts'
import { backup, day, db, deployed, labelled, pinned, pruneFirst } from './database-world.ts'

const next = { ...db, image: 'postgres:18' }
const atZero = { ...db, deploy: { replicas: 0 } }
const web = { image: 'web:1' }
const taskIds = async (w) =>
  (await w.fake.engine.call({ method: 'GET', path: '/tasks', signal: new AbortController().signal })).body.map(({ ID }) => ID)
const written = (specs) => specs.map((spec) => [spec.TaskTemplate.ContainerSpec.Image, selectedNode(spec)])

describe('a binding', { timeout: 120_000 }, () => {
  it('is added by the first apply, is an event, and is no drift', async () => {
    const w = await deployed({ policy: { automated: false } })
    await w.apply()
    expect([w.bound(), await w.events('service-bound')]).toEqual([2, [mentions('pg_db', 'host-node2')]])
    await w.restart()
    await w.pass()
    expect([await w.shown(), await w.notes(), await w.plan({ db })]).toMatchObject([{ sync: 'synced', drift: 'none' }, [], []])
    expect(await w.apply()).toMatchObject({ outcome: 'unchanged' })
  })

  it.each([
    ['an external volume', { data: { external: true } }, 2],
    ['a role', { services: { db: pinned('node.role == worker') } }, 2],
    ['a read-only mount', { services: { db: { ...db, volumes: ['data:/data:ro'] } } }, 2],
    ['a misspelt label', { services: { db: labelled('disposible') } }, 2],
    ['a hostname', { services: { db: pinned('node.hostname == host-node2') } }, undefined],
    ['a label of one node', { services: { db: pinned('node.labels.Disk == ssd') } }, undefined],
    ['disposable data', { services: { db: labelled('disposable') } }, undefined],
    ['shared data', { services: { db: labelled('shared') } }, undefined],
    ['another driver', { data: { driver: 'rexray' } }, undefined],
    ['NFS', { data: { driver_opts: { type: 'nfs', device: ':/db' } } }, undefined],
    ['a device', { data: { driver_opts: { type: 'tmpfs', device: 'tmpfs' } } }, undefined],
    ['a global service', { services: { db: { ...db, deploy: { mode: 'global' } } } }, undefined],
    ['a job', { services: { db: { ...db, deploy: { mode: 'replicated-job' } } } }, undefined],
  ])('is decided for %s', async (_, options, node) => {
    const w = await deployed(options)
    await w.pass()
    expect([w.bound(), await w.notes()]).toEqual([node, []])
  })

  it('is added by an automated check, without a restart or a new revision', async () => {
    const w = await deployed()
    w.unbind()
    const before = await taskIds(w)
    await w.pass()
    expect([w.bound(), await taskIds(w), await w.shown()]).toMatchObject([2, before, { drift: 'none', releases: [{ revision: 1 }] }])
  })

  it('waits for an apply under manual sync, which needs no other change and keeps its approval', async () => {
    const w = await deployed({ policy: { automated: false } })
    await w.apply()
    w.unbind()
    await w.pass()
    expect([w.bound(), await w.notes()]).toEqual([undefined, [mentions('pg_db is not bound', 'swarm apply')]])
    const [{ plan }] = await w.prune().service.plan('shop')
    expect([plan.changes, (await w.apply({ approve: plan.hash })).outcome, w.bound()]).toEqual([true, 'applied', 2])
    expect((await w.shown()).planHash).toBe(plan.hash)
  })

  it('survives the loss of the database, also while the service is stopped', async () => {
    const w = await deployed()
    w.commit({ db: atZero })
    await w.pass()
    await w.prune().stop(0)
    const database = sqliteDatabase()
    const store = await database.open()
    await stopClock(store)
    const fresh = await pruneController(w.scratch, store, { swarms: { '': w.fake.engine } })
    onTestFinished(async () => {
      await fresh.prune.stop(0)
      await store.close()
      await database.drop()
    })
    await fresh.round()
    const { instance } = (await fresh.prune.service.status()).swarms[0].standing.rival
    await fresh.prune.controllers.reclaim(root, { instance, swarm: '', reason: 'the database is lost' })
    w.commit({ db: next })
    for (let poll = 0; poll < 2; poll++) await fresh.later(180_000)
    expect([written([w.service('pg_db').spec]), await fresh.shown('shop')]).toMatchObject([
      [['postgres:18', 2]],
      { sync: 'synced', drift: 'none' },
    ])
  })

  it('is a write of its own before an update, so that a rollback keeps it', async () => {
    const w = await deployed()
    w.unbind()
    const specs = w.watch()
    w.commit({ db: next })
    await w.pass()
    expect(written(specs)).toEqual([
      ['postgres:17', 2],
      ['postgres:18', 2],
    ])
    w.fake.rollBack('pg_db')
    await w.pass()
    expect([w.bound(), specs.length]).toEqual([2, 2])
  })

  it.each(['paused', 'rolled back'])('is not added by a check to a service whose update is %s', async (state) => {
    const w = await deployed({ services: { db: labelled('shared') } })
    w.commit({ db: next })
    await w.pass()
    if (state === 'paused') {
      w.unbind()
      w.fake.pause('pg_db')
    } else {
      w.fake.rollBack('pg_db')
      w.fake.change('service', 'pg_db', ({ Labels }) => delete Labels['leasehold-local-data'])
    }
    const specs = w.watch()
    await w.pass()
    expect([specs, await w.notes()]).toEqual([[], expect.arrayContaining([mentions('pg_db is not bound')])])
    w.commit({ db: { ...db, image: 'postgres:19' } })
    await w.pass()
    expect(written(specs).map(([, node]) => node)).toEqual([2, 2])
  })

  it('follows a constraint that was swapped by hand', async () => {
    const w = await deployed()
    w.fake.change('service', 'pg_db', ({ TaskTemplate: { Placement } }) => Placement.Constraints.fill('node.id==node3'))
    await w.runOn('pg_db', 3)
    w.commit({ db: next })
    await w.pass()
    expect([w.bound(), await w.shown()]).toMatchObject([3, { sync: 'synced', drift: 'none' }])
  })

  it('is made where a stopped service last ran', async () => {
    const w = await deployed()
    w.commit({ db: atZero })
    await w.pass()
    w.unbind()
    w.commit({ db })
    await w.pass()
    expect([w.replicas('pg_db'), w.bound(), await w.moveEvents()]).toEqual([1, 2, 0])
  })

  it.each([
    ['a label', labelled('shared'), []],
    ['more replicas', { ...db, deploy: { replicas: 2 } }, [mentions('several replicas')]],
  ])('ends with %s, and the task keeps running', async (_, service, notes) => {
    const w = await deployed()
    const before = await taskIds(w)
    w.commit({ db: service })
    const [{ plan }] = await w.prune().service.plan('shop')
    expect(plan.text).not.toContain('restarts')
    await w.apply({ approve: plan.hash })
    expect([w.bound(), await taskIds(w), await w.notes()]).toEqual([undefined, before, notes])
  })

  it.each([
    ['node.hostname == host-node2', [], undefined],
    ['node.hostname == host-node3', [mentions('warning', 'would start empty')], 2],
    ['node.labels.Disk == ssd', [], undefined],
    ['node.role == worker', [], 2],
    ['node.role == manager', [mentions('refused', 'exclude node host-node2', 'leasehold-local-data')], 2],
    ['node.labels.Disk == hdd', [mentions('warning', 'would start empty')], 2],
  ])('meets the new constraint %s', async (constraint, notes, node) => {
    const w = await deployed()
    expect(await w.plan({ db: pinned(constraint) })).toEqual(notes)
    await w.pass()
    expect(w.bound()).toBe(node)
  })

  it('refuses no commit after its node was demoted, and survives a failed listing of the nodes', async () => {
    const w = await deployed({ services: { db: pinned('node.role == worker') } })
    w.wire.nodes[1].Spec.Role = 'manager'
    w.commit({ db: { ...pinned('node.role == worker'), image: 'postgres:18' } })
    await w.pass()
    w.wire.before = (call) => call === 'GET /nodes' && Promise.reject(new Error('no leader'))
    w.commit({ db: pinned('node.role == worker') })
    await w.pass()
    expect([w.bound(), await w.shown()]).toMatchObject([2, { error: null, releases: [{ revision: 3 }] }])
  })

  it.each([
    ['drained', { Spec: { Availability: 'drain' } }, mentions('host-node2', '--availability active node2', 'node.hostname ==')],
    ['down', { Status: { State: 'down' } }, mentions('host-node2', 'bring the node back', 'copy the data')],
    ['replaced by a namesake', { ID: 'node4' }, mentions('new id node4', 'node.hostname == host-node2')],
    ['removed', { ID: 'node4', Description: { Hostname: 'other' } }, mentions('node2', 'left the Swarm', 'copy the data')],
  ])('makes the service degraded while its node is %s', async (_, change, why) => {
    const w = await deployed()
    Object.assign(w.wire.nodes[1], change)
    w.fake.tasks.set('pg_db', [{ state: 'pending', error: 'no suitable node (1 node not available for new tasks)' }])
    await w.pass()
    expect([w.bound(), (await w.shown()).releases[0].healthReason, await w.events('degraded')]).toEqual([2, why, [why]])
  })

  it('leaves a wait for a host port progressing', async () => {
    const w = await deployed()
    w.fake.tasks.set('pg_db', [{ state: 'pending', error: 'no suitable node (host-mode port already in use on 1 node)' }])
    await w.pass()
    expect((await w.shown()).health).toBe('progressing')
  })
})

describe('a new service on a volume', { timeout: 120_000 }, () => {
  it.each([
    ['a sidecar', backup],
    ['a reader', { ...backup, volumes: ['data:/data:ro'] }],
    ['a job', { ...backup, deploy: { mode: 'replicated-job' } }],
  ])('is created beside the data if it is %s', async (_, service) => {
    const w = await deployed()
    const specs = w.watch('pg_backup')
    w.commit({ db, backup: service })
    await w.pass(2)
    expect([w.bound('pg_backup'), specs, await w.notes()]).toEqual([2, [], []])
  })

  it('joins the first writer of the same commit', async () => {
    const w = await deployed({ services: { a: { ...backup, volumes: ['data:/data:ro'] }, b: atZero, db, z: backup } })
    expect(['a', 'b', 'db', 'z'].map((key) => w.bound(`pg_${key}`))).toEqual([2, 2, 2, 2])
  })

  const push = (w, services) => {
    w.repo.commit({ 'pg.yml': JSON.stringify({ services, volumes: { data: { name: 'pg_data' }, files: {}, certs: {} } }) })
    return w.pass()
  }
  const mounting = (volumes, service = web) => ({ ...service, volumes: volumes.map((one) => one.replace(/^\w+/, '$&:/$&')) })

  it.each([
    ['a backup of old and new data', { app: mounting(['files']), backup: mounting(['data:ro', 'files:ro']) }, 2],
    ['a reader of two new volumes', { acme: mounting(['certs']), app: mounting(['files']), proxy: mounting(['certs:ro', 'files:ro']) }, 3],
    ['a reader that fits one node', { app: mounting(['files']), proxy: mounting(['files:ro'], pinned('node.labels.Disk == ssd')) }, 2],
    ['nothing', { app: mounting(['files']) }, 1],
  ])('gets the node of the services that %s links it to', async (_, services, node) => {
    const w = await deployed()
    w.fake.tasks.set('pg_acme', [{ node: 3 }])
    await push(w, { db, ...services })
    expect([w.bound('pg_app'), (await w.shown()).error]).toEqual([node, null])
  })

  it('joins a reader that the same commit gave the volume first', async () => {
    const w = await deployed({ services: { db, a: web, b: web } })
    w.fake.tasks.set('pg_a', [{ node: 3 }])
    await push(w, { db, a: mounting(['files:ro']), b: mounting(['files']) })
    expect(w.bound('pg_b')).toBe(3)
  })

  it.each([
    [false, undefined, mentions('pg_backup', 'on several nodes')],
    [true, 1, null],
  ])('is not created if the same commit splits its volumes, unless disposable (%s)', async (disposable, replicas, error) => {
    const w = await deployed({ policy: { prune: true, disposable } })
    await push(w, { db, app: mounting(['files'], pinned('node.role == manager')), backup: mounting(['data:ro', 'files:ro']) })
    expect([w.replicas('pg_backup'), (await w.shown()).error]).toEqual([replicas, error])
  })

  it('is not bound to a node that rejected its task', async () => {
    const w = await deployed({ tasks: [{ node: 3, state: 'rejected', error: 'No such image' }] })
    expect(w.bound()).toBeUndefined()
    await w.runOn('pg_db', 2)
    expect(w.bound()).toBe(2)
  })

  it.each([
    ['renamed', { postgres: db }, 'pg_postgres'],
    ['dropped and declared again', { db }, 'pg_db'],
  ])('follows the data when it is %s', async (_, services, name) => {
    const w = await deployed({ policy: pruneFirst })
    if (name === 'pg_db') w.commit({ web })
    await w.pass(5)
    w.commit(services)
    await w.pass(5)
    expect([w.names('pg_').includes('pg_db'), w.bound(name), await w.moveEvents()]).toEqual([name === 'pg_db', 2, 0])
  })

  it.each([
    ['several nodes', [{ node: 2 }, { node: 3 }], 'host-node2, host-node3'],
    ['a node that has left', [{ node: 4 }], 'left the Swarm'],
  ])('is refused if the volume was last written on %s, until git decides', async (_, tasks, text) => {
    const w = await deployed({ tasks })
    w.fake.take('service', 'pg_db')
    expect(await w.plan({ postgres: db })).toEqual([mentions('refused', text)])
    for (const postgres of [pinned('node.hostname == host-node2'), labelled('disposable')]) expect(await w.plan({ postgres })).toEqual([])
    w.declare({ name: 'shop', policy: { prune: true, disposable: true }, more: { allow: { volumes: ['pg_data'] } } })
    w.commit({ postgres: db })
    await w.pass()
    expect(w.replicas('pg_postgres')).toBe(1)
  })
})

describe('a service that still moves', { timeout: 120_000 }, () => {
  it('is bound where it runs, and keeps one note until git names a node', async () => {
    const w = await deployed()
    w.unbind()
    await w.runOn('pg_db', 1)
    await w.restart()
    await w.pass(2, 30 * day)
    const moved = mentions('started on node host-node1', 'written on node host-node2')
    expect([w.bound(), await w.notes(), await w.events('service-moved')]).toEqual([1, [moved], [moved]])
    w.commit({ db: pinned('node.id == node1') })
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 1])
  })

  it('is not reported if it may roam', async () => {
    const w = await deployed({ services: { db: labelled('disposable') } })
    await w.runOn('pg_db', 1)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 0])
  })

  it('has both copies named while its volume waits for deletion', async () => {
    const w = await deployed()
    w.fake.nodes = 3
    await w.restart({ pruneVolumes: true, volumeGraceMs: undefined })
    await w.runOn('pg_db', 1)
    w.declare()
    await w.pass(4)
    expect((await w.sweep()).items).toMatchObject([
      { stage: 'retaining', why: mentions('on node host-node1', 'used earlier on host-node2') },
    ])
  })
})

it("does not record a removal's volume nodes from a failed listing of the services", async () => {
  const work = { sweep: { loop: {} }, removal: { body: {} } }
  const users = { services: { ok: false, why: 'connection lost' }, tasks: { ok: true, list: [] } }
  await expect(noteVolumeNodes(work, users)).rejects.toThrow('the services could not be listed: connection lost')
  expect(work.removal.body).toEqual({})
})
