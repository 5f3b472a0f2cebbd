import { expect, it } from 'vitest'
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'

it('runs a sync that was requested during a reconciliation as soon as that ends', { timeout: 60_000 }, async () => {
  const w = await pruneWorld({ apps: [] })
  w.declare({ name: 'shop', automated: false })
  w.wire.before = async (call) => {
    if (call !== 'GET /services' || (await w.prune().service.applications()).length < 2) return
    w.wire.before = () => null
    await w.prune().service.apply('shop', { actor: root })
    await w.prune().tick()
    await w.prune().tick()
  }
  await w.pass(1, 10_000)
  expect((await w.prune().service.application('shop')).ended).toMatchObject({ outcome: 'applied' })
})

it('checks the health of a rollout again before the next interval', { timeout: 60_000 }, async () => {
  const w = await pruneWorld({ apps: [] })
  w.fake.tasks.set('shop_app', [{ state: 'starting' }])
  w.declare({ name: 'shop' })
  await w.pass(1, 10_000)
  expect((await w.prune().service.application('shop')).health).toBe('progressing')
  w.fake.tasks.clear()
  await w.pass(1, 15_000)
  expect((await w.prune().service.application('shop')).health).toBe('healthy')
})
