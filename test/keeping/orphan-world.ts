/** An engine on a fake cloud, with orphans and a sweep mode that the test can change. */
import { readSweepSettings } from '../../src/cli/settings/sweep-config.ts'
import { addHold, getPlan, listPlans, makePlans } from '../../src/engine/admin/index.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { never } from './support.ts'

const day = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }

export const world = async (mode, openCloud?) => {
  const e = await (openCloud ?? simulated)()
  const { context } = e.engine
  const setSweeps = (sweeps, variables = {}) => {
    const given = readSweepSettings(variables, false, { value: JSON.stringify({ grace: '1s', ...sweeps }), origin: 'test' })
    context.sweepSettings = (provider) => given.get(provider)
  }
  setSweeps({ mode })
  const orphan = async (clocks = day) => {
    const box = await e.box(clocks)
    await e.abandon(box.lease)
    return { ...box, target: `${box.lease.provider}/${box.lease.location}/${box.machine}` }
  }
  /** Orphans past their quarantine, which no sweep has planned yet. */
  const ripe = async (count) => {
    const before = { ...context }
    const boxes = []
    for (let left = count; left > 0; left -= 1) boxes.push(await orphan())
    setSweeps({ mode: 'report' })
    await e.sweep(2)
    context.sweepSettings = (provider) => before.sweepSettings(provider)
    return boxes
  }
  return Object.assign(e, {
    context,
    setSweeps,
    orphan,
    ripe,
    setLimits: (limits) => Object.assign(context, { limits: { ...context.limits, ...limits } }),
    plan: async () => (await makePlans(context, root, {}, never))[0],
    open: () => listPlans(context, root, { open: true, limit: 10 }),
    texts: async ({ id }) => (await getPlan(context, root, id)).removals.map(({ status }) => status.text),
    hold: ({ target }) => addHold(context, root, { targetType: 'resource', targetID: target, reason: 'mine' }),
  })
}
