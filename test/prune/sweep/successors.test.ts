/** On a fake Swarm of three nodes, the service `db` of the release `pg` has the data of the volume `pg_data` on node 2. */
import { describe, expect, it } from 'vitest'
import { placesOn } from '../../../src/store/prune/volumes.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { playedNode } from '../../support/prune-volumes.ts'
import { releaseFile, toldOf } from '../../support/prune-world.ts'

const db = { image: 'postgres:17', volumes: ['data:/data'] }
const pinned = (...constraints) => ({ ...db, deploy: { placement: { constraints } } })
const pin = 'add "node.hostname == host-node2"'
const day = 86_400_000
const backup = { ...db, image: 'backup:1' }
const pruneFirst = { prune: true, pruneResources: true, pruneFirst: true }

const deployed = async ({ policy = {}, services = { db }, data = {}, tasks = [{ node: 2 }] } = {}) => {
  const w = await pruneWorld({ apps: [] })
  const specs = [{ Role: 'manager' }, { Role: 'worker', Labels: { Disk: 'ssd' } }, { Role: 'worker' }]
  w.wire.nodes = specs.map((spec, index) => ({ ...playedNode(`node${index + 1}`).listed, Spec: { ...spec, Availability: 'active' } }))
  w.fake.tasks.set('pg_db', tasks)
  w.wire.after = () => w.replicas('pg_db') === 0 && w.fake.tasks.delete('pg_db')
  const commit = (next, release = 'pg') => {
    const compose = JSON.stringify({ services: next, volumes: { data: { name: 'pg_data', ...data } } })
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ [release]: {} }), [`${release}.yml`]: compose })
  }
  commit(services)
  w.declare({ name: 'shop', policy, more: { allow: { volumes: ['pg_data'] } } })
  await w.pass()
  return {
    ...w,
    commit,
    shown: () => w.prune().service.application('shop'),
    notes: async () => (await w.prune().service.application('shop')).releases[0].notes.map(({ text }) => text),
    moveEvents: async () => (await toldOf(w.store, 'shop')).filter((code) => code === 'application.service-moved').length,
    async runOn(service: string, ...nodes: number[]) {
      const placed = nodes.map((node) => ({ node }))
      w.fake.tasks.set(service, placed)
      await w.pass()
    },
    /** @returns the plan's notes, each after its code */
    async plan(next, release?) {
      commit(next, release)
      const [{ plan }] = await w.prune().service.plan('shop')
      return plan.releases[0].notes.flatMap(({ code, text }) => (text.includes('is reused') ? [] : [`${code}: ${text}`]))
    },
  }
}

describe('the successor of a deleted service', { timeout: 120_000 }, () => {
  it('is refused unless its constraints admit only the node with the data', async () => {
    const w = await deployed()
    w.fake.take('service', 'pg_db')
    await w.restart()
    for (const [postgres, notes] of [
      [db, [mentions('refused', pin)]],
      [pinned('node.role == worker'), [mentions('refused', pin)]],
      [pinned('node.role == manager'), [mentions('refused', 'replace', 'host-node2')]],
      [pinned('node.labels.disk == ssd'), [mentions('refused', 'admit no node')]],
      [pinned('node.hostname == host-node3'), [mentions('warning', 'pinned to node host-node3')]],
      [pinned('Node.Labels.Disk==SSD'), []],
      [pinned('node.role != manager', 'node.id != node3'), []],
      [{ ...db, deploy: { mode: 'global' } }, []],
    ])
      expect(await w.plan({ postgres })).toEqual(notes)
    expect(await w.plan({ db }, 'store')).toEqual([mentions('refused', pin)])
    expect(await w.plan({ db })).toEqual([mentions('warning', pin)])
  })

  it.each([
    ['a remote volume', { data: { driver: 'rexray' } }, []],
    ['an external volume', { data: { external: true } }, [mentions('warning', 'external', pin)]],
    ['an unknown node', { tasks: [] }, [mentions('warning', 'unknown')]],
    ['a node that has left', { tasks: [{ node: 4 }] }, [mentions('warning', 'left the Swarm')]],
    ['two nodes', { tasks: [{ node: 2 }, { node: 3 }] }, [mentions('refused', 'add "node.hostname != host-node1"')]],
    ['a dropped sidecar on another node', { services: { db, backup: { ...db, image: 'backup:1' } } }, [mentions('refused', pin)]],
  ])('is planned for %s', async (_, options, notes) => {
    const w = await deployed(options)
    for (const name of w.names('pg_').filter(w.service)) w.fake.take('service', name)
    await w.pass()
    expect(await w.plan({ postgres: db })).toEqual(notes)
  })

  it('is told of an older copy of the volume, and of a predecessor that a revert could move', async () => {
    const w = await deployed()
    const refusal = async () => (await w.plan({ postgres: db }))[0]
    expect(await refusal()).toMatch(/host-node2[^;]*; pin pg_db there too/)
    w.fake.tasks.set('pg_db', [{ node: 1 }])
    await w.pass()
    await w.pass(1, 30 * day)
    expect(await refusal()).toContain('node host-node2 has also had that volume')
    w.commit({ db: pinned('node.hostname == host-node1') })
    await w.pass()
    expect(await refusal()).not.toContain('a revert')
  })

  it('follows the database, not a sidecar that was added later on another node', async () => {
    const w = await deployed()
    w.commit({ db, backup })
    await w.runOn('pg_backup', 3)
    expect(await w.notes()).toEqual([mentions('pg_backup started on node host-node3', pin)])
    for (const name of ['pg_db', 'pg_backup']) w.fake.take('service', name)
    const sidecarCopy = mentions('warning', 'pg_backup moved')
    expect(await w.plan({ postgres: pinned('node.labels.Disk == ssd') })).toEqual([sidecarCopy])
    expect(await w.plan({ postgres: db })).toEqual([mentions('refused', pin), sidecarCopy])
  })

  it('is refused once for each volume when a database is split off with its sidecar', async () => {
    const w = await deployed()
    w.commit({ db, backup })
    await w.runOn('pg_backup', 2)
    expect(await w.plan({ db, backup }, 'store')).toEqual([
      mentions('refused: services store_', 'take over volume pg_data', pin, 'store_backup, store_db'),
      mentions('refused: services store_', 'would write', '"docker service rm pg_backup pg_db"'),
    ])
  })

  it('follows its namesake in a renamed release, not a sidecar of the same image', async () => {
    const w = await deployed({ services: { db, dump: db } })
    w.fake.take('service', 'pg_db')
    expect(await w.plan({ db }, 'store')).toEqual([mentions(pin), mentions('docker service rm pg_dump')])
  })

  it('is sent to the last node of a service that moved and returned, and is refused if the nodes cannot be listed', async () => {
    const w = await deployed()
    for (const node of [3, 2]) {
      w.fake.tasks.set('pg_db', [{ node }])
      await w.pass()
    }
    w.fake.take('service', 'pg_db')
    expect(await w.plan({ postgres: db })).toEqual([mentions(pin)])
    w.wire.before = (call) => call === 'GET /nodes' && Promise.reject(new Error('no leader'))
    expect(await w.plan({ main: db })).toEqual([mentions('refused', 'no leader')])
  })

  it('keeps a warning for 30 days after it starts on another node', async () => {
    const w = await deployed()
    w.fake.take('service', 'pg_db')
    w.commit({ postgres: pinned('node.id == node1') })
    await w.pass()
    expect((await w.shown()).releases[0].notes).toMatchObject([{ topic: 'volume', text: mentions('host-node1', 'host-node2') }])
    await w.pass(2, 15 * 86_400_000)
    expect((await w.shown()).releases[0].notes).toEqual([])
  })
})

