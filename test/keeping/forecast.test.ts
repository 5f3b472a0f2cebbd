/** Answers of `explain` that once differed from what then happened. */
import { expect, it } from 'vitest'
import { addHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { listMachines } from '../../src/engine/explain/machines.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { forgetCreate, holdLease, retain, short, wrapProvider } from './support.ts'

const explain = (e, key, options = {}) => explainKey(e.engine.context, root, key, new AbortController().signal, options)
const forecast = async (e, key, options = {}) => (await explain(e, key, options)).forecast

it('says that the saved disk of a live lease stays, also by its plain id', async () => {
  const e = await simulated()
  const box = await e.box()
  expect((await forecast(e, box.member)).ends[0].by).toBe('expiry')
  box.turnFlagOff()
  for (const key of [box.member, `simulated/sim-a/${box.member}`])
    expect(await forecast(e, key)).toMatchObject({ standing: 'saved', ends: [] })
  expect((await forecast(e, box.lease.id)).stays).toEqual([expect.stringContaining(box.member)])
  expect((await explain(e, box.lease.id)).heldBack).toMatchObject([{ what: expect.stringContaining('active lease') }])
})

it('spares a saved disk in every sentence, and names it once its machine is gone', async () => {
  const e = await simulated()
  const box = await e.box()
  const text = async () => (await forecast(e, box.lease.id)).summary.join(' ')
  expect(await text()).toContain('destroyed with its disk')
  box.turnFlagOff()
  const spared = /destroyed, leaving disk .* will not delete the saved disk/
  expect(await text()).toMatch(spared)
  const lift = box.labelMachine('DoNotDelete', 'true')
  await e.end(box.lease.id)
  await e.pass(2)
  expect(await text()).toMatch(spared)
  lift()
  await e.pass(3)
  expect(await text()).toContain(`machine is gone, and what remains (disk ${box.member} in sim-a) will not be deleted`)
})

it.each([
  ['retained', retain],
  ['held', holdLease],
])('gives the postponed time of a backstop that only stops a %s box', async (_, keep) => {
  const e = await simulated()
  wrapProvider(e, () => ({ backstop: 'stops' }))
  const box = await e.box(short)
  await keep(e, box.lease)
  await e.pass(80)
  const minutesEarly = async (options) => {
    const { earliest } = (await forecast(e, box.lease.id, options)).ends.at(-1)
    return Math.round((e.cloud.look(box.machine).deadlineAt - Date.parse(earliest)) / 60_000)
  }
  expect(await minutesEarly({})).toBe(0)
  expect(await minutesEarly({ recordsOnly: true })).toSatisfy((minutes) => minutes >= 0 && minutes <= 60)
})

it('puts the sweep of a briefly held orphan before its restored backstop', async () => {
  const e = await simulated()
  const box = await e.box({ ttlSeconds: 14_400 })
  await forgetCreate(e, box)
  await e.sweep(1)
  const targetID = `simulated/sim-a/${box.machine}`
  await addHold(e.engine.context, root, { targetType: 'resource', targetID, reason: 'wanted', durationSeconds: 90 })
  const [sweep, restored, unattended] = (await forecast(e, targetID)).ends
  const offMs = ({ earliest }) => Math.abs(e.cloud.look(box.machine).deadlineAt - Date.parse(earliest))
  expect([sweep.by, restored.condition]).toEqual(['sweep', 'block-ended'])
  expect(offMs(unattended)).toBe(0)
  expect(Date.parse(restored.earliest) - Date.parse(box.lease.createdAt)).toBe(14_700_000)
})

it.each([
  [1, 'unchanged'],
  [86_400, 'quarantine-ends'],
])('counts a new quarantine after a hold of %i s only if a sweep will meet it', async (durationSeconds, condition) => {
  const e = await simulated()
  const box = await e.box({ ttlSeconds: 14_400 })
  await forgetCreate(e, box)
  await e.sweep(1)
  const targetID = `simulated/sim-a/${box.machine}`
  await addHold(e.engine.context, root, { targetType: 'resource', targetID, reason: 'wanted', durationSeconds })
  expect((await forecast(e, targetID)).ends.find(({ by }) => by === 'sweep').condition).toBe(condition)
  expect((await explain(e, targetID)).heldBack.some(({ what }) => what.includes('starts again'))).toBe(condition === 'quarantine-ends')
})

it('says that the lease is active, which does not show that its box runs', async () => {
  const e = await simulated()
  expect((await explain(e, (await e.box()).lease.id)).tree.fact).toContain('The box has an active lease.')
})

it('gives a retained box no end but its unattended backstop, whatever the time of its reminder', async () => {
  const e = await simulated()
  const { id } = await retain(e, (await e.box()).lease)
  expect(await explain(e, id)).toMatchObject({
    heldBack: [{ until: null }],
    forecast: { standing: 'retained', ends: [{ condition: 'coordinator-down' }] },
  })
})

it('notices that a keep label was removed, or else says how old its read is', async () => {
  const e = await simulated()
  const box = await e.box()
  const lift = box.labelMachine('DoNotDelete', 'true')
  await e.end(box.lease.id)
  await e.pass(2)
  const blocked = { by: 'removal', earliest: null, blockedBy: [{ kind: 'sign' }] }
  expect((await forecast(e, box.lease.id)).ends[0]).toMatchObject(blocked)
  lift()
  expect((await forecast(e, box.lease.id)).ends[0]).toMatchObject({ by: 'removal', blockedBy: [] })
  const recorded = await forecast(e, box.lease.id, { recordsOnly: true })
  expect([recorded.ends[0], recorded.readAt]).toMatchObject([blocked, expect.any(String)])
})

it('does not call a running machine deleted because its records have ended', async () => {
  const e = await simulated()
  const box = await e.box()
  await e.abandon(box.lease)
  expect((await forecast(e, box.machine)).ends.map(({ by }) => by)).toEqual(['sweep', 'backstop'])
})

it('lists each machine with the forecast that explain gives', async () => {
  const e = await simulated()
  const [, held, kept] = [await e.box(), await e.box(), await e.box()]
  await holdLease(e, held.lease)
  await retain(e, kept.lease)
  const machines = await listMachines(e.engine.context, root, { sort: 'created', order: 'asc', limit: 9, offset: 0 })
  expect(machines).toHaveLength(3)
  for (const one of machines) {
    const { summary, ...rest } = await forecast(e, one.subject.id)
    // A list reads no provider, so it promises nothing about the disk.
    expect(one.forecast).toEqual({ ...rest, summary: summary.map((line) => line.replace(' with its disk', '')) })
  }
})

it('says that no sweep deletes an orphan once it gets a keep label during its quarantine', async () => {
  const e = await simulated()
  const box = await e.box({ ttlSeconds: 14_400 })
  await forgetCreate(e, box)
  await e.sweep(1)
  const key = `simulated/sim-a/${box.machine}`
  expect((await forecast(e, key)).summary[0]).toMatch(/^Will be deleted by a sweep/)
  box.labelMachine('keep', 'true')
  const { summary, ends } = await forecast(e, key)
  // This label stops sweeps, but does not postpone the backstop.
  expect(ends).toMatchObject([{ by: 'backstop' }, { by: 'sweep', earliest: null, blockedBy: [{ kind: 'sign' }] }])
  expect(summary[1]).toContain('will not be deleted until the cause below is removed')
  await e.sweep(3)
  expect(e.exists(box.machine)).toBe(true)
})
