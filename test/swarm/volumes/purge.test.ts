/** The volumes of a departed release on simulated nodes, through the whole loop. */
import { describe, expect, it } from 'vitest'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { identityOf } from '../../../src/swarm/controller/identity.ts'
import { jobSpec } from '../../../src/swarm/volumes/job-spec.ts'
import type { JobOrder } from '../../../src/swarm/volumes/on-node.ts'
import { root } from '../../support/engine.ts'
import { volumeWorld, type VolumeWorld } from '../../support/prune-volumes.ts'
import { compose, releaseFile } from '../../support/prune-world.ts'
import { EngineSaysNo } from '../../support/swarm-engine.ts'

const everywhere = ['db_data', 'db_data', 'db_data']
const user = { Id: 'c1', Names: ['/backup'], Mounts: [{ Name: 'db_data' }] }
const receiptOf = async (w: VolumeWorld) => {
  const [item] = await w.prune().service.explain('db')
  return (await readReceipt(w.context, root, item?.removal ?? '')).removals[0]
}
const callsOn = async (w: VolumeWorld, node: string) =>
  (await receiptOf(w))?.calls.filter((one) => one.resource.immutableID === `${node}/db_data`).map((one) => one.answer?.kind ?? 'open')
const refusing =
  (what: string, status = 500) =>
  (call: string) =>
    call.startsWith(what) && Promise.reject(new EngineSaysNo(status, 'it broke'))
/** Runs between the listing on node2 and the delete request there, when its Engine is asked for its node id the fourth time. */
const afterTheLook = (w: VolumeWorld, change: () => unknown): void => {
  let asked = 0
  w.b.before = (call) => call === 'GET /info' && ++asked === 4 && change()
}

describe('which volumes are deleted', () => {
  it('all of the release’s: after the stack and a committed intent, before the records, each with a proof', async () => {
    const w = await volumeWorld()
    let then: unknown
    w.b.before = async (call) => call.startsWith('DELETE') && (then = [w.names('db_'), w.records().length, await callsOn(w, 'node2')])
    await w.depart()
    expect(then).toEqual([[], 2, ['open']])
    expect([w.left(), w.records(), await callsOn(w, 'node2')]).toEqual([['', '', ''], [], ['accepted']])
    const receipt = await receiptOf(w)
    expect(receipt?.proofs.filter((one) => one.resource.kind === 'volume')).toHaveLength(3)
    expect(JSON.stringify(receipt)).toContain('all nodes were checked for volumes of db: host-node1, host-node2, host-node3')
  })

  it('none without the opt-in', async () => {
    const w = await volumeWorld({ pruning: { pruneVolumes: false } })
    await w.depart()
    expect([w.left(), w.records(), await w.rows()]).toEqual([everywhere, [], undefined])
  })

  it('none that existed before, is another release’s, or has only the stack label: these are reported', async () => {
    const w = await volumeWorld()
    w.a.add('by-hand', { 'com.docker.stack.namespace': 'db' })
    w.b.volumes = []
    w.b.add('db_data', null)
    w.c.volumes = []
    w.c.add('db_data', { ...w.labels, 'leasehold.uid': 'another' })
    await w.depart()
    expect([w.left(), w.records()]).toEqual([['by-hand', 'db_data', 'db_data'], []])
    expect((await w.coverage())?.reported.join()).toMatch(/by-hand is kept on host-node1.*already existed.*created by another release/)
  })

  it.each(['db_data', 'db_{{.Node.Hostname}}'])(
    'none while a service without tasks mounts %s, and then only with an approval',
    async (Source) => {
      const w = await volumeWorld()
      const TaskTemplate = { ContainerSpec: { Mounts: [{ Type: 'volume', Source }] } }
      // As late as possible: while the nodes are being listed.
      w.b.before = () => w.service('other') ?? w.byHand('service', { Name: 'other', Mode: { Replicated: { Replicas: 0 } }, TaskTemplate })
      await w.depart()
      expect([w.left(), await w.stages()]).toEqual([everywhere, ['db residual']])
      w.b.before = () => null
      w.fake.take('service', 'other')
      await w.pass(3)
      expect(w.left()).toEqual(everywhere)
      await w.approve()
      await w.pass(2)
      expect([w.left(), w.records()]).toEqual([['', '', ''], []])
    },
  )

  it('none that an undeployed application declares', async () => {
    const services = { app: { image: 'app:1', volumes: ['data:/data'] } }
    const heir = compose('', { services, volumes: { data: { external: true, name: 'db_data' } } })
    const w = await volumeWorld({ files: { 'heir.releases.yaml': releaseFile({ heir: {} }), 'heir.yml': heir } })
    await w.depart({ name: 'heir', automated: false, more: { allow: { volumes: ['db_data'] } } })
    expect([w.left(), (await w.prune().service.explain('db'))[0].notes]).toEqual([
      everywhere,
      [expect.stringContaining('release heir took it over')],
    ])
  })

  it('none while the services cannot be listed', async () => {
    const w = await volumeWorld()
    w.b.before = () => void (w.wire.before = refusing('GET /services', 403))
    await w.depart()
    expect([w.left(), await w.rows()]).toEqual([everywhere, ['refused', 'refused', 'refused']])
  })

  const doubts: [string, (w: VolumeWorld) => unknown][] = [
    ['a container mounts it and the Engine counts none', (w) => w.b.containers.push(user)],
    ['the Engine counts a container and lists none', (w) => w.b.counted.push('db_data')],
    ['a plugin keeps its data', (w) => Object.assign(w.b.volumes[0] ?? {}, { Driver: 'ceph' })],
    ['the containers can’t be listed', (w) => (w.b.before = refusing('GET /containers'))],
    ['a container came after the look', (w) => afterTheLook(w, () => w.b.containers.push(user))],
    ['the Engine keeps answering 409', (w) => (w.b.before = refusing('DELETE', 409))],
  ]
  it.each(doubts)('none on a node where %s; the other nodes continue, and the records stay', async (_what, arrange) => {
    const w = await volumeWorld()
    arrange(w)
    await w.depart()
    expect([w.left(), w.records().length]).toEqual([['', 'db_data', ''], 2])
  })

  it('none that was replaced after the listing', async () => {
    const w = await volumeWorld()
    afterTheLook(w, () => Object.assign(w.b.volumes[0] ?? {}, { Labels: null }))
    await w.depart()
    expect([w.left(), await callsOn(w, 'node2')]).toEqual([['', 'db_data', ''], ['changed']])
  })

  it('none if the list of services may be another Swarm’s', async () => {
    const w = await volumeWorld()
    w.b.before = () => Object.assign(w.fake, { clusterId: 'another' })
    await w.depart()
    expect([w.names('db_'), w.left()]).toEqual([[], everywhere])
  })

  it('none once another process has taken over', async () => {
    const w = await volumeWorld()
    w.b.before = () =>
      w.store.write((tx) =>
        tx.db
          .updateTable('app_sets')
          .set({ lock_owner: 'other', lock_fence: 999, lock_until: tx.now + 1e9 })
          .execute(),
      )
    await w.depart()
    expect([w.names('db_'), w.left()]).toEqual([[], everywhere])
  })
})

