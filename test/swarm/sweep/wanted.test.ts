/** An object that something still wants, or that shows a sign of a mistake, is not pruned. */
import { describe, expect, it } from 'vitest'
import { pruneSweepText } from '../../../src/cli/swarm/sweep-text.ts'
import { addHold } from '../../../src/engine/admin/blocks/holds.ts'
import { silentLog } from '../../../src/engine/context.ts'
import { wire } from '../../../src/swarm/wire.ts'
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'

const stack = (services: object, more: object = {}) => JSON.stringify({ services, ...more })
const mounting = (data: object, more: object = {}) =>
  stack({ app: { image: 'a:1', volumes: ['data:/data'] } }, { volumes: { data }, ...more })
const everywhere = (name: string) => [name, name, name]
const explained = async (w, key: string) => (await w.prune().service.explain(key)).flatMap((one) => [one.why, ...one.notes]).join('\n')
const mountByHand = (w, Source: string) =>
  w.byHand('service', { Name: 'manual', TaskTemplate: { ContainerSpec: { Mounts: [{ Type: 'volume', Source, Target: '/d' }] } } })

/** The release `db` also has the volumes `db_shard-1` and `db_shard-2` on the first node. */
const shardedWorld = async () => {
  const w = await volumeWorld({ files: { 'db.yml': mounting({ name: 'db_shard-{{.Task.Slot}}' }) } })
  for (const node of [w.a, w.b, w.c]) node.volumes.length = 0
  for (const slot of [1, 2]) w.a.add(`db_shard-${slot}`, w.labels)
  return w
}

