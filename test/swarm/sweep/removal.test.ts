/** The removal of a departed application's release: quarantine, scale to zero, ordered deletion, and every way to cancel it. */
import { describe, expect, it } from 'vitest'
import { addFreeze, removeFreeze } from '../../../src/engine/admin/blocks/freezes.ts'
import { addHold, removeHold } from '../../../src/engine/admin/blocks/holds.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { removalsOfIntents, removalsWithoutRow } from '../../../src/store/audit-chain.ts'
import { addStop, endStops } from '../../../src/store/stops.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { downNode, graceMs, pruneWorld, wholeShop, type WorldOptions } from '../../support/prune-sweeps.ts'
import { compose, releaseFile, toldOf } from '../../support/prune-world.ts'
import { advance, eachStore } from '../../support/stores.ts'
import { EngineSaysNo } from '../../support/swarm-engine.ts'
import { until } from '../../support/until.ts'
import { silentLog } from '../../../src/engine/context.ts'

const slow = { timeout: 120_000 }

/** `shop` has left, and is scaled to zero. */
const scaled = async (options?: WorldOptions) => {
  const w = await pruneWorld(options)
  w.declare()
  await w.pass(2)
  expect(await w.stages()).toEqual(['shop scaled'])
  return w
}

eachStore('a departed release', (open) => {
  it('is quarantined, scaled to zero, then deleted with its records last, and leaves a receipt', slow, async () => {
    const w = await pruneWorld({ store: await open() })
    w.declare()
    await w.pass()
    await w.pass(1, graceMs - 1)
    expect([await w.stages(), w.replicas('shop_app')]).toEqual([['shop quarantine'], 2])
    await w.pass(1, 1)
    expect([await w.stages(), w.replicas('shop_app')]).toEqual([['shop scaled'], 0])
    await w.pass(1, graceMs - 1)
    expect(w.wire.deleted).toEqual([])
    await w.pass(1, 1)
    expect(w.wire.deleted.join(' ')).toMatch(/^shop_app shop_conf shop_key shop_default leasehold\.rev\.\w+\.1 leasehold\.rel\.\w+$/)
    expect((await w.prune().service.status()).leftovers).toMatchObject([{ left: [] }])
    await w.restart()
    expect(await w.sweep()).toMatchObject({ gate: 'open', items: [], pruned: ['shop'], orphaned: [] })
    expect((await toldOf(w.store, 'shop')).slice(-3)).toEqual(['removal.scaled', 'application.pruned', 'removal.gone'])

    const receipt = await readReceipt(w.context, root, 'shop')
    expect(receipt).toMatchObject({ whole: true, removals: [{ verdict: 'deleted', cause: 'departed' }] })
    expect(receipt.removals[0]?.calls.map((one) => one.resource.nativeID).toSorted()).toEqual(w.wire.deleted.toSorted())
    const id = receipt.removals[0]?.removalID ?? ''
    expect(await w.store.read((session) => removalsWithoutRow(session, [id, 'rm_0']))).toEqual(new Set(['rm_0']))
    expect((await w.store.read((session) => removalsOfIntents(session, [id]))).get(id)).toMatchObject({ state: 'gone', explained: true })
    await expect(readReceipt(w.context, { ...root, project: 'default' }, id)).rejects.toMatchObject({ code: 'not_found' })
    await w.store.write((tx) => tx.db.deleteFrom('audit').where('kind', '=', 'proof').execute())
    expect((await readReceipt(w.context, root, id)).whole).toBe(false)
  })
})

