import { describe, expect, it } from 'vitest'
import { noHistory } from '../../../src/swarm/model/rollout/types.ts'
import { settle, type Settled, type Waiting } from '../../../src/swarm/apply/settle.ts'
import { applyTest, changed, objectsOf, shop } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { testContext } from '../../support/swarm-releases.ts'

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
    now: () => ms,
    timeoutMs,
    pause: (by) => {
      ms += by
      step(ms / 1000, fake, () => stopping.abort())
      return Promise.resolve()
    },
    signal: stopping.signal,
  }
  const { services } = await objectsOf(changed(shop, 'web:1', 'web:2'))
  const settled = await settle(context.swarm, waiting, [{ release: 'shop', revision: '2', services }], noHistory)
  return { settled, seconds: ms / 1000, calls: fake.calls.slice(before) }
}

describe('the barrier between waves', () => {
  it('waits for the monitor period, even past the timeout, with two listings in each poll', async () => {
    const { settled, seconds, calls } = await wait(6000, (second, fake) => {
      if (second === 0) fake.tasks.set('shop_worker', [{}, { state: 'starting' }])
      if (second === 5) fake.tasks.delete('shop_worker')
    })
    expect([settled.kind, seconds]).toEqual(['worked', 10])
    expect(calls).toHaveLength(23)
    expect(new Set(calls)).toEqual(new Set(['GET /services', 'GET /tasks', 'GET /networks']))
  })

  it('is not passed by a single healthy poll, or by tasks of an earlier spec', async () => {
    const { settled, seconds } = await wait(60_000, (second, fake) => {
      if (second === 1) fake.tasks.set('shop_web', [{ old: true }])
      if (second === 4) fake.tasks.delete('shop_web')
    })
    expect([settled.kind, seconds]).toEqual(['worked', 9])
  })

  it('times out, and names what is not healthy', async () => {
    const { settled, seconds } = await wait(10_000, (_, fake) => fake.tasks.set('shop_web', [{ state: 'failed', error: 'exit 1' }]))
    expect(seconds).toBe(10)
    expect(settled).toMatchObject({
      kind: 'timed-out',
      why: 'service shop_web: 0 of 1 running; 1 failed: exit 1',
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
      why: expect.stringContaining('shop_web: Swarm rolled back'),
    })
  })

  it('treats a failed listing as neither healthy nor failed', async () => {
    const { settled } = await wait(5000, (second, fake) => fake.plan('refuse', second >= 5 ? 1 : 2))
    expect(settled).toMatchObject({ kind: 'timed-out', why: expect.stringContaining('could not be listed') })
  })

  it('ends when it is cancelled', async () => {
    const { settled } = await wait(60_000, (second, fake, stop) => {
      if (second === 0) fake.tasks.set('shop_web', [])
      if (second === 2) stop()
    })
    expect(settled).toEqual({ kind: 'cancelled' })
  })
})
