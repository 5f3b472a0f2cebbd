/** A service starts empty in place of its data only under an approved plan, and returns to its data when its node rejoins. */
import { describe, expect, it } from 'vitest'
import { coverageOf, targetNodes } from '../../../src/swarm/model/sweep/coverage.ts'
import { createSwarm } from '../../../src/swarm/docker/index.ts'
import { nodesOn } from '../../../src/swarm/volumes/nodes.ts'
import { mentions } from '../../support/mentions.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { backup, db, deployed, pinned, pruneFirst } from './database-world.ts'

const long = { timeout: 120_000 }
const on = (node: number) => pinned(`node.hostname == host-node${node}`)
const disposable = (service) => ({ ...service, deploy: { ...service.deploy, labels: { 'leasehold-local-data': 'disposable' } } })
const constraints = (w, name = 'pg_db') => w.service(name).spec.TaskTemplate.Placement?.Constraints
const failing = (path: string) => (call) => call === `GET ${path}` && Promise.reject(new Error('no leader'))
const approve = async (w) => w.apply({ approve: (await w.prune().service.plan('shop'))[0].plan.hash })
const pending = [{ state: 'pending', error: 'no suitable node (scheduling constraints not satisfied on 2 nodes)' }]

/** The machine `host-node2` gets the id `id`, and its earlier entries stay listed. */
const rejoin = (w, id: number) => {
  for (const node of w.wire.nodes) {
    node.CreatedAt ??= '2026-01-01T00:00:00Z'
    if (node.Description.Hostname === 'host-node2') node.Status = { State: 'down' }
  }
  const Spec = { Role: 'worker', Availability: 'active' }
  const node = { ...w.wire.nodes[1], ID: `node${id}`, CreatedAt: `2026-01-0${id}T00:00:00Z`, Spec, Status: { State: 'ready' } }
  w.wire.nodes.unshift(Object.assign(node, { Description: { Hostname: 'host-node2' } }))
  w.fake.tasks.set('pg_db', pending)
  return node
}

describe('a node that rejoins', long, () => {
  it.each([
    ['is removed', (w) => w.wire.nodes.splice(2, 1)],
    ['stays listed', () => {}],
  ])('gets its labelled database back without a binding, if its old entry %s', async (_, forget) => {
    const w = await deployed({ services: { db: pinned('node.labels.Disk == ssd') } })
    for (const id of [4, 5]) {
      const node = rejoin(w, id)
      if (id === 4) forget(w)
      await w.pass()
      node.Spec.Labels = { Disk: 'ssd' }
      await w.pass()
      await w.runOn('pg_db', id)
    }
    expect([w.bound(), await w.events('service-bound'), (await w.shown()).health]).toEqual([undefined, [], 'healthy'])
  })

  it('leaves a database bound whose label another machine has too, also once its own is removed', async () => {
    const w = await deployed({ services: { db: pinned('node.labels.Disk == ssd') } })
    w.wire.nodes[2].Spec.Labels = { Disk: 'ssd' }
    await w.pass()
    w.wire.nodes.splice(1, 1)
    w.commit({ db: { ...pinned('node.labels.Disk == ssd'), image: 'postgres:18' } })
    await w.pass(2)
    expect([w.bound(), (await w.shown()).sync]).toEqual([2, 'synced'])
  })

  it('is named in the status of a bound database, with a constraint that needs no approval', async () => {
    const w = await deployed()
    rejoin(w, 4)
    await w.pass()
    expect((await w.shown()).releases[0].healthReason).toEqual(mentions('new id node4', 'commit "node.hostname == host-node2"'))
    w.commit({ db: on(2) })
    await w.pass()
    expect(constraints(w)).toEqual(['node.hostname == host-node2'])
  })

  it('keeps a prune open for its old entry, and names the command that removes it', async () => {
    const w = await deployed()
    rejoin(w, 4)
    const swarm = createSwarm({ call: async () => ({ status: 200, body: w.wire.nodes }) })
    const { nodes } = targetNodes([], await nodesOn({ swarm, signal: new AbortController().signal }))
    const rows = coverageOf(nodes, new Map(), []).filter(({ coverage }) => coverage === 'down')
    expect(rows).toMatchObject([{ nodeId: 'node2', why: mentions('"docker node rm node2"') }])
  })
})

