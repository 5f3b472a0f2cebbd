import { describe, expect, it } from 'vitest'
import { settle, type Settled, type Waiting } from '../../../src/prune/apply/settle.ts'
import { applyTest, changed, shop } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { testContext } from '../../support/swarm-releases.ts'

const releases = [{ release: 'shop', services: ['shop_web', 'shop_worker'] }]

/** @param step external changes after that many seconds */
const wait = async (
  timeoutMs: number,
  step: (seconds: number, fake: FakeSwarm, stop: () => void) => void,
): Promise<{ settled: Settled; seconds: number; calls: string[] }> => {
  const fake = new FakeSwarm()
  const context = await testContext(fake.engine)
  await applyTest(context, shop)
  await applyTest(context, changed(shop, 'web:1', 'web:2'))
  const before = fake.calls.length
  const stopping = new AbortController()
  let ms = 0
  step(0, fake, () => stopping.abort())
  const waiting: Waiting = {
    monotonic: () => ms,
    pause: (by) => {
      ms += by
      step(ms / 1000, fake, () => stopping.abort())
      return Promise.resolve()
    },
    signal: stopping.signal,
  }
  const settled = await settle(context.swarm, waiting, releases, timeoutMs)
  return { settled, seconds: ms / 1000, calls: fake.calls.slice(before) }
}

describe('the barrier between waves', () => {
  it('waits until two consecutive polls, of two listings each, show everything healthy', async () => {
    const { settled, seconds, calls } = await wait(60_000, (second, fake) => {
      if (second === 0) fake.tasks.set('shop_worker', [{}, { state: 'starting' }])
      if (second === 5) fake.tasks.delete('shop_worker')
    })
    expect(settled).toEqual({ kind: 'healthy' })
    expect(seconds).toBe(6)
    expect(calls).toHaveLength(14)
    expect(new Set(calls)).toEqual(new Set(['GET /services', 'GET /tasks']))
  })

  it('is not passed by a single healthy poll, or by tasks of an earlier spec', async () => {
    const { settled, seconds } = await wait(60_000, (second, fake) => {
      if (second === 1) fake.tasks.set('shop_web', [{ old: true }])
      if (second === 4) fake.tasks.delete('shop_web')
    })
    expect([settled.kind, seconds]).toEqual(['healthy', 5])
  })

  it('times out, and names what is not healthy', async () => {
    const { settled, seconds } = await wait(10_000, (_, fake) => fake.tasks.set('shop_web', [{ state: 'failed', error: 'exit 1' }]))
    expect(seconds).toBe(10)
    expect(settled).toMatchObject({
      kind: 'timed-out',
      releases: [
        { release: 'shop', health: { health: 'degraded', services: [{ why: '0 of 1 running; 1 failed: exit 1' }, { health: 'healthy' }] } },
      ],
    })
  })

  it('ends at once where the Swarm rolled a service back', async () => {
    const { settled, seconds } = await wait(60_000, (second, fake) => {
      if (second === 0) fake.tasks.set('shop_web', [{ state: 'starting' }])
      if (second === 3) fake.rollBack('shop_web')
    })
    expect(seconds).toBe(3)
    expect(settled).toMatchObject({
      kind: 'failed',
      releases: [{ release: 'shop', services: ['shop_web'], why: expect.stringContaining('rolled back') as string }],
    })
  })

  it('treats a failed listing as neither healthy nor failed', async () => {
    const { settled } = await wait(5000, (second, fake) => fake.plan('refuse', second >= 5 ? 1 : 2))
    expect(settled).toMatchObject({ kind: 'timed-out', releases: [{ health: { health: 'unknown' } }] })
  })

  it('ends when it is cancelled', async () => {
    const { settled } = await wait(60_000, (second, fake, stop) => {
      if (second === 0) fake.tasks.set('shop_web', [])
      if (second === 2) stop()
    })
    expect(settled).toEqual({ kind: 'cancelled' })
  })
})
