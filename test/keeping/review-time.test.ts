/** In approve mode, an orphan's plan comes soon, and its backstop waits for the decision. */
import { describe, expect, it } from 'vitest'
import { removeHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { followUpAt } from '../../src/model/sweep/follow-up.ts'
import { withAws } from '../support/aws/suite.ts'
import { root } from '../support/engine.ts'
import { aws } from './clouds.ts'
import { world } from './orphan-world.ts'
import { discardNow, never, wrapProvider } from './support.ts'

const minute = 60_000
const hour = 60 * minute
const twoHours = { ttlSeconds: 7200, idleTimeoutSeconds: 7200 }

describe("an orphan's backstop", () => {
  const found = async (mode) => {
    const e = await world(mode)
    const box = await e.orphan(twoHours)
    await e.sweep()
    const foundAt = await e.store.now()
    await e.pass(1)
    const passUntil = async (hours) => e.pass((foundAt + hours * hour - (await e.store.now())) / minute, 120)
    return { e, box, passUntil }
  }

  it('moves three days ahead once in approve mode, and no change of mode shortens that', async () => {
    const { e, box, passUntil } = await found('approve')
    await e.sweep(2)
    expect(await e.open()).toMatchObject([{ state: 'waiting' }])
    await passUntil(40)
    e.setSweeps({ mode: 'report' })
    await passUntil(69)
    expect(e.exists(box.machine)).toBe(true)
    e.setSweeps({ mode: 'approve' })
    await passUntil(74)
    expect(e.exists(box.machine)).toBe(false)
  })

  it('does not move in report mode', async () => {
    const { e, box, passUntil } = await found('report')
    await passUntil(4)
    expect(e.exists(box.machine)).toBe(false)
  })

  it.each([
    [
      'hold',
      (e, box) =>
        e.hold(box).then(
          ({ id }) =>
            () =>
              removeHold(e.context, root, id),
        ),
    ],
    ['keep label', (_e, box) => box.labelMachine('DoNotDelete', 'true')],
  ])('returns to those three days after a %s', async (_sign, keep) => {
    const { e, box, passUntil } = await found('approve')
    const lift = await keep(e, box)
    await passUntil(5)
    await lift()
    await passUntil(69)
    expect(e.exists(box.machine)).toBe(true)
    await passUntil(74)
    expect(e.exists(box.machine)).toBe(false)
  })

  it('is moved again after a failure', async () => {
    const e = await world('approve')
    const box = await e.orphan(twoHours)
    const undo = wrapProvider(e, () => ({ rearm: () => Promise.reject(new Error('unavailable')) }))
    await e.sweep()
    await e.pass(20, 5)
    undo()
    await e.pass(240, 10)
    expect(e.exists(box.machine)).toBe(true)
  })
})

withAws("an orphan's backstop on aws", () => {
  it('moves without restarting the quarantine, and is not forecast while a discarded keep label remains', async () => {
    const e = await world('approve', aws)
    const box = await e.orphan(twoHours)
    const backstop = async () => (await explainKey(e.context, root, box.target, never)).forecast.ends.find(({ by }) => by === 'backstop')
    await e.sweep()
    await e.pass(1)
    expect(Date.parse((await backstop()).earliest) - (await e.store.now())).toBeGreaterThan(71 * hour)
    await e.sweep()
    expect(await e.open()).toMatchObject([{ state: 'waiting' }])
    await box.labelMachine('DoNotDelete', 'true')
    await e.sweep()
    await discardNow(e, box.target)
    expect(await backstop()).toBeUndefined()
  })
})

describe('the follow-up sweep', () => {
  /** The minutes after the first sighting at which the account was listed, with a new orphan every ten minutes. */
  const listings = async (mode) => {
    const e = await world(mode)
    e.setSweeps({ mode, grace: '15m', interval: '1h' })
    await e.pass(5)
    await e.orphan()
    const read = (table, column) => e.store.read(({ db }) => db.selectFrom(table).select(`${column} as at`).orderBy(column).execute())
    for (let round = 0; round < 18; round++) {
      await e.pass(10, 2.5)
      await e.orphan()
    }
    const [{ at: firstSeen }] = await read('findings', 'first_seen_at')
    const minutes = (await read('sweeps', 'started_at')).map(({ at }) => Math.round((at - firstSeen) / minute))
    return minutes.filter((at) => at >= 0)
  }

  it('ends the quarantine in approve mode, and an interval has at most two listings', async () => {
    const minutes = await listings('approve')
    expect(minutes.slice(0, 2)).toEqual([0, 15])
    expect(minutes.length).toBeGreaterThan(3)
    for (const [at, start] of minutes.slice(2).entries()) expect(start - minutes[at]).toBeGreaterThanOrEqual(60)
  })

  it.each(['report', 'delete'])('does not happen in %s mode', async (mode) => {
    expect((await listings(mode))[1]).toBeGreaterThanOrEqual(60)
  })

  const first = {
    mode: 'approve',
    trigger: 'scheduled',
    startedAt: 1000,
    intervalMs: 600,
    failures: 0,
    plannedAt: null,
    quarantineEndsAt: 1150,
  }
  it.each([
    ['follows a scheduled sweep', {}, 1150],
    ['needs a new quarantine', { quarantineEndsAt: null }, null],
    ['follows no requested sweep', { trigger: 'requested' }, null],
    ['outlasts a requested sweep', { trigger: 'requested', plannedAt: 1100 }, 1100],
    ['has none of its own', { plannedAt: 1000 }, null],
    ['ignores one that was skipped', { plannedAt: 400 }, 1150],
    ['gives way to the back-off', { failures: 1, plannedAt: 1100 }, null],
  ])('%s', (_title, facts, expected) => {
    expect(followUpAt({ ...first, ...facts })).toBe(expected)
  })
})