describe('new constraints that exclude the node with the data', long, () => {
  const why = mentions('pg_db would start empty', 'pg_data', 'is on node host-node2', '--approve')

  it.each([
    ['bound', db],
    ['placed by git', on(2)],
  ])('wait for an approved plan if the service is %s, whatever happens meanwhile', async (_, service) => {
    const w = await deployed({ services: { db: service } })
    const before = structuredClone(constraints(w))
    expect(await w.plan({ db: on(3) })).toEqual([mentions('warning', 'is on node host-node2')])
    await w.pass()
    expect([await w.shown(), await w.events('sync-waiting')]).toMatchObject([{ waitsForPerson: true, error: why }, [why]])
    await w.restart()
    for (const path of ['/nodes', '/tasks', '/services']) {
      w.wire.before = failing(path)
      await w.pass()
    }
    w.wire.before = () => null
    for (const pull of [false, true]) expect(await w.apply({ pull })).toMatchObject({ outcome: 'refused', text: why })
    expect(constraints(w)).toEqual(before)
    expect([(await approve(w)).outcome, constraints(w)]).toEqual(['applied', ['node.hostname == host-node3']])
  })

  it('wait if the service was deleted, or if the commit that scales to zero was skipped', async () => {
    const w = await deployed()
    w.commit({ db: { ...db, deploy: { replicas: 0 } } })
    w.commit({ db: on(3) })
    await w.pass()
    expect((await w.shown()).error).toEqual(why)
    w.fake.take('service', 'pg_db')
    await w.pass()
    expect([w.service('pg_db'), (await w.shown()).error]).toEqual([undefined, why])
  })

  it('do not wait after a scale to zero, nor for the sidecar that moves along', async () => {
    const reader = { ...backup, volumes: ['data:/data:ro'] }
    const w = await deployed({ services: { db, reader } })
    w.commit({ db: { ...db, deploy: { replicas: 0 } }, reader })
    await w.pass()
    w.commit({ db: on(3), reader: { ...reader, deploy: on(3).deploy } })
    await w.pass()
    expect([constraints(w), constraints(w, 'pg_reader')].flat()).toEqual(['node.hostname == host-node3', 'node.hostname == host-node3'])
  })

  it.each([
    ['that node has left', {}, on(3), (w) => w.wire.nodes.splice(1, 1)],
    ['the data is disposable', {}, disposable(on(3)), () => {}],
    ['the application is disposable', { prune: true, disposable: true }, on(3), () => {}],
  ])('do not wait if %s', async (_, policy, service, change) => {
    const w = await deployed({ policy })
    change(w)
    w.commit({ db: service })
    await w.pass()
    expect(constraints(w)).toEqual(['node.hostname == host-node3'])
  })

  it.each([
    [2, 'applied'],
    [3, 'refused'],
  ])('return a moved service to its origin only: node %i is %s, also after a plan', async (node, outcome) => {
    const w = await deployed({ policy: { automated: false } })
    await w.apply()
    await w.pass()
    w.unbind()
    await w.runOn('pg_db', 1)
    w.commit({ db: on(node) })
    await w.pass(2)
    expect((await w.apply()).outcome).toBe(outcome)
  })
})

describe('a renamed release', long, () => {
  const commit = (w, releases: string[], service = db) => {
    const files = releases.map((name) => [`${name}.yml`, JSON.stringify({ services: { db: service }, volumes: { data: {} } })])
    const declared = releaseFile(Object.fromEntries(releases.map((name) => [name, {}])))
    w.repo.commit({ 'shop.releases.yaml': declared, ...Object.fromEntries(files) })
    return w.pass()
  }
  const why = mentions('service store_db would start empty', 'undeclared service pg_db', 'pg_data', 'allow.volumes', '--approve')

  it.each([
    ['no pruning', {}],
    ['pruneFirst', pruneFirst],
  ])('waits for an approved plan under %s, and nothing is pruned meanwhile', async (_, policy) => {
    const w = await deployed({ policy })
    await commit(w, ['store'])
    await w.restart()
    await w.pass(5)
    expect([w.names('store_'), w.replicas('pg_db'), (await w.shown()).error]).toEqual([[], 1, why])
    expect(await w.apply()).toMatchObject({ outcome: 'refused', text: why })
    await approve(w)
    await w.pass(5)
    expect(w.replicas('store_db')).toBe(1)
  })

  it('waits if an earlier commit dropped the old one, until that has no services', async () => {
    const w = await deployed()
    await commit(w, ['web'], { image: 'web:1' })
    await commit(w, ['store'])
    expect([w.names('store_'), (await w.shown()).error]).toEqual([[], why])
    w.fake.take('service', 'pg_db')
    await w.pass()
    expect(w.replicas('store_db')).toBe(1)
  })

  it.each([
    ['is a second release beside the first', {}, ['pg', 'store'], db],
    ['has another image', {}, ['store'], backup],
    ['has disposable data', {}, ['store'], disposable(db)],
    ['is a disposable preview', { prune: true, disposable: true }, ['store'], db],
  ])('does not wait if it %s', async (_, policy, releases, service) => {
    const w = await deployed({ policy, data: { name: undefined } })
    await commit(w, releases, service)
    expect([w.replicas('store_db'), (await w.shown()).error]).toEqual([1, null])
  })
})

