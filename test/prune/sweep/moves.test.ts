/** A service that moves, restarts or is adopted while its data stays on one node. */
import { describe, expect, it } from 'vitest'
import { noteVolumeNodes } from '../../../src/prune/sweep/volume-stage.ts'
import { placesOn } from '../../../src/store/prune/volumes.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { backup, day, db, deployed, pin, pinned, pruneFirst } from './database-world.ts'

const movedTo = (node: number) =>
  mentions(`pg_db started on node host-node${node}`, 'check which copy', pin, 'leasehold-local-data: disposable')

const pinTo = (node: number) => `for the data on host-node${node}, add "node.hostname == host-node${node}"`
const returned = mentions('started on node host-node2', 'written on node host-node1', pinTo(1), pinTo(2))

describe('a service that moves away from its data', { timeout: 120_000 }, () => {
  it('is reported with its origin through a second move and a restart, until it is pinned back', async () => {
    const w = await deployed({ services: { db, backup } })
    await w.runOn('pg_db', 1)
    await w.restart()
    await w.pass(2)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(1)], 1])
    await w.runOn('pg_db', 3)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(3)], 2])
    expect(await w.notes()).toEqual([mentions('written on node host-node1, host-node2', ...[1, 2, 3].map(pinTo))])
    const returning = { db: pinned('node.hostname == host-node2'), backup }
    expect(await w.plan(returning)).toEqual([mentions('for the data on host-node2, keep the declared constraints')])
    await w.pass()
    await w.runOn('pg_db', 2)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 2])
  })

  it.each([
    ['at once', [[2]]],
    ['beside its last task', [[1, 2], [2]]],
  ])('moves again when it returns without a pin, %s', async (_, steps) => {
    const w = await deployed()
    w.wire.nodes.pop()
    await w.runOn('pg_db', 1)
    for (const nodes of steps) await w.runOn('pg_db', ...nodes)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[returned], 2])
  })

  it.each([
    ['its new node', 'node.hostname == host-node1', 0],
    ['its new node, by role', 'node.role == manager', 0],
    ['its new node and an empty one', 'node.hostname != host-node2', 1],
    ['both copies', 'node.hostname != host-node3', 1],
    ['its old node, where it has not started', 'node.hostname == host-node2', 1],
  ])('that is then pinned to %s (%s) has %i warnings', async (_, constraint, warnings) => {
    const w = await deployed()
    await w.runOn('pg_db', 1)
    w.commit({ db: pinned(constraint) })
    await w.pass(2)
    expect([(await w.notes()).length, await w.moveEvents()]).toEqual([warnings, 1])
  })

  it.each(['before', 'after'])('stays reported if it is pinned to a node without a copy, %s another move', async (when) => {
    const w = await deployed()
    if (when === 'after') await w.runOn('pg_db', 1)
    w.commit({ db: pinned('node.hostname == host-node3') })
    await w.pass()
    await w.runOn('pg_db', 3)
    await w.pass(2)
    expect(await w.notes()).toEqual([mentions('started on node host-node3', 'with "node.hostname == host-node2"')])
  })

  it('stays reported when its constraints admit one node only because the other has left', async () => {
    const w = await deployed({ services: { db: pinned('node.role == worker') } })
    await w.runOn('pg_db', 3)
    const [second] = w.wire.nodes.splice(1, 1)
    await w.pass(2)
    expect(await w.notes()).toEqual([mentions('started on node host-node3', 'left the Swarm')])
    w.wire.nodes[1] = second
    await w.runOn('pg_db', 2)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[mentions('written on node host-node3')], 2])
  })

  it('is not judged by its pin while the nodes cannot be listed', async () => {
    const w = await deployed()
    await w.runOn('pg_db', 1)
    w.commit({ db: pinned('node.hostname == host-node2') })
    await w.pass()
    w.wire.before = (call) => (call === 'GET /nodes' ? Promise.reject(new Error('connection lost')) : null)
    await w.runOn('pg_db', 2)
    expect(await w.notes()).toHaveLength(1)
    w.wire.before = () => null
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 1])
  })

  it('gets no warning or event if its data is disposable, but its rename is still refused', async () => {
    const cache = { ...db, deploy: { labels: { 'leasehold-local-data': 'disposable' } } }
    const w = await deployed({ services: { db: cache } })
    await w.runOn('pg_db', 1)
    expect([await w.notes(), await w.plan({ db: { ...cache, image: 'postgres:18' } })]).toEqual([[], []])
    expect(await w.plan({ db })).toEqual([movedTo(1)])
    w.fake.take('service', 'pg_db')
    expect(await w.plan({ postgres: cache })).toEqual([mentions('refused', pin)])
    w.commit({ web: { image: 'web:1' } })
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 0])
  })

  it('is reported while the commit is broken', async () => {
    const w = await deployed()
    w.repo.commit({ 'pg.yml': 'services: [' })
    await w.runOn('pg_db', 1)
    expect([(await w.shown()).sync, await w.notes(), await w.moveEvents()]).toEqual(['unknown', [movedTo(1)], 1])
    await w.runOn('pg_db', 2)
    expect(await w.notes()).toEqual([returned])
  })

  it('has its new node recorded while the services cannot be listed, and is reported once they can', async () => {
    const w = await deployed()
    const recordedNodes = async () => {
      const places = await w.store.read(({ db: tables }) => tables.selectFrom('volume_places').select('node_id').execute())
      return places.map((place) => place.node_id).toSorted()
    }
    w.wire.before = (call) => (call === 'GET /services' ? Promise.reject(new Error('connection lost')) : null)
    await w.runOn('pg_db', 1)
    expect([await recordedNodes(), await w.moveEvents()]).toEqual([['node1', 'node2'], 0])
    w.wire.before = () => null
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(1)], 1])
  })

  it('emits one event while its rename is refused', async () => {
    const w = await deployed()
    w.commit({ postgres: db })
    await w.pass()
    expect(await w.moveEvents()).toBe(0)
    await w.runOn('pg_db', 1)
    await w.pass(2)
    expect(await w.moveEvents()).toBe(1)
  })

  it('is reported although its sidecar stays, for 30 days', async () => {
    const w = await deployed()
    w.commit({ db, backup })
    await w.runOn('pg_backup', 2)
    await w.runOn('pg_db', 1)
    await w.pass(1, 29 * day)
    expect(await w.notes()).toEqual([movedTo(1)])
    await w.pass(1, day)
    expect(await w.notes()).toEqual([])
  })

  it.each([
    ['an external volume', { data: { external: true } }, [[1]], [mentions('if it is local', pin)]],
    [
      'both replicas',
      { services: { db: { ...db, deploy: { replicas: 2 } } }, tasks: [{ node: 2 }, { node: 3 }] },
      [[1, 1]],
      [mentions('add "node.hostname != host-node1"')],
    ],
    ['a node that has left', { tasks: [{ node: 4 }] }, [[1]], [mentions('written on node node4', 'left the Swarm')]],
    ['one of two replicas', { tasks: [{ node: 2 }, { node: 3 }] }, [[1, 2]], []],
    ['a global service', { services: { db: { ...db, deploy: { mode: 'global' } } } }, [[1]], []],
    ['NFS', { data: { driver_opts: { type: 'nfs', device: ':/db' } } }, [[1]], []],
    ['a second replica that outlives the first', {}, [[2, 1], [1]], []],
  ])('is judged for %s', async (_, options, steps, notes) => {
    const w = await deployed(options)
    for (const nodes of steps) await w.runOn('pg_db', ...nodes)
    expect([await w.notes(), await w.moveEvents()]).toEqual([notes, notes.length])
  })

  /** Both start in one commit, so each has its own copy and neither has moved. */
  const apart = async (sidecar) => {
    const w = await deployed({ services: { web: { image: 'web:1' } } })
    w.commit({ db, backup: sidecar })
    await w.runOn('pg_backup', 3)
    expect(await w.notes()).toEqual([])
    return w
  }

  it.each([
    ['a job', { mode: 'replicated-job' }],
    ['a sidecar', {}],
  ])('is not %s that is pinned beside its database', async (_, deploy) => {
    const w = await apart({ ...backup, deploy })
    const twoCopies = expect.stringMatching(/^warning: .*host-node3, but pg_db uses the copy on node host-node2[^"]*$/)
    expect(await w.plan({ db, backup: { ...backup, image: 'backup:2', deploy } })).toEqual([twoCopies])
    const beside = { ...backup, deploy: { ...deploy, ...pinned('node.hostname == host-node2').deploy } }
    expect(await w.plan({ db, backup: beside })).toEqual([twoCopies])
    await w.pass()
    await w.runOn('pg_backup', 2)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 0])
  })

  it('is reported if Swarm moves it to the copy of its sidecar', async () => {
    const w = await apart(backup)
    await w.runOn('pg_db', 3)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(3)], 1])
  })

  it('is told to activate its drained node, without which a pinned task cannot start', async () => {
    const w = await deployed()
    w.wire.nodes[1].Spec.Availability = 'drain'
    await w.runOn('pg_db', 1)
    expect(await w.notes()).toEqual([mentions('"docker node update --availability active node2"', pin)])
  })

  it.each([
    ['scaled to zero', { db: { ...db, deploy: { replicas: 0 } } }, 0],
    ['pruned', { web: { image: 'web:1' } }, undefined],
  ])('is reported after it was %s', async (_, stopped, replicas) => {
    const w = await deployed({ policy: pruneFirst })
    w.commit(stopped)
    await w.pass(5)
    expect(w.replicas('pg_db')).toBe(replicas)
    w.commit({ db })
    await w.pass(5)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(1)], 1])
  })

  it('is not reported for a task that ran before the service had the volume', async () => {
    const w = await deployed({ services: { db: { image: db.image } }, tasks: [{ node: 2, old: true }] })
    w.commit({ db })
    await w.pass()
    await w.runOn('pg_db', 1)
    expect(await w.notes()).toEqual([])
  })

  it('has its origin named to every successor, whose pin to a copy ends the warning', async () => {
    const w = await deployed()
    await w.runOn('pg_db', 1)
    expect((await w.plan({ postgres: db }))[0]).toContain('pin pg_db to the node that you choose')
    w.fake.take('service', 'pg_db')
    const both = [
      'moved from node host-node2 to node host-node1',
      'check which copy',
      'for the data on host-node2',
      'for the data on host-node1',
    ]
    expect(await w.plan({ postgres: db })).toEqual([mentions('refused', ...both.slice(0, 3), pin)])
    for (const constraint of ['node.labels.Disk == ssd', 'node.role == manager'])
      expect(await w.plan({ postgres: pinned(constraint) })).toEqual([mentions('warning', ...both)])
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 1])
  })

  it.each([
    ['with its volume', {}],
    ['beside a sidecar that stays', { backup }],
  ])('has its origin named by the plan, the status and the prune when it is dropped %s', async (_, rest) => {
    const w = await deployed({ services: { db, ...rest } })
    await w.runOn('pg_db', 3)
    const moved = mentions('pg_db moved from node host-node2 to node host-node3', 'check which copy')
    expect(await w.plan({ web: { image: 'web:1' }, ...rest })).toEqual([moved])
    await w.pass()
    expect([await w.notes(), (await w.sweep()).items[0].notes]).toEqual([[moved], expect.arrayContaining([moved])])
    w.fake.take('service', 'pg_db')
    await w.pass()
    expect([await w.notes(), (await w.sweep()).items[0].why]).toEqual([[moved], moved])
    await w.pass(1, 30 * day)
    expect(JSON.stringify([await w.notes(), await w.sweep()])).not.toContain('moved from')
  })

  it('has its origin named first when its release is pruned and declared again', async () => {
    const w = await deployed()
    w.fake.nodes = 3
    await w.restart({ pruneVolumes: true, volumeGraceMs: 7 * day })
    await w.runOn('pg_db', 1)
    w.declare()
    await w.pass(4)
    const advice = mentions('check which copy', '"node.hostname == host-node2" or "node.hostname == host-node1"')
    expect((await w.sweep()).items).toMatchObject([{ stage: 'retaining', why: advice }])
    w.declare({ name: 'shop', automated: false, more: { allow: { volumes: ['pg_data'] } } })
    await w.pass()
    expect(await w.plan({ db })).toEqual([advice, movedTo(1), mentions('moved from node host-node2')])
  })
})