describe('a dropped job, whose task the Engine keeps', slow, () => {
  const app = { image: 'app:1' }
  const stack = (services) => JSON.stringify({ services })

  /** The job is the first removal, and the service `blog_old` is dropped after it. */
  const dropped = async (state: string) => {
    const files = {
      'shop.releases.yaml': releaseFile({ shop: {}, blog: {} }),
      'shop.yml': stack({ app, job: { ...app, deploy: { mode: 'replicated-job' } } }),
      'blog.yml': stack({ app, old: app }),
    }
    const w = await pruneWorld({ files, apps: [{ name: 'shop', policy: { pruneResources: true } }] })
    w.fake.tasks.set('shop_job', [{ state, desiredState: 'complete' }])
    await w.pass()
    w.repo.commit({ 'shop.yml': stack({ app }) })
    await w.pass(4)
    w.repo.commit({ 'blog.yml': stack({ app }) })
    await w.pass(4)
    expect(w.fake.leftTasks).toHaveLength(1)
    return w
  }

  it('is removed once it has completed, and delays no later removal', async () => {
    const w = await dropped('complete')
    expect([w.wire.deleted, await w.stages()]).toEqual([['shop_job', 'blog_old'], []])
  })

  it('is waited for while it runs, and both removals name its task and a remedy', async () => {
    const w = await dropped('running')
    w.wire.nodes = [{ ...downNode, ID: 'node1', Status: { State: 'ready' } }]
    await w.pass(2)
    const [task] = w.fake.leftTasks
    const remedy = [`task ${task.ID} is running on node far-away`, '"docker rm -f ']
    const whys = [mentions(...remedy), mentions('first removals of this kind', 'release shop', ...remedy)]
    expect((await w.sweep()).items.map(({ why }) => why)).toEqual(whys)
    expect((await w.prune().service.explain('blog_old'))[0].why).toEqual(whys[1])
    task.Status.State = 'failed'
    await w.pass(3)
    expect([w.wire.deleted, await w.stages()]).toEqual([['shop_job', 'blog_old'], []])
  })
})

