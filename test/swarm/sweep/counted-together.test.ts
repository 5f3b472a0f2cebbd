/** A plan beyond the limits must not get through one removal at a time (I8). */
import { describe, expect, it } from 'vitest'
import { addHold, dropPlan, getPlan } from '../../../src/engine/admin/index.ts'
import { defaultLimits } from '../../../src/model/sweep/limits.ts'
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { compose, filesOf, releaseFile } from '../../support/prune-world.ts'

describe('what one sweep found', { timeout: 120_000 }, () => {
  it('needs approval as a whole, even while its applications become healthy in turn', async () => {
    const policy = { prune: true, wait: true }
    const files = (name: string) => ({
      ...filesOf(name),
      [`${name}.releases.yaml`]: releaseFile({ [name]: {}, [`${name}db`]: {} }),
      [`${name}db.yml`]: compose(),
    })
    const w = await pruneWorld({ apps: ['a', 'b'].map((name) => ({ name, policy })), files: { ...files('a'), ...files('b') } })
    w.repo.commit({ ...filesOf('a'), ...filesOf('b') })
    await w.pass(2)
    const { plan } = await w.sweep()
    expect(plan?.why).toMatch(/2 of 5.*limitSharePercent/)
    w.fake.tasks.set('b_app', [{ state: 'pending' }])
    await w.pass()
    expect([w.replicas('adb_app'), (await w.sweep()).plan]).toEqual([1, plan])
    await w.approve()
    await w.pass()
    expect([w.replicas('adb_app'), w.replicas('bdb_app')]).toEqual([0, 1])
    w.fake.tasks.clear()
    await w.pass(2)
    expect([w.names('adb'), w.names('bdb')]).toEqual([[], []])
  })

  it('is still counted together when the quarantine of a part restarts', async () => {
    const w = await pruneWorld({ apps: [{ name: 'shop' }, { name: 'a' }], files: filesOf('a') })
    w.declare()
    await w.pass()
    w.fake.take('secret', 'shop_key')
    await w.pass(2)
    expect([w.replicas('a_app'), w.replicas('shop_app')]).toEqual([1, 2])
  })

  it('is not counted with what a later sweep found', async () => {
    const w = await pruneWorld({ apps: [{ name: 'shop' }, { name: 'a' }], files: filesOf('a') })
    w.declare({ name: 'shop' })
    await w.pass()
    w.declare()
    await w.pass(2, 100_000)
    expect([w.replicas('a_app'), w.replicas('shop_app')]).toEqual([0, 2])
  })
})

describe('a departed application with three releases', { timeout: 120_000 }, () => {
  const files = {
    'big.releases.yaml': releaseFile({ big1: {}, big2: {}, big3: {} }),
    'big1.yml': compose(),
    'big2.yml': compose(),
    'big3.yml': JSON.stringify({ services: { app: { image: 'app:1', volumes: ['data:/data'] } }, volumes: { data: {} } }),
  }
  const apps = [{ name: 'big' }, { name: 'shop' }]

  it('counts as one against the share limit', async () => {
    const w = await pruneWorld({ apps, files, pruning: { limits: { ...defaultLimits, perSweep: 3 } } })
    w.declare({ name: 'shop' })
    await w.pass()
    expect((await w.sweep()).plan).toBeNull()
    await w.pass(5)
    expect([w.names('big'), w.replicas('shop_app')]).toEqual([[], 2])
  })

  it.each([
    ['it exceeds the limit per sweep', { limits: { ...defaultLimits, perSweep: 2 } }, [{ name: 'shop' }]],
    ['it exceeds the limit per day', { limits: { ...defaultLimits, perDay: 2 } }, [{ name: 'shop' }]],
    ['a volume would be deleted', { pruneVolumes: true }, [{ name: 'shop' }]],
    ['another application departs with it', { limits: { ...defaultLimits, sharePercent: 40 } }, []],
  ])('needs approval if %s', async (_when, pruning, staying) => {
    const w = await pruneWorld({ apps, files, pruning })
    w.declare(...staying)
    await w.pass(3)
    expect((await w.sweep()).plan).not.toBeNull()
    expect(['big1_app', 'big2_app', 'big3_app'].map((name) => w.replicas(name))).toEqual([1, 1, 1])
  })
})

describe('two releases that wait for approval', { timeout: 120_000 }, () => {
  const apps = [{ name: 'shop' }, { name: 'a' }]
  const waiting = async () => {
    const w = await pruneWorld({ apps, files: filesOf('a') })
    w.declare()
    await w.pass()
    return { ...w, plan: (await w.sweep()).plan.id }
  }
  const hold = (w) => addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/a`, reason: 'mine' })

  it.each([
    ['one is declared again', [(w) => w.declare({ name: 'a' })]],
    ['the plan is cancelled and one is held', [(w) => dropPlan(w.context, root, w.plan, 'no'), hold]],
    ['one is held across an upgrade', [(w) => w.store.write((tx) => tx.db.deleteFrom('approval_waits').execute()), hold]],
  ])('leave the other waiting if %s', async (_, steps) => {
    const w = await waiting()
    for (const step of steps) await step(w)
    await w.restart()
    await w.pass(3)
    expect([w.replicas('shop_app'), (await getPlan(w.context, root, w.plan)).state]).toEqual([2, 'dropped'])
    await w.approve()
    await w.pass(2)
    expect([w.names(), w.replicas('a_app')]).toEqual([[], 1])
  })

  it.each([
    ['the limits are raised', [(w) => w.restart({ limits: { ...defaultLimits, sharePercent: 100 } })]],
    ['both were declared again', [(w) => w.declare(...apps), (w) => w.pass(), (w) => w.declare({ name: 'a' })]],
  ])('stop waiting if %s', async (_, steps) => {
    const w = await waiting()
    for (const step of steps) await step(w)
    await w.pass(4)
    expect(w.names()).toEqual([])
  })
})