describe('a volume', { timeout: 120_000 }, () => {
  it.each([
    ['db_{{.Node.Hostname}}', everywhere('db_data')],
    ['db_{{.Task.Slot}}', everywhere('')],
    ['{{.Service.Name}}', everywhere('')],
  ])('is kept only if the undeployed declaration %s can name it', async (name, left) => {
    const w = await volumeWorld({
      files: { 'next.releases.yaml': releaseFile({ next: {} }), 'next.yml': mounting({ external: true, name }) },
    })
    await w.depart({ name: 'next', automated: false, more: { allow: { volumes: [name] } } })
    expect(w.left()).toEqual(left)
  })

  it('with a templated name is pruned with its release', async () => {
    const w = await shardedWorld()
    await w.depart()
    expect([w.a.names(), w.records()]).toEqual([[], []])
  })

  it('with a templated name is kept by a hold on one expansion', async () => {
    const w = await shardedWorld()
    await addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/db_shard-2`, reason: 'data' })
    await w.depart()
    expect([w.a.names().length, await w.stages()]).toEqual([2, ['db waiting']])
  })

  it('is kept if a service mounts it while another volume is being deleted', async () => {
    const w = await shardedWorld()
    w.a.before = (call) => call === 'DELETE /volumes/db_shard-1' && mountByHand(w, 'db_shard-2')
    await w.depart()
    expect(w.a.names()).toEqual(['db_shard-2'])
  })

  it('that another release took over stays after that use ends, even if its removal starts over', async () => {
    const user = mounting({ external: true, name: 'db_data' }, { networks: { default: { external: true, name: 'db_default' } } })
    const files = { 'user.releases.yaml': releaseFile({ user: {} }), 'user.yml': user }
    const w = await volumeWorld({ files })
    const app = { name: 'user', policy: { prune: true }, more: { allow: { volumes: ['db_data'], networks: ['db_default'] } } }
    await w.depart(app)
    expect(await w.stages()).toEqual(['db residual'])
    expect(await explained(w, 'db')).toContain('network db_default is kept: it is declared by application user')
    w.repo.commit({ 'user.releases.yaml': releaseFile({}) })
    await w.pass(10)
    expect([w.names('user_'), w.names('db_'), w.left(), w.records(), await w.stages()]).toEqual([[], [], everywhere('db_data'), [], []])
    expect((await w.prune().service.explain('db'))[0].notes).toEqual([expect.stringContaining('release user took it over')])
  })

  it('needs an approval even if it was used only while its node was unreachable', async () => {
    const w = await volumeWorld()
    w.engines.delete('c')
    await w.depart()
    await mountByHand(w, 'db_data')
    await w.pass()
    w.fake.take('service', 'manual')
    w.engines.set('c', w.c.engine)
    await w.pass(5)
    expect([w.c.names(), await w.stages()]).toEqual([['db_data'], ['db waiting']])
  })

  it('with a keep label is left and reported, and its release finishes', async () => {
    const w = await volumeWorld()
    w.a.volumes[0].Labels = { ...w.labels, DoNotDelete: 'true' }
    w.b.volumes[0].Labels = { ...w.labels, DoNotDelete: 'false', 'backup-retention': '30d' }
    await w.depart()
    expect([w.left(), w.records()]).toEqual([['db_data', '', ''], []])
    expect(await explained(w, 'db')).toContain('kept on host-node1: it has the keep label DoNotDelete; to delete it, run "docker volume rm')
  })

  it('with a keep label in git is named in the plan, and no node is needed to finish', async () => {
    const w = await volumeWorld({ files: { 'db.yml': mounting({ labels: { 'keep-from-leasehold': '' } }) } })
    w.engines.clear()
    w.declare()
    await w.pass()
    expect((await w.sweep()).items).toMatchObject([{ volumes: [], notes: [expect.stringContaining('keep label keep-from-leasehold')] }])
    await w.pass(2)
    expect([w.left(), w.records()]).toEqual([everywhere('db_data'), []])
  })

  it.each([
    ['no release', {}, everywhere('db_data')],
    ['another release', { other: { compose: 'keep.yml' } }, everywhere('')],
  ])('of an application that is left with %s', async (_case, releases, left) => {
    const w = await volumeWorld()
    w.declare({ name: 'db', policy: { prune: true, pruneVolumes: true } })
    w.repo.commit({ 'db.releases.yaml': releaseFile(releases) })
    await w.pass(4)
    expect(w.left()).toEqual(left)
    if (left[0] === '') return
    expect([w.replicas('db_app'), (await w.sweep()).plan?.why]).toEqual([3, expect.stringContaining('db declares no releases any more')])
    expect(await explained(w, 'db_data')).toMatch(/declares no releases any more.*swarm apply --approve/)
    await w.approve()
    await w.pass(2)
    expect(w.left()).toEqual(everywhere(''))
  })
})

describe('a config', { timeout: 120_000 }, () => {
  it('is kept if a rollback starts to need it while another is being deleted, and then gets a new quarantine', async () => {
    const configs = { a: { file: 'conf.txt' }, b: { file: 'conf.txt' } }
    const w = await pruneWorld({ files: { 'shop.yml': stack({ app: { image: 'a:1' } }, { configs }) } })
    const [a, b] = ['shop_a', 'shop_b'].map((name) => w.fake.objects('config').find((one) => one.name === name))
    await w.byHand('service', { Name: 'manual', TaskTemplate: {} })
    const update = (ContainerSpec: object) => {
      const query = { version: w.service('manual').version }
      const body = { Name: 'manual', TaskTemplate: { ContainerSpec } }
      return w.fake.engine.call({ method: 'POST', path: '/services/manual/update', query, body, signal: new AbortController().signal })
    }
    w.wire.before = (call) => call === `DELETE /configs/${a.id}` && update({ Configs: [{ ConfigID: b.id }] }).then(() => update({}))
    w.declare()
    await w.pass(3)
    expect(w.names()).toEqual(['shop_b'])
    w.fake.take('service', 'manual')
    await w.pass()
    expect([w.names(), await w.stages()]).toEqual([['shop_b'], ['shop quarantine']])
    await w.pass(2)
    expect(w.names()).toEqual([])
  })

  it('or network with a keep label is left, and its release finishes', async () => {
    const labels = { 'do-not-delete': 'yes' }
    const more = { configs: { a: { file: 'conf.txt', labels }, b: { file: 'conf.txt' } }, networks: { default: { labels } } }
    const w = await pruneWorld({ files: { 'shop.yml': stack({ app: { image: 'a:1' } }, more) } })
    w.declare()
    await w.pass(3)
    expect([w.names(), await w.stages()]).toEqual([['shop_a', 'shop_default'], []])
  })
})

describe('a service with a keep label', { timeout: 120_000 }, () => {
  const app = { image: 'a:1' }
  const kept = { image: 'a:1', labels: { DoNotDelete: 'true' } }

  it('restores and stops its departed release, until the label is removed', async () => {
    const w = await pruneWorld()
    w.declare()
    await w.pass(2)
    w.fake.change('service', 'shop_app', (spec) => (spec.Labels['DoNotDelete'] = 'true'))
    await w.pass(4)
    expect([w.replicas('shop_app'), w.wire.deleted, await w.stages()]).toEqual([2, [], ['shop waiting']])
    expect(await explained(w, 'shop')).toContain('docker service update --label-rm DoNotDelete shop_app')
    w.fake.change('service', 'shop_app', (spec) => delete spec.Labels['DoNotDelete'])
    await w.pass(3)
    expect(w.names()).toEqual([])
  })

  it('is reported as protecting its whole release, with nothing listed as both deleted and kept', async () => {
    const apps = [{ name: 'shop', policy: { prune: true } }]
    const w = await pruneWorld({ apps, files: { 'shop.yml': stack({ app, kept }) }, pruning: { prune: false } })
    w.repo.commit({ 'shop.releases.yaml': releaseFile({}) })
    await w.pass(3)
    const text = pruneSweepText(wire(await w.sweep()), 0)
    expect(text).toContain('service shop_kept protects the whole release: it has the keep label DoNotDelete; to let prune delete it, run')
    expect(text).not.toContain('shop_default is kept')
    // syncPolicy.prune deletes without the flag --prune, so the heading does not mention it.
    expect(text.split('\n')[0]).not.toContain('--prune')
    expect(w.names()).toEqual(['shop_app', 'shop_default', 'shop_kept'])
  })

  it.each([
    [false, ['shop_app', 'shop_default', 'shop_kept', 'shop_new']],
    [true, ['shop_app', 'shop_default', 'shop_kept', 'shop_old']],
  ])('stays when it is dropped, and refuses the commit if pruneFirst is %s', async (pruneFirst, names) => {
    const apps = [{ name: 'shop', policy: { pruneResources: true, pruneFirst } }]
    const w = await pruneWorld({ apps, files: { 'shop.yml': stack({ app, kept, old: app }) } })
    w.repo.commit({ 'shop.yml': stack({ app, new: app }) })
    await w.pass(5)
    expect([w.names(), w.replicas('shop_kept')]).toEqual([names, 1])
    expect(await explained(w, 'shop_kept')).toContain('--container-label-rm DoNotDelete')
  })
})

describe('a degraded application', { timeout: 120_000 }, () => {
  const rejected = [{ state: 'rejected', desiredState: 'shutdown', error: 'No such image' }]
  const renamed = async (policy: object) => {
    const w = await pruneWorld({ apps: [{ name: 'shop', policy: { pruneResources: true, ...policy } }] })
    w.repo.commit({ 'shop.yml': stack({ next: { image: 'missing:1' } }) })
    return w
  }

  it('keeps the service that it dropped, and a full quarantine follows its recovery', async () => {
    const w = await renamed({})
    w.fake.tasks.set('shop_next', rejected)
    await w.pass(4)
    expect([w.replicas('shop_app'), await explained(w, 'shop_app')]).toEqual([
      2,
      expect.stringContaining('the commit of shop has not worked yet (service shop_next: 0 of 1 running'),
    ])
    w.fake.tasks.clear()
    await w.pass()
    expect(await w.stages()).toEqual(['shop quarantine'])
    await w.pass(2)
    expect(w.names()).toEqual(['shop_default', 'shop_next'])
  })

  it('gets back a service that was scaled to zero, even between its reconciliations', async () => {
    const w = await renamed({})
    await w.pass()
    w.declare({ name: 'shop', policy: { pruneResources: true, interval: '1h' } })
    await w.pass()
    expect(w.replicas('shop_app')).toBe(0)
    w.fake.tasks.set('shop_next', rejected)
    await w.pass(2)
    expect(w.replicas('shop_app')).toBe(2)
  })

  it('keeps a release that it dropped', async () => {
    const w = await pruneWorld({ apps: [{ name: 'shop', policy: { prune: true } }] })
    w.fake.tasks.set('next_app', rejected)
    w.repo.commit({ 'shop.releases.yaml': releaseFile({ next: { compose: 'keep.yml' } }) })
    await w.pass(4)
    expect([w.replicas('shop_app'), await w.stages()]).toEqual([2, ['shop waiting']])
  })

  it('is still pruned with pruneFirst, or when it departs', async () => {
    const w = await renamed({ pruneFirst: true })
    for (const name of ['shop_app', 'shop_next']) w.fake.tasks.set(name, rejected)
    await w.pass(7)
    expect(w.names()).toEqual(['shop_default', 'shop_next'])
    w.declare()
    await w.pass(3)
    expect(w.names()).toEqual([])
  })
})

it('does not report unresolved revisions after a restart', { timeout: 120_000 }, async () => {
  const lines: string[] = []
  const w = await pruneWorld({ controller: { log: { ...silentLog, info: (_fields, text) => lines.push(text) } } })
  lines.length = 0
  await w.restart()
  expect(lines.filter((line) => line.includes('blocked'))).toEqual([])
})