describe('coverage', () => {
  it('waits out a 409 under one intent', async () => {
    const w = await volumeWorld()
    let refusals = 0
    w.b.before = (call) => call.startsWith('DELETE') && ++refusals < 3 && refusing('DELETE', 409)(call)
    await w.depart()
    expect([w.records(), await callsOn(w, 'node2')]).toEqual([[], ['accepted']])
  })

  it('is only the manager’s node without a route to others; the rest stays open across a restart, and closes when reached', async () => {
    const w = await volumeWorld()
    w.engines.clear()
    w.c.listed.Spec.Availability = 'drain'
    await w.depart()
    await w.restart()
    expect([await w.rows(), (await w.sweep()).residual]).toEqual([['done', 'unreached', 'drained'], ['db']])
    expect((await w.sweep()).items[0]?.why).toMatch(/db_data on host-node2 remains: unreached.*volumeJobImage/)
    // The names are swapped, because each Engine reports its own node id.
    w.engines.set('host-node2', w.c.engine).set('host-node3', w.b.engine)
    await w.pass()
    expect([await w.rows(), w.records(), await w.prune().volumes.list()]).toEqual([['done', 'done', 'done'], [], []])
  })

  it('ends when a node without an access method is acknowledged, and deletes nothing there', async () => {
    const w = await volumeWorld()
    w.engines.delete('b')
    await w.depart()
    expect((await w.sweep()).items[0]?.why).toMatch(/Leasehold has no access.*swarm acknowledge db node2/)
    await w.prune().volumes.acknowledge(root, { release: 'db', node: 'node2', reason: 'deleted by hand' })
    await w.pass()
    expect([await w.rows(), w.records(), w.b.names()]).toEqual([['done', 'unreached', 'done'], [], ['db_data']])
  })

  it.each(['fails', 'is empty'])('is empty if the list of nodes %s', async (how) => {
    const w = await volumeWorld()
    if (how === 'fails') w.wire.before = refusing('GET /nodes')
    else w.wire.nodes = []
    await w.depart()
    expect([w.names('db_'), w.left(), w.records().length]).toEqual([[], everywhere, 2])
  })

  it('verifies a deletion whose response was lost by the next listing', async () => {
    const w = await volumeWorld()
    w.b.before = (call) => call.startsWith('DELETE') && w.b.volumes.pop() && Promise.reject(new Error('socket hang up'))
    await w.depart()
    await w.pass()
    expect([await w.rows(), await callsOn(w, 'node2')]).toEqual([['done', 'done', 'done'], ['gone']])
  })

  it('retries a failing node less and less often', async () => {
    const w = await volumeWorld()
    let looks = 0
    w.b.before = (call) => call === 'GET /volumes' && ++looks && refusing('GET')(call)
    await w.depart()
    looks = 0
    await w.pass(8, 60_000)
    expect([looks, await w.rows()]).toEqual([4, ['done', 'failed', 'done']])
  })
})

it('removes a job that a dead controller left, also with pruning off, and no service that only looks like one', async () => {
  const w = await volumeWorld({ pruning: { prune: false, pruneVolumes: false } })
  const order = { clusterId: w.fake.clusterId, nonce: 'abc' } as JobOrder
  const spec = jobSpec(order, (await identityOf(w.store, 'default')).signer, 'node:24', [])
  await w.byHand('service', spec)
  await w.byHand('service', { ...spec, Name: 'leasehold-volumes-copy' })
  await w.pass()
  expect(w.names('leasehold-volumes')).toEqual(['leasehold-volumes-copy'])
})
