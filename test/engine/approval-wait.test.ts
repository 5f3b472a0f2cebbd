/** Three orphans exceed a limit of two per sweep. */
import { expect, it } from 'vitest'
import { addHold, approvePlan, dropPlan, getPlan, listPlans, removeHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { readEvents } from '../../src/store/events.ts'
import { root } from '../support/engine.ts'
import { mentions } from '../support/mentions.ts'
import { eachStore } from '../support/stores.ts'
import { sweepWorld } from '../support/sweep-world.ts'

eachStore('a plan that exceeded a limit', (open) => {
  const exceeded = async (limits = {}) => {
    const w = await sweepWorld(await open(), { mode: 'delete', graceMs: 60_000 })
    const { context } = w.engine
    context.limits = { perSweep: 2, sharePercent: 100, perDay: 100, ...limits }
    const orphans = [await w.orphan(), await w.orphan(), await w.orphan()]
    const left = async () => {
      for (let sweep = 0; sweep < 3; sweep++) await w.sweep(700)
      return w.provider.boxes.size
    }
    const waiting = () => listPlans(context, root, { state: 'waiting', limit: 10 })
    const hold = () => addHold(context, root, { targetType: 'resource', targetID: orphans[0].key, reason: 'mine' })
    await left()
    return { ...w, context, orphans, left, waiting, hold, plan: (await waiting())[0] }
  }
  const cancel = (w) => dropPlan(w.context, root, w.plan.id, 'not now')
  const upgrade = (w) => w.store.write((tx) => tx.db.deleteFrom('approval_waits').execute())

  it.each([
    ['nothing else', []],
    ['a cancel', [cancel]],
    ['an upgrade', [upgrade]],
    ['an upgrade and a cancel', [upgrade, cancel]],
  ])('still needs approval after a hold and %s', async (_, steps) => {
    const w = await exceeded()
    for (const step of steps) await step(w)
    const hold = await w.hold()
    expect(JSON.stringify(await explainKey(w.context, root, w.orphans[1].key, new AbortController().signal))).toMatch(
      /deleted only (with approval|after plan)/,
    )
    expect(await w.left()).toBe(3)
    await approvePlan(w.context, root, (await w.waiting())[0].id, 'reviewed')
    expect(await w.left()).toBe(1)
    await removeHold(w.context, root, hold.id)
    expect(await w.left()).toBe(1)
  })

  it('is replaced by one that new orphans join, and says so', async () => {
    const w = await exceeded()
    for (const { box } of w.orphans.slice(1)) w.provider.boxes.delete(box.resource.nativeId)
    await w.orphan()
    expect(await w.left()).toBe(2)
    const plans = await w.waiting()
    expect(plans.map((one) => one.removals.length)).toEqual([2])
    expect(await getPlan(w.context, root, w.plan.id)).toMatchObject({
      state: 'dropped',
      warning: mentions('outdated', plans[0].id.slice(0, 15)),
    })
    await expect(approvePlan(w.context, root, w.plan.id, 'reviewed')).rejects.toThrow('outdated')
  })

  it('returns at the first sweep after a cancel, without a new quarantine', async () => {
    const w = await exceeded()
    await cancel(w)
    await w.sweep(1)
    expect((await w.waiting()).map(({ id }) => id)).toEqual([w.plan.id])
  })

  it('is reported again after a cancel only when its set changes', async () => {
    const w = await exceeded()
    const reports = async () => {
      await w.left()
      const all = await readEvents(w.store, { project: null, after: 0, limit: 500, target: null })
      return all.filter(({ event }) => event.message.includes('so nothing was deleted')).length
    }
    await cancel(w)
    expect([await reports(), (await w.waiting()).length]).toEqual([1, 1])
    await w.hold()
    expect(await reports()).toBe(2)
  })

  it.each([
    [{ perDay: 200 }, 3],
    [{ perSweep: 3 }, 1],
  ])('after a hold and a raise to %j leaves %i', async (raised, left) => {
    const w = await exceeded()
    await w.hold()
    w.context.limits = { ...w.context.limits, ...raised }
    expect(await w.left()).toBe(left)
  })

  it('still needs approval after its limit was lowered and restored', async () => {
    const w = await exceeded()
    await w.hold()
    for (const perSweep of [1, 2]) {
      w.context.limits = { ...w.context.limits, perSweep }
      expect(await w.left()).toBe(3)
    }
  })

  it('still needs approval once it fits, if it was larger than the whole daily limit', async () => {
    const w = await exceeded({ perSweep: 10, perDay: 2 })
    await w.hold()
    expect([w.plan.state, await w.left(), (await w.waiting()).length]).toEqual(['waiting', 3, 1])
  })
})