describe('a removal', slow, () => {
  it('is only reported until the controller opts in, and cancelled when it opts out', async () => {
    const w = await pruneWorld({ pruning: { prune: false } })
    w.declare()
    await w.pass(4)
    expect(await w.sweep()).toMatchObject({ orphaned: ['shop'], items: [{ stage: 'reported', objects: { length: 4 } }] })
    expect(w.replicas('shop_app')).toBe(2)
    await w.restart({ prune: true })
    expect(w.replicas('shop_app')).toBe(0)
    await w.restart({ prune: false })
    expect([w.replicas('shop_app'), w.wire.deleted]).toEqual([2, []])
  })

  it('restores everything when the application returns, even a manual one', async () => {
    const services = { app: { image: 'a:1', deploy: { replicas: 3 } }, agent: { image: 'a:1', deploy: { mode: 'global' } } }
    const w = await scaled({ files: { 'shop.yml': JSON.stringify({ services }) } })
    expect(JSON.stringify(w.service('shop_agent')?.spec)).toContain('node.id==leasehold-removing')
    w.declare({ name: 'shop', automated: false })
    await w.pass(2)
    expect([w.replicas('shop_app'), w.wire.deleted]).toEqual([3, []])
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', drift: 'none', error: null })
  })

  it('waits for slow tasks without errors, but not for a node that is down', async () => {
    const w = await scaled()
    w.linger('shop_app')
    await w.pass()
    expect((await w.sweep()).items).toMatchObject([{ stage: 'draining', nextAt: (await w.store.now()) + 70_000 }])
    await w.pass(2)
    expect(w.wire.deleted).toEqual(['shop_app'])
    expect(await toldOf(w.store, 'shop')).not.toContain('application.prune-failed')
    w.wire.nodes.push(downNode)
    await w.pass()
    expect(await w.prune().service.explain('shop')).toMatchObject([{ stage: 'gone', notes: [expect.stringContaining('far-away')] }])
  })

  it.each([1, 4, 5])('leaves no partial stack when the application returns after %i deletions', async (count) => {
    const w = await scaled()
    w.wire.before = (call) => {
      if (call.startsWith('DELETE') && w.wire.deleted.length >= count) throw new EngineSaysNo(500, 'busy')
    }
    await w.pass()
    w.wire.before = () => null
    w.declare({ name: 'shop' })
    await w.pass(2)
    expect([w.names(), w.replicas('shop_app'), w.wire.deleted.length]).toEqual([wholeShop, 2, count])
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', drift: 'none', error: null })
  })

  it('spares an unmanaged service and an adopted secret, and keeps its records while that service uses its network', async () => {
    const w = await pruneWorld()
    const { Labels, TaskTemplate } = w.service('shop_app')?.spec ?? { Name: '' }
    await w.byHand('service', { Name: 'shop_debug', Labels, TaskTemplate: { Networks: (TaskTemplate as { Networks: unknown }).Networks } })
    w.fake.change('secret', 'shop_key', (spec) => delete spec.Labels?.['leasehold.created'])
    const stranger = w.service('shop_debug')
    w.declare()
    await w.pass(4)
    expect([w.wire.deleted, w.service('shop_debug')]).toEqual([['shop_app', 'shop_conf'], stranger])
    expect(await w.sweep()).toMatchObject({ pruned: [], residual: ['shop'] })
    expect((await w.sweep()).items[0]?.why).toEqual(mentions('network shop_default', 'service shop_debug'))
    w.fake.take('service', 'shop_debug')
    await w.restart()
    expect(await w.stages()).toEqual(['shop quarantine'])
    await w.pass(2)
    expect([w.names(), (await w.sweep()).pruned]).toEqual([['shop_key'], ['shop']])
    await w.pass()
    expect((await w.prune().service.explain('shop')).map((one) => one.stage)).toEqual(['gone', 'withdrawn', 'spared'])
  })

  it('keeps and reports a network that another application declares as external, even before that is deployed', async () => {
    const guest = compose('a:1', { networks: { default: { external: true, name: 'shop_default' } } })
    const w = await pruneWorld({ files: { 'guest.releases.yaml': releaseFile({ guest: {} }), 'guest.yml': guest } })
    w.declare({ name: 'guest', automated: false, more: { allow: { networks: ['shop_default'] } } })
    await w.pass(3)
    expect([w.names(), await w.stages()]).toEqual([['shop_default'], ['shop residual']])
    await w.prune().service.apply('guest', { actor: root })
    await w.pass()
    w.declare()
    await w.pass(6)
    expect((await w.prune().service.explain('guest'))[0]?.notes).toEqual([
      expect.stringMatching(/^network shop_default is kept: .*external/),
    ])
    expect(w.names()).toEqual([])
  })

  it('tries every member, keeps its records after a failure, and finishes in the next sweep', async () => {
    const w = await scaled()
    w.wire.before = (call) => {
      if (call.startsWith('DELETE /configs')) throw new EngineSaysNo(500, 'disk full')
    }
    await w.pass(2)
    expect(w.wire.deleted).toEqual(['shop_app', 'shop_key', 'shop_default'])
    expect(await w.sweep()).toMatchObject({ orphaned: ['shop'], items: [{ why: 'config shop_conf: disk full' }] })
    expect((await toldOf(w.store, 'shop')).filter((code) => code === 'application.prune-failed')).toHaveLength(1)
    w.wire.before = () => null
    await w.pass()
    expect((await w.sweep()).pruned).toEqual(['shop'])
  })

  it('stops retrying after three "in use" responses, until a restart', async () => {
    const w = await scaled()
    let asked = 0
    w.wire.before = (call) => {
      if (call.startsWith('DELETE /networks') && ++asked <= 3) throw new EngineSaysNo(400, 'network is in use by task x')
    }
    await w.pass(5)
    expect([asked, await w.stages()]).toEqual([3, ['shop residual']])
    await w.restart()
    expect(w.names()).toEqual([])
  })

  it('does not delete a service that was scaled up again', async () => {
    const w = await scaled()
    w.fake.change('service', 'shop_app', (spec) => (spec['Mode'] = { Replicated: { Replicas: 1 } }))
    await w.pass(2)
    expect([w.wire.deleted, w.replicas('shop_app')]).toEqual([[], 1])
    expect((await w.sweep()).items[0]?.why).toContain('shop_app changed after being scaled')
  })

  it('is cancelled by a hold, and starts again when the hold ends', async () => {
    const w = await scaled()
    const hold = await addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/shop`, reason: 'wait' })
    await w.pass(3)
    expect([w.replicas('shop_app'), await w.stages(), hold.warning]).toEqual([2, ['shop waiting'], undefined])
    await removeHold(w.context, root, hold.id)
    await w.pass(2)
    expect(w.names()).toEqual([])
  })

  it('is not started by a database that may be a copy, and a freeze stops it between two deletions', async () => {
    const w = await pruneWorld()
    await w.store.write((tx) => addStop(tx, { scope: '*', code: 'elsewhere', why: 'copied', evidence: '{}', epoch: null }))
    w.declare()
    await w.pass(3)
    expect(w.replicas('shop_app')).toBe(2)
    await w.store.write(endStops)
    const scope = `swarm:${w.fake.clusterId}`
    w.wire.before = (call) => call.startsWith('DELETE /services') && addFreeze(w.context, root, { scope, reason: 'stop' })
    await w.pass(3)
    expect(w.wire.deleted).toEqual(['shop_app'])
    await removeFreeze(w.context, root, scope)
    await w.settle()
    expect(w.names()).toEqual([])
  })

  it('deletes nothing more once another process has the lock, but still records the outcome of its last call (I3, I7)', async () => {
    const w = await scaled()
    const taken = { lock_owner: 'another', lock_fence: 99, lock_until: Number.MAX_SAFE_INTEGER }
    w.wire.before = (call) => call.startsWith('DELETE') && w.store.write((tx) => tx.db.updateTable('app_sets').set(taken).execute())
    await w.pass(2)
    expect(w.wire.deleted).toEqual(['shop_app'])
    expect((await readReceipt(w.context, root, 'shop')).removals[0]?.calls).toMatchObject([{ answer: { kind: 'accepted' } }])
  })

  it('stops between two deletions when the application returns in the middle of a sweep (I10)', async () => {
    const w = await scaled()
    w.wire.before = async (call) => {
      if (!call.startsWith('DELETE /services')) return
      w.declare({ name: 'shop' })
      await advance(w.store, 10_000)
      await until(async () => {
        await w.prune().tick()
        return (await w.prune().service.applications()).find((one) => one.error?.includes('to be cancelled'))
      }, 'its apply waits for the removal')
    }
    await w.pass(2)
    expect([w.wire.deleted, w.names(), w.replicas('shop_app')]).toEqual([['shop_app'], wholeShop, 2])
  })

  it('of a new kind starts alone and from the last wave, and the daily limit stops the next (I8)', async () => {
    const files = { 'shop.releases.yaml': releaseFile({ a: { wave: 0 }, b: { wave: 1 } }), 'a.yml': compose(), 'b.yml': compose() }
    const limits = { perSweep: 10, sharePercent: 100, perDay: 2 }
    const w = await pruneWorld({ files, pruning: { limits } })
    w.declare()
    await w.pass(2)
    expect(await w.stages()).toEqual(['b scaled', 'a waiting'])
    await w.restart({ limits: { ...limits, perDay: 1 } })
    await w.pass(2)
    expect([w.names('b_'), w.replicas('a_app'), (await w.sweep()).plan?.why]).toEqual([
      [],
      1,
      expect.stringContaining('1 of the 1 removals'),
    ])
    await w.pass(2, 86_400_000)
    expect(w.names('a_')).toEqual([])
  })

  it('logs each deletion as a warning with application and release', async () => {
    const lines: unknown[] = []
    const w = await scaled({ controller: { log: { ...silentLog, warn: (...line) => void lines.push(line) } } })
    expect(lines).toEqual([])
    await w.pass()
    expect(lines).toMatchObject(
      w.wire.deleted.map((name) => [{ application: 'shop', release: 'shop' }, expect.stringContaining(name) as string]),
    )
    expect(lines).toHaveLength(6)
  })

  it('deletes the last wave first, and the next when that is gone', async () => {
    const files = {
      'shop.releases.yaml': releaseFile({ a: { wave: 0 }, b: { wave: 2 }, c: { wave: 1 } }),
      'a.yml': compose(),
      'b.yml': compose(),
      'c.yml': compose(),
    }
    const w = await pruneWorld({ files })
    w.linger('b_app')
    w.declare()
    await w.pass(4)
    expect(w.wire.deleted).toEqual(['b_app'])
    w.wire.tasks = []
    await w.pass(3)
    expect(w.wire.deleted.filter((name) => name.endsWith('_app'))).toEqual(['b_app', 'c_app', 'a_app'])
  })
})
