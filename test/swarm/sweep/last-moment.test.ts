/** Changes between a removal's verdict and its next step. */
import { describe, expect, it } from 'vitest'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'

describe('a removal', { timeout: 120_000 }, () => {
  it('does not delete a service that was scaled up while another was being deleted', async () => {
    const w = await pruneWorld({ files: { 'shop.yml': JSON.stringify({ services: { a: { image: 'a:1' }, b: { image: 'b:1' } } }) } })
    const scale = (Replicas: number) => Object.assign(w.service('shop_b')?.spec ?? {}, { Mode: { Replicated: { Replicas } } })
    w.declare()
    await w.pass(2)
    w.wire.before = (call) => call.startsWith('DELETE /services/') && scale(1)
    await w.pass()
    expect(w.wire.deleted).toEqual(['shop_a'])
    scale(0)
    await w.pass()
    expect(w.names()).toEqual([])
  })

  it('keeps the old copy of a moved application if the new one has failed since its last reconciliation', async () => {
    const west = new FakeSwarm()
    const w = await pruneWorld({ controller: { swarms: { west: west.engine } } })
    w.declare({ name: 'shop', swarm: 'west', policy: { interval: '1h' } })
    await w.pass()
    expect(await w.stages()).toEqual(['shop quarantine'])
    west.tasks.set('shop_app', [{ state: 'pending' }])
    await w.pass(2)
    expect(w.replicas('shop_app')).toBe(2)
    west.tasks.clear()
    await w.pass(1, 3_600_000)
    await w.pass(2)
    expect(w.names()).toEqual([])
  })

  it('does not start for a service that a manual application dropped, until it is synced', async () => {
    const services = { a: { image: 'a:1' } }
    const w = await pruneWorld({ files: { 'shop.yml': JSON.stringify({ services: { ...services, b: { image: 'b:1' } } }) } })
    w.declare({ name: 'shop', automated: false, policy: { pruneResources: true } })
    await w.pass()
    w.repo.commit({ 'shop.yml': JSON.stringify({ services }) })
    await w.pass(2)
    expect([w.replicas('shop_b'), await w.stages()]).toEqual([1, ['shop waiting']])
  })
})