describe('a service that is declared at zero', { timeout: 120_000 }, () => {
  const atZero = { ...db, deploy: { replicas: 0 } }

  it('keeps its successor on the node with the data', async () => {
    const w = await deployed()
    expect(await w.plan({ db, postgres: db })).toEqual([])
    expect(await w.plan({ db: atZero, postgres: db })).toEqual([mentions('refused', pin), mentions('in an earlier commit')])
    w.commit({ db: atZero })
    await w.pass()
    w.commit({ db: atZero, postgres: db })
    await w.pass()
    expect([w.replicas('pg_postgres'), (await w.shown()).error]).toEqual([undefined, mentions(pin)])
    expect(await w.plan({ db: atZero, postgres: pinned('node.hostname == host-node2') })).toEqual([])
  })

  it('does not block the return of another service', async () => {
    const w = await deployed({ services: { db, worker: db } })
    w.commit({ db: atZero, worker: atZero })
    await w.pass()
    expect(await w.plan({ db, worker: atZero })).toEqual([mentions('warning', pin)])
  })
})

it('stops nothing under pruneFirst until the successor is pinned', { timeout: 120_000 }, async () => {
  const w = await deployed({ policy: pruneFirst })
  w.commit({ postgres: db })
  await w.pass(4)
  expect([w.replicas('pg_db'), (await w.shown()).error]).toEqual([1, mentions(pin)])
  const postgres = pinned('node.hostname == host-node2')
  w.fake.tasks.set('pg_postgres', [{ node: 2 }])
  w.commit({ postgres })
  await w.pass(5)
  expect([w.replicas('pg_db'), w.replicas('pg_postgres')]).toEqual([undefined, 1])
  expect(await w.plan({ postgres, backup: { ...db, image: 'backup:1' } })).toEqual([])
})

const movedTo = (node: number) =>
  mentions(`pg_db started on node host-node${node}`, 'check which copy', pin, 'if the data was copied or does not matter')

describe('a service that moves away from its data', { timeout: 120_000 }, () => {
  it('is reported with its origin through a second move and a restart, until it returns', async () => {
    const w = await deployed({ services: { db, backup } })
    await w.runOn('pg_db', 1)
    await w.restart()
    await w.pass(2)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(1)], 1])
    await w.runOn('pg_db', 3)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[movedTo(3)], 2])
    const returning = { db: pinned('node.hostname == host-node2'), backup }
    expect(await w.plan(returning)).toEqual([mentions('for the data on host-node2, keep the declared constraints')])
    await w.runOn('pg_db', 2)
    expect([await w.notes(), await w.moveEvents()]).toEqual([[], 2])
  })

  it('is reported while the commit is broken, until it returns', async () => {
    const w = await deployed()
    w.repo.commit({ 'pg.yml': 'services: [' })
    await w.runOn('pg_db', 1)
    expect([(await w.shown()).sync, await w.notes(), await w.moveEvents()]).toEqual(['unknown', [movedTo(1)], 1])
    await w.runOn('pg_db', 2)
    expect(await w.notes()).toEqual([])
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
    ['both replicas', { tasks: [{ node: 2 }, { node: 3 }] }, [[1, 1]], [mentions('add "node.hostname != host-node1"')]],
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

  it('has its origin named to every successor, which keeps the warning unless it returns there', async () => {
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
    expect([await w.notes(), await w.moveEvents()]).toEqual([[mentions('pg_postgres started on node host-node1', '== host-node2')], 1])
    await w.runOn('pg_postgres', 2)
    expect(await w.notes()).toEqual([])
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
