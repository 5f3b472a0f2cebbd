/** When a sweep must not treat a release as undeclared, and when it needs approval. */
import { copyFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { approvePlan } from '../../../src/engine/admin/sweeps/plans.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld, wholeShop, type PruneWorld } from '../../support/prune-sweeps.ts'
import { filesOf, releaseFile, serviceNames, toldOf, writesOn } from '../../support/prune-world.ts'
import { EngineSaysNo, FakeSwarm } from '../../support/swarm-engine.ts'

const deny = (kind: string) => (w: PruneWorld) => {
  w.wire.before = (call) => {
    if (call === `GET /${kind}`) throw new EngineSaysNo(403, `may not list ${kind}`)
  }
  return () => (w.wire.before = () => null)
}

describe('a sweep', { timeout: 120_000 }, () => {
  it('hands a release over to a renamed manual application, across five sweeps and a restart', async () => {
    const w = await pruneWorld({ files: { 'store.releases.yaml': releaseFile({ shop: {} }) }, pruning: { pruneVolumes: true } })
    const from = w.fake.calls.length
    const held = async () => (await toldOf(w.store, 'default')).filter((code) => code === 'applications.prune-held').length
    const before = await held()
    w.declare({ name: 'store', automated: false })
    for (let sweep = 0; sweep < 5; sweep++) {
      await w.pass()
      expect(await w.sweep()).toMatchObject({ gate: 'open', pruned: [], orphaned: [], items: [{ release: 'shop', stage: 'spared' }] })
      expect(await held()).toBeGreaterThan(before)
      if (sweep === 2) await w.restart()
    }
    expect(writesOn(w.fake, from)).toEqual([])
  })

  it('touches nothing after a bad merge from ten to one, prunes one of ten, and runs exactly what is approved', async () => {
    const apps = Array.from({ length: 9 }, (_, index) => ({ name: `app${index}` }))
    const w = await pruneWorld({ apps, files: Object.fromEntries(apps.flatMap(({ name }) => Object.entries(filesOf(name)))) })
    const from = w.fake.calls.length
    w.declare()
    await w.pass()
    const { plan } = await w.sweep()
    expect(plan?.why).toContain('9 of 10')
    await w.pass(3)
    expect([writesOn(w.fake, from), (await w.sweep()).plan]).toEqual([[], plan])

    w.declare(...apps)
    await w.pass()
    w.declare(...apps.slice(1))
    await w.pass(3)
    expect(await w.sweep()).toMatchObject({ plan: null, pruned: ['app0'], items: [] })

    w.declare()
    await w.pass()
    await w.approve()
    await w.settle()
    expect(w.replicas('app2_app')).toBe(1)
    w.declare({ name: 'app1' })
    await w.pass(2)
    expect(serviceNames(w.fake)).toEqual(['app1_app', 'keep_app'])
    expect((await readReceipt(w.context, root, 'app2')).removals[0]?.found?.planApproval).toMatchObject({ approvedBy: 'root' })
  })

  it('needs approval for an empty app set, whatever the limits allow', async () => {
    const w = await pruneWorld({ apps: [] })
    w.scratch.appSet()
    await w.pass(3)
    expect(await w.sweep()).toMatchObject({
      why: expect.stringMatching(/^needs-approval\(empty set\)/),
      plan: { why: 'the app set declares no releases', command: expect.stringContaining('swarm apply --approve pl_') },
    })
    expect(w.replicas('keep_app')).toBe(1)
    await w.approve()
    await w.pass(2)
    expect(w.names('')).toEqual(['leasehold.ctl.default'])
    expect((await w.sweep()).why).toMatch(/^no plan waits for approval/)
  })

  it('does not reuse the plan of a reverted mistake when the mistake is repeated (I8)', async () => {
    const w = await pruneWorld({ apps: [] })
    const planOfEmptySet = async (): Promise<string> => {
      w.scratch.appSet()
      await w.pass(3)
      return (await w.sweep()).plan?.id ?? ''
    }
    const first = await planOfEmptySet()
    w.declare()
    await w.pass(2)
    await expect(approvePlan(w.context, root, first, 'late')).rejects.toThrow('outdated')
    expect(await planOfEmptySet()).not.toBe(first)
    await expect(approvePlan(w.context, root, first, 'later')).rejects.toThrow('outdated')
    expect(w.replicas('keep_app')).toBe(1)
  })

  it('needs approval for releases that depart with a change of app set', async () => {
    const w = await pruneWorld()
    const path = `${w.scratch.appSetPath}.new`
    w.declare()
    copyFileSync(w.scratch.appSetPath, path)
    await w.restart({}, { appSet: { mode: 'file', path } })
    await w.pass(3)
    expect([w.replicas('shop_app'), (await w.sweep()).plan?.why]).toEqual([2, mentions('app set', 'changed')])
    await w.approve()
    await w.pass(2)
    expect(w.names()).toEqual([])
    expect((await w.prune().service.swarms())[0]?.standing).toMatchObject({ appSetChanged: false })
  })

  it.each<[string, (w: PruneWorld) => () => unknown, string]>([
    ['the app set is a web page', (w) => (w.scratch.appSetText('<html>later</html>'), () => w.declare()), 'was not loaded'],
    [
      'git is unreachable',
      (w) => (w.repo.git('branch', '-m', 'main', 'away'), () => w.repo.git('branch', '-m', 'away', 'main')),
      'keep: its revision could not be resolved',
    ],
    ['secrets may not be listed', deny('secrets'), 'may not list secrets'],
    ['the records may not be listed', deny('configs'), 'may not list configs'],
  ])('deletes nothing while %s, and resumes afterwards', async (_, spoil, said) => {
    const w = await pruneWorld()
    w.declare()
    await w.pass(2)
    const mend = spoil(w)
    await w.pass(2)
    expect([w.wire.deleted, (await w.sweep()).why]).toEqual([[], expect.stringContaining(said)])
    mend()
    await w.pass(3)
    expect(w.names()).toEqual([])
  })

  it('checks git itself, and spares a release just taken over by an application that is not due for an hour', async () => {
    const heir = { name: 'heir', policy: { interval: '1h' } }
    const w = await pruneWorld({ files: filesOf('heir'), apps: [{ name: 'shop' }, heir] })
    w.declare(heir)
    await w.pass(2)
    expect(w.replicas('shop_app')).toBe(0)
    w.repo.commit({ 'heir.releases.yaml': releaseFile({ heir: {}, shop: {} }) })
    await w.pass(2)
    expect([w.wire.deleted, w.replicas('shop_app'), await w.stages()]).toEqual([[], 2, []])
  })

  it('is blocked by an application that cannot be planned, until an operator overrides exactly that', async () => {
    const w = await pruneWorld()
    const letPass = (name: string) => w.prune().service.letPass(name, { actor: root, reason: 'it has no files yet' })
    w.declare({ name: 'broken' })
    await w.pass(3)
    expect(await w.sweep()).toMatchObject({ gate: 'held', heldBy: [{ application: 'broken', code: 'never-planned' }] })
    await expect(letPass('keep')).rejects.toMatchObject({ code: 'bad_request' })
    await letPass('broken')
    await w.pass()
    w.repo.commit({ 'other.txt': 'x' })
    await w.pass(2)
    expect([(await w.sweep()).gate, w.replicas('shop_app')]).toEqual(['held', 2])
    await letPass('broken')
    await w.pass(2)
    expect(w.names()).toEqual([])
  })

  it('spares a release with an unreadable record, and continues despite other invalid records', async () => {
    const w = await pruneWorld()
    const torn = `leasehold.rev.${w.service('shop_app')?.labels['leasehold.uid']}.2`
    for (const Name of [torn, 'leasehold.rel.aaaaaaaaaaaa']) await w.byHand('config', { Name, Labels: {}, Data: 'eA==' })
    w.declare()
    await w.pass(3)
    expect([await w.stages(), w.replicas('shop_app')]).toEqual([['shop spared'], 2])
    w.fake.take('config', torn)
    await w.pass(3)
    expect([w.names(), w.names('leasehold.rel.aaaaaaaaaaaa').length]).toEqual([[], 1])
  })

  it('spares its own stack, identified by its container or by the setting, and the releases of other controllers', async () => {
    const w = await pruneWorld({ controller: { environment: { ...process.env, HOSTNAME: '0123456789ab' } } })
    w.linger('shop_app', { Status: { State: 'running', ContainerStatus: { ContainerID: '0123456789abcdef' } } })
    w.declare()
    await w.pass(3)
    expect((await w.sweep()).items[0]?.why).toContain('own stack')
    w.wire.tasks = []
    await w.restart({ ownStack: 'shop' })
    await w.pass(2)
    await w.restart({}, { controllerId: 'other' })
    await w.pass(2)
    expect([w.names(), w.replicas('shop_app')]).toEqual([wholeShop, 2])
    await w.restart()
    await w.pass(3)
    expect(w.names()).toEqual([])
  })

  it('deletes the old copy of a moved application once the new one is healthy, but no namesake on another Swarm', async () => {
    const west = new FakeSwarm()
    const w = await pruneWorld({
      files: { 'twin.releases.yaml': releaseFile({ keep: {} }) },
      apps: [{ name: 'shop' }, { name: 'twin', swarm: 'west' }],
      controller: { swarms: { west: west.engine } },
    })
    expect(serviceNames(west)).toEqual(['keep_app'])
    west.tasks.set('shop_app', [{ state: 'pending' }])
    w.declare({ name: 'shop', swarm: 'west' })
    await w.pass(3)
    expect([serviceNames(west), await w.stages(), w.replicas('shop_app')]).toEqual([['shop_app'], ['shop waiting'], 2])
    west.tasks.clear()
    west.plan('die-before', 1)
    await w.pass(2)
    expect(w.replicas('shop_app')).toBe(2)
    west.revive()
    await w.pass(4, 1_800_000)
    expect([serviceNames(w.fake), serviceNames(west)]).toEqual([['keep_app'], ['shop_app']])
  })
})

it('gives a next step that works when a branch is deleted', async () => {
  const w = await pruneWorld()
  w.repo.git('branch', '--move', 'main', 'other')
  w.declare()
  await w.pass(2)
  expect((await w.sweep()).why).toContain('leasehold swarm override keep')
  await w.prune().service.letPass('keep', { actor: root, reason: 'its branch was deleted' })
  await w.pass(3)
  expect(w.names()).toEqual([])
})
