/** An application in the app set drops a release or some of its objects, which are pruned after its apply or before it. */
import { describe, expect, it } from 'vitest'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { downNode, pruneWorld, shop, wholeShop } from '../../support/prune-sweeps.ts'
import { compose, releaseFile } from '../../support/prune-world.ts'
import { EngineSaysNo } from '../../support/swarm-engine.ts'

const next = (image = 'app:2') => ({ 'shop.yml': JSON.stringify({ services: { next: { image } } }) })
const withPolicy = (policy: Record<string, unknown>, files = {}) => pruneWorld({ files, apps: [{ name: 'shop', policy }] })
const two = { 'shop.releases.yaml': releaseFile({ shop: {}, extra: {} }), 'extra.yml': compose() }

describe('what an application drops', { timeout: 120_000 }, () => {
  it('is reported in that reconciliation if it is a release, and deleted only under the application’s own policy', async () => {
    const w = await withPolicy({}, two)
    w.repo.commit(shop)
    await w.pass()
    expect((await w.sweep()).items).toMatchObject([{ release: 'extra', rule: 'orphaned', stage: 'reported' }])
    await w.pass(2)
    expect(w.replicas('extra_app')).toBe(1)
    w.declare({ name: 'shop', policy: { prune: true } })
    await w.restart({ prune: false })
    await w.pass(2)
    expect([w.names('extra'), w.names()]).toEqual([[], wholeShop])
  })

  it('needs approval if it is a release of a manual application', async () => {
    const w = await withPolicy({}, two)
    w.repo.commit(shop)
    w.declare({ name: 'shop', automated: false, policy: { prune: true } })
    await w.pass(3)
    expect(w.replicas('extra_app')).toBe(1)
    await w.approve()
    await w.pass(2)
    expect(w.names('extra')).toEqual([])
  })

  it('is deleted object by object, even beyond the history, and never includes an unmanaged object', async () => {
    const w = await withPolicy({ historyMax: 1 })
    await w.byHand('config', { Name: 'shop_app', Labels: w.fake.objects('secret')[0]?.labels, Data: 'eA==' })
    for (const image of ['app:2', 'app:3', 'app:4']) {
      w.repo.commit(next(image))
      await w.pass()
    }
    expect((await w.sweep()).items).toMatchObject([{ stage: 'reported', notes: [mentions('config shop_app', 'not claimed')] }])
    w.wire.deleted = []
    w.declare({ name: 'shop', policy: { pruneResources: true } })
    await w.pass(3)
    expect([w.wire.deleted, w.names()]).toEqual([
      ['shop_app', 'shop_conf', 'shop_key'],
      ['shop_app', 'shop_default', 'shop_next'],
    ])
    w.repo.commit(shop)
    await w.pass()
    expect(w.replicas('shop_app')).toBe(2)
  })

  it('is kept while the apply fails', async () => {
    const w = await withPolicy({ pruneResources: true })
    w.wire.before = (call) => {
      if (call === 'POST /services/create') throw new EngineSaysNo(400, 'no')
    }
    w.repo.commit(next())
    await w.pass(3)
    expect([w.replicas('shop_app'), await w.stages()]).toEqual([2, ['shop waiting']])
    w.wire.before = () => null
    await w.pass(3, 1_800_000)
    expect(w.names()).toEqual(['shop_default', 'shop_next'])
  })

  it('is deleted except for a kind that cannot be listed', async () => {
    const w = await withPolicy({ pruneResources: true })
    w.repo.commit(next())
    await w.pass()
    w.wire.before = (call) => {
      if (call === 'GET /secrets') throw new EngineSaysNo(404, 'page not found')
    }
    await w.pass(4)
    expect(w.wire.deleted).toEqual(['shop_app', 'shop_conf'])
  })

  it('is proved by names alone, even if what its revision used is gone', async () => {
    const w = await withPolicy({ pruneResources: true })
    w.fake.change('service', 'shop_app', (spec) => (spec['TaskTemplate'] = { ContainerSpec: { Image: 'app:1' } }))
    w.fake.take('config', 'shop_conf')
    w.fake.take('secret', 'shop_key')
    w.repo.commit(next())
    await w.pass(3)
    expect(w.wire.deleted).toEqual(['shop_app'])
  })

  it('is kept while two applications declare its release', async () => {
    const w = await withPolicy({ pruneResources: true }, { 'rival.releases.yaml': releaseFile({ shop: {} }) })
    w.repo.commit(next())
    await w.pass()
    w.declare({ name: 'shop', policy: { pruneResources: true } }, { name: 'rival' })
    await w.pass(3)
    expect([w.replicas('shop_app'), (await w.sweep()).items[0]?.why]).toEqual([2, expect.stringContaining('rival and shop declare')])
  })
})

describe('pruneFirst', { timeout: 120_000 }, () => {
  const policy = { prune: true, pruneResources: true, pruneFirst: true }

  it('starts nothing new until the quarantine has passed and the old tasks are gone, and reports the wait', async () => {
    const w = await withPolicy(policy)
    const said = async () => (await w.prune().service.application('shop')).error
    w.linger('shop_app')
    w.repo.commit(next())
    await w.pass()
    await w.pass(1, 15_000)
    expect([await said(), w.replicas('shop_app')]).toEqual([expect.stringContaining('in quarantine until'), 2])
    await w.pass(3)
    expect(await said()).toContain('still running')
    w.wire.nodes.push(downNode)
    await w.pass(2)
    expect(await said()).toContain('nodes that are down: far-away')
    expect(w.names()).toEqual(['shop_conf', 'shop_default', 'shop_key'])
    w.wire.tasks = []
    await w.pass(4, 1_800_000)
    expect([w.names(), await said()]).toEqual([['shop_default', 'shop_next'], null])
  })

  it('deletes a dropped release before its replacement starts', async () => {
    const w = await withPolicy(policy)
    w.repo.commit({ ...two, 'shop.releases.yaml': releaseFile({ extra: {} }) })
    await w.pass(2)
    expect([w.replicas('shop_app'), w.names('extra')]).toEqual([0, []])
    await w.pass(2)
    expect([w.names(), w.replicas('extra_app')]).toEqual([[], 1])
  })

  it('stops nothing of a manual application until it is synced, and that approval outlasts the wait', async () => {
    const w = await withPolicy(policy)
    w.declare({ name: 'shop', automated: false, policy })
    await w.pass()
    w.repo.commit(next())
    await w.pass(3)
    expect(w.replicas('shop_app')).toBe(2)
    const { service } = w.prune()
    await service.apply('shop', { actor: root, approve: (await service.application('shop')).planHash ?? '' })
    await w.pass(3)
    expect([(await service.application('shop')).ended?.outcome, w.service('shop_app')]).toEqual(['applied', undefined])
  })

  it('recreates the old service if the commit is reverted after its deletion', async () => {
    const w = await withPolicy(policy)
    w.linger('shop_app')
    w.repo.commit(next())
    await w.pass(3)
    expect(w.wire.deleted).toEqual(['shop_app'])
    w.repo.commit(shop)
    await w.pass(2)
    expect([w.names(), w.replicas('shop_app')]).toEqual([wholeShop, 2])
  })
})