describe('a service that is renamed together with its volume', long, () => {
  const rename = (w, service = db) => {
    const services = { postgres: { ...service, volumes: ['store:/data'] } }
    w.repo.commit({ 'pg.yml': JSON.stringify({ services, volumes: { store: {} } }) })
    return w.pass()
  }

  it('waits for an approved plan, and the old one is not pruned meanwhile', async () => {
    const w = await deployed({ policy: pruneFirst })
    await rename(w)
    await w.pass(5)
    const why = mentions('start empty in place of the undeclared service pg_db', 'name: pg_data', '--approve')
    expect([w.service('pg_postgres'), w.replicas('pg_db'), (await w.shown()).error]).toEqual([undefined, 1, why])
    expect(await w.apply()).toMatchObject({ outcome: 'refused', text: why })
    await approve(w)
    await w.pass(5)
    expect([w.replicas('pg_postgres'), (await w.shown()).error]).toEqual([1, null])
  })

  it.each([
    ['has another image', backup],
    ['has disposable data', disposable(db)],
  ])('does not wait if it %s', async (_, service) => {
    const w = await deployed()
    await rename(w, service)
    expect([w.replicas('pg_postgres'), (await w.shown()).error]).toEqual([1, null])
  })
})

describe("an image's platforms", long, () => {
  const [amd64, arm64] = ['amd64', 'arm64'].map((architecture) => ({ architecture, os: 'linux' }))
  const sent = (w) => w.service('pg_db').spec.TaskTemplate.Placement?.Platforms?.map((one) => one.Architecture)
  /** Node 1 is arm64, and the others are amd64. The data is on node 2. */
  const mixed = async (platforms) => {
    const w = await deployed({ services: { web: { image: 'web:1' } }, controller: { logins: () => async () => ({ kind: 'none' }) } })
    for (const [index, node] of w.wire.nodes.entries())
      node.Description.Platform = { OS: 'linux', Architecture: index ? 'x86_64' : 'aarch64' }
    for (const tag of [17, 18]) w.fake.registry.set(`postgres:${tag}`, `sha256:${String(tag).repeat(32)}`)
    w.fake.platforms = platforms
    const push = (service) => {
      w.commit({ web: { image: 'web:1' }, db: service })
      return w.pass()
    }
    return { ...w, push }
  }

  it.each([
    ['some node', [amd64, { architecture: 'unknown', os: 'unknown' }], db, ['amd64']],
    ['no node', [{ architecture: 's390x', os: 'linux' }], db, undefined],
    ['no node that git admits', [arm64], on(2), undefined],
  ])('are sent or not if they match %s', async (_, platforms, service, expected) => {
    const w = await mixed(platforms)
    await w.push(service)
    expect([sent(w), await w.shown()]).toMatchObject([expected, { sync: 'synced', drift: 'none' }])
  })

  it("stay with their image, and a new image's are not sent if they exclude the bound node", async () => {
    const w = await mixed([amd64])
    await w.push(db)
    w.fake.platforms = [arm64]
    await w.push({ ...db, environment: { LEVEL: 'debug' } })
    expect([sent(w), w.bound()]).toEqual([['amd64'], 2])
    await w.push({ ...db, image: 'postgres:18' })
    expect([sent(w), w.bound(), (await w.shown()).sync]).toEqual([undefined, 2, 'synced'])
  })

  it('are not added while the image stays', async () => {
    const w = await mixed([])
    await w.push(db)
    w.fake.platforms = [amd64]
    await w.push({ ...db, environment: { LEVEL: 'debug' } })
    expect([sent(w), (await w.shown()).sync]).toEqual([undefined, 'synced'])
  })
})

it('creates no service on a local volume while the nodes cannot be listed', long, async () => {
  const w = await deployed({ services: { web: { image: 'web:1' } } })
  w.wire.before = failing('/nodes')
  w.commit({ db: pinned('node.labels.Disk == ssd') })
  await w.pass()
  expect([w.service('pg_db'), (await w.shown()).error]).toEqual([undefined, mentions('nodes could not be listed')])
  w.wire.before = () => null
  await w.pass()
  expect(constraints(w)).toEqual(['node.labels.Disk == ssd'])
})

describe('a change between a bind mount and a volume', long, () => {
  const mountsOf = (w) => w.service('pg_db').spec.TaskTemplate.ContainerSpec.Mounts.map(({ Source }) => Source)
  const mounting = async (w, ...volumes) => {
    w.declare({ name: 'shop', more: { allow: { volumes: ['pg_data'], hostPaths: ['/srv'] } } })
    const services = { db: { ...on(2), volumes } }
    w.repo.commit({ 'pg.yml': JSON.stringify({ services, volumes: { data: { name: 'pg_data' }, store: {} } }) })
    await w.pass(2)
  }

  it('waits for an approval, in either direction', async () => {
    const w = await deployed()
    await mounting(w, '/srv/pg:/data')
    expect([mountsOf(w), (await w.shown()).error]).toEqual([['pg_data'], mentions('loses its volume pg_data', 'a host folder')])
    await approve(w)
    await mounting(w, 'store:/data')
    expect([mountsOf(w), (await w.shown()).error]).toEqual([['/srv/pg'], mentions('loses its bind mount at /data', 'pg_store')])
    await approve(w)
    expect(mountsOf(w)).toEqual(['pg_store'])
  })

  it('needs none for a bind mount that is added, or was read-only', async () => {
    const w = await deployed()
    await mounting(w, 'data:/data', '/srv/pg:/init:ro')
    await mounting(w, 'data:/data', 'store:/init')
    expect(mountsOf(w).toSorted()).toEqual(['pg_data', 'pg_store'])
  })
})
