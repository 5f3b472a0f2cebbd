/** Answers of `explain` that once differed from what then happened. */
import { expect, it } from 'vitest'
import { explainKey } from '../../src/engine/explain/index.ts'
import { listMachines } from '../../src/engine/explain/machines.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { holdLease, retain } from './support.ts'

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
  for (const one of machines) expect(one.forecast).toEqual(await forecast(e, one.subject.id))
})
