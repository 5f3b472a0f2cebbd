/** The controller dies after every call of a release's removal, from the sweep that scales it to the proof for its head. */
import { expect, it } from 'vitest'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'

it(
  'converges after a crash at any call: no unmanaged object is lost, records are last, and every deletion is recorded (I7)',
  { timeout: 900_000 },
  async () => {
    const w = await pruneWorld({ pruning: { graceMs: 1000, limits: { perSweep: 1, sharePercent: 5, perDay: 1000 } } })
    let left = Infinity
    const isDead = (): boolean => left <= 0
    const deaths: string[] = []
    let unsent = 0
    w.wire.before = (call) => {
      if (isDead() && call.startsWith('DELETE')) unsent++
      if (isDead()) throw new Error('dead')
    }
    w.wire.after = (call) => {
      if (--left === 0) deaths.push(call)
      if (isDead()) throw new Error('dead')
    }
    // A dead process writes nothing more, not even the outcome of its last call.
    const write = w.store.write.bind(w.store)
    w.store.write = (...given) => (isDead() ? Promise.reject(new Error('dead')) : write(...given))
    for (let at = 1; ; at++) {
      await w.byHand('service', { Name: 'shop_stranger', Labels: w.service('shop_app')?.labels, TaskTemplate: {} })
      const stranger = w.service('shop_stranger')
      w.wire.deleted = []
      unsent = 0
      w.declare()
      await w.pass(1, 10_000)
      left = at
      for (let step = 0; step < 2 && !isDead(); step++) await w.pass(1, 1000)
      if (!isDead()) break
      left = Infinity
      await w.restart()
      await w.pass(1, 1000)

      const where = `after call ${at}, ${deaths.at(-1)}`
      expect(w.wire.deleted.join(' '), where).toMatch(
        /^shop_app shop_conf shop_key shop_default leasehold\.rev\.\w+\.1 leasehold\.rel\.\w+$/,
      )
      expect([w.service('shop_stranger'), await w.stages()], where).toEqual([stranger, []])
      const item = (await w.prune().service.explain('shop')).find((one) => one.removal !== null)
      const { whole, removals } = await readReceipt(w.context, root, item?.removal ?? '')
      const intents = removals[0]?.calls.map((one) => one.resource.nativeID) ?? []
      expect([whole, removals[0]?.state, [...new Set(intents)].toSorted()], where).toEqual([true, 'gone', w.wire.deleted.toSorted()])
      // An intent is repeated only if the crash kept its call from being sent.
      expect(intents.length, where).toBe(w.wire.deleted.length + unsent)

      w.fake.take('service', 'shop_stranger')
      w.declare({ name: 'shop' })
      await w.pass(1, 10_000)
    }
    expect(deaths.filter((call) => call.startsWith('DELETE'))).toHaveLength(6)
    expect(deaths.filter((call) => call.startsWith('POST /services'))).toHaveLength(1)
  },
)