it("does not record a removal's volume nodes from a failed listing of the services", async () => {
  const work = { sweep: { loop: {} }, removal: { body: {} } }
  const users = { services: { ok: false, why: 'connection lost' }, tasks: { ok: true, list: [] } }
  await expect(noteVolumeNodes(work, users)).rejects.toThrow('the services could not be listed: connection lost')
  expect(work.removal.body).toEqual({})
})

describe('a plan that restarts a service', { timeout: 120_000 }, () => {
  const next = { image: 'postgres:18' }

  it('warns unless the service is pinned to its node, and emits no event', async () => {
    const w = await deployed()
    expect(await w.plan({ db: { ...db, deploy: { labels: { team: 'data' } } } })).toEqual([])
    expect(await w.plan({ db: { ...pinned('node.hostname == host-node2'), ...next } })).toEqual([])
    expect(await w.plan({ db: pinned('node.hostname == host-node3') })).toEqual([mentions('warning', 'replace', 'host-node2')])
    expect(await w.plan({ db: { ...db, ...next } })).toEqual([
      expect.stringMatching(/^warning: [^;]*add "node.hostname == host-node2"[^;]*$/),
    ])
    await w.pass()
    expect([(await w.shown()).sync, await w.notes(), await w.moveEvents()]).toEqual(['synced', [], 0])
  })

  it("warns that a renamed key loses the volume, unless it keeps the volume's name", async () => {
    const w = await deployed()
    const planText = async (store: object) => {
      const services = { db: { ...pinned('node.hostname == host-node2'), volumes: ['store:/data'] } }
      w.repo.commit({ 'pg.yml': JSON.stringify({ services, volumes: { store } }) })
      return (await w.prune().service.plan('shop'))[0].plan.text
    }
    expect(await planText({})).toEqual(mentions('pg_db loses its volume pg_data', 'mounts pg_store', '"name: pg_data"'))
    expect(await planText({ name: 'pg_data' })).not.toMatch(/warning|blocked/)
  })

  it('has one start-first warning for all its global services', async () => {
    const w = await deployed()
    const agent = { ...backup, deploy: { mode: 'global', update_config: { order: 'start-first' } } }
    expect(await w.plan({ db, one: agent, two: agent })).toEqual([mentions('services pg_one, pg_two use start-first')])
  })

  it('warns about a volume that the service only reads', async () => {
    const reader = { ...db, volumes: ['data:/data:ro'] }
    const w = await deployed({ services: { db: reader } })
    expect(await w.plan({ db: { ...reader, ...next } })).toEqual([mentions('warning', pin)])
  })

  it.each([
    ['beside the writer', 2, [mentions('warning', pin)]],
    ['beside an empty copy', 3, []],
  ])('advises keeping a reader on its node only if the volume was written there: %s', async (_, node, notes) => {
    const reader = { ...backup, volumes: ['data:/data:ro'] }
    const w = await deployed()
    w.commit({ db, reader })
    await w.runOn('pg_reader', node)
    expect(await w.plan({ db, reader: { ...reader, image: 'backup:2' } })).toEqual(notes)
    expect(await w.plan({ db, reader: { ...reader, deploy: pinned('node.hostname == host-node2').deploy } })).toEqual([])
  })
})

describe('an adopted service with a volume', { timeout: 120_000 }, () => {
  /** Copies `pg_db` into the stack `hand` as `docker stack deploy` would create it: without ownership labels, and with platforms. */
  const adopting = async (services, running = db) => {
    const w = await deployed({ services: { db: running } })
    const manual = JSON.stringify(w.service('pg_db').spec, (key, value) => (key.startsWith('leasehold.') ? undefined : value))
    const spec = JSON.parse(manual.replaceAll('pg_db', 'hand_db').replaceAll('"pg"', '"hand"').replaceAll('pg_data', 'hand_data'))
    const Labels = { 'com.docker.stack.namespace': 'hand' }
    const network = await w.byHand('network', { Name: 'hand_default', Driver: 'overlay', Labels })
    spec.TaskTemplate.Networks[0].Target = network.body.Id
    spec.TaskTemplate.Placement = { Platforms: [{ Architecture: 'amd64', OS: 'linux' }] }
    await w.byHand('service', spec)
    w.fake.tasks.set('hand_db', [{ node: 2 }])
    const commit = (declared) =>
      w.repo.commit({
        'shop.releases.yaml': JSON.stringify({ releases: [{ name: 'hand', compose: ['hand.yml'], adopt: true }] }),
        'hand.yml': JSON.stringify({ services: declared, volumes: { data: {} } }),
      })
    commit(services)
    const [{ plan }] = await w.prune().service.plan('shop')
    const approve = async () => {
      await w.prune().service.apply('shop', { actor: root, approve: plan.hash })
      await w.settle()
    }
    return { ...w, commit, approve, text: plan.text, template: () => structuredClone(w.service('hand_db').spec.TaskTemplate) }
  }

  it('keeps its tasks and has its node recorded, and its mount is labelled when they next change', async () => {
    const w = await adopting({ db })
    const before = w.template()
    expect(w.text).not.toMatch(/restart|warning/)
    await w.approve()
    await w.pass()
    expect([w.template(), await w.shown()]).toMatchObject([before, { sync: 'synced', drift: 'none' }])
    expect([JSON.stringify(w.template()).includes('leasehold.'), (await w.prune().service.plan('shop'))[0].plan.changes]).toEqual([
      false,
      false,
    ])
    const uid = w.service('hand_db').labels['leasehold.uid']
    const places = await w.store.read((session) => placesOn(session, w.fake.clusterId, [uid]))
    expect(places).toMatchObject([{ volume: 'hand_data', nodeId: 'node2' }])
    w.commit({ db: { ...db, image: 'postgres:18' } })
    await w.pass()
    expect(w.template().ContainerSpec.Mounts[0].VolumeOptions.Labels).toMatchObject({ 'leasehold.uid': uid })
  })

  it('has its move named where the deletion of its volume needs approval', async () => {
    const w = await adopting({ db })
    await w.approve()
    w.fake.nodes = 3
    await w.restart({ pruneVolumes: true })
    await w.runOn('hand_db', 1)
    w.declare()
    await w.pass(3)
    const moved = mentions('hand_db moved from node host-node2 to node host-node1', 'delete volume hand_data')
    const item = (await w.sweep()).items.find(({ release }) => release === 'hand')
    expect(item).toMatchObject({ why: mentions('needs approval'), notes: [moved] })
  })

  it('runs again if it is a job, and the plan says so', async () => {
    const job = { ...db, deploy: { mode: 'replicated-job' } }
    expect((await adopting({ db: job }, job)).text).toMatch(/adopt +service hand_db \(restarts\): the job runs again/)
  })

  it('is warned about before and after an adoption that changes and moves it', async () => {
    const w = await adopting({ db: { ...db, image: 'postgres:18' } })
    expect(w.text).toEqual(mentions('hand_db (restarts)', pin))
    w.wire.after = (call) => /^POST \/services\/.*update/.test(call) && w.fake.tasks.set('hand_db', [{ node: 1 }])
    await w.approve()
    await w.pass()
    expect([await w.notes(), await w.moveEvents()]).toEqual([[mentions('hand_db started on node host-node1', pin)], 1])
  })
})
