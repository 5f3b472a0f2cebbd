/** A hold, freeze or retention moves the backstop far ahead, and by a day while the database may be a copy. */
import { describe, expect, it } from 'vitest'
import { addFreeze, addHold, removeHold } from '../../src/engine/admin/index.ts'
import { extendLease } from '../../src/engine/leases/extend.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { freeze } from '../../src/store/holds.ts'
import { elapse } from '../support/elapse.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { codes, holdLease, never, reportOnly, retain, short, wrapProvider } from './support.ts'
import { identityOf, attemptsOf } from '../../src/store/attempts.ts'

const hour = 3_600_000
const week = 7 * 24
const holdFor = (e, { id }, hours) =>
  addHold(e.engine.context, root, { targetType: 'lease', targetID: id, reason: `for ${hours} hours`, durationSeconds: hours * 3600 })
const lift = (e, { id }) => removeHold(e.engine.context, root, id)
const freezeAll = (e) => e.store.write((tx) => freeze(tx, { scope: '*', reason: 'incident', created_by: 'root' }))

/** A leased box, and the whole hours until the backstop that its provider shows. */
const leased = async (input = short) => {
  const e = await simulated()
  const box = await e.box(input)
  const [attempt] = await e.store.read((session) => attemptsOf(session, [box.lease.instanceID]))
  const provider = e.engine.context.providers.get('simulated')
  const { config } = await e.store.read(({ db }) => db.selectFrom('backends').select('config').executeTakeFirstOrThrow())
  const hoursLeft = async () => {
    const { found } = await provider.read(identityOf(attempt), JSON.parse(config), { signal: never })
    return Math.round((found.backstopAt - (await e.store.now())) / hour)
  }
  return { e, box, lease: box.lease, hoursLeft }
}

describe('a hold', () => {
  it.each([
    ['a hold for a week', true, (e, lease) => holdFor(e, lease, week)],
    ['a retention', true, (e, lease) => retain(e, lease).then(() => e.pass(1))],
    ['a freeze', true, (e) => addFreeze(e.engine.context, root, { reason: 'incident' }).then(() => e.pass(1))],
    ['nothing', false, () => {}],
  ])('outlasts a weekend without the coordinator (%s: %s)', async (_sign, survives, keep) => {
    const { e, box, lease } = await leased()
    await keep(e, lease)
    await elapse(e.store, 60 * hour)
    expect(e.exists(box.machine)).toBe(survives)
  })

  it('postpones the backstop by a year at most', async () => {
    const { e, lease, hoursLeft } = await leased()
    await holdLease(e, lease)
    expect(await hoursLeft()).toBe(365 * 24)
  })

  it('gives the backstop back to a shorter hold, another sign and the lease, in turn', async () => {
    const { e, box, lease, hoursLeft } = await leased({ ttlSeconds: 36_000, idleTimeoutSeconds: 36_000 })
    const unlabel = box.labelMachine('DoNotDelete', 'true')
    const [longer, shorter] = [await holdFor(e, lease, week), await holdFor(e, lease, 48)]
    const seen = [await hoursLeft()]
    for (const step of [() => lift(e, longer), () => lift(e, shorter), async () => unlabel()]) {
      await step()
      await e.pass(4)
      seen.push(await hoursLeft())
    }
    expect(seen).toEqual([week + 1, 49, 24, 10])
  })

  it('does not leave its deadline on a machine whose lease is no longer recorded', async () => {
    const { e, box, lease, hoursLeft } = await leased()
    reportOnly(e)
    await e.abandon(lease)
    await e.store.write(({ db }) => db.updateTable('instances').set({ lease_id: null }).execute())
    const hold = await addHold(e.engine.context, root, { targetType: 'instance', targetID: box.lease.instanceID, reason: 'wanted' })
    expect(await hoursLeft()).toBe(365 * 24)
    await lift(e, hold)
    await e.pass(120, 60)
    expect(await hoursLeft()).toBe(24)
  })

  it('does not leave its deadline on a machine with a doubtful label', async () => {
    const { e, box, lease, hoursLeft } = await leased({})
    box.labelMachine('keep', 'maybe')
    await lift(e, await holdLease(e, lease))
    await e.pass(1)
    expect(await hoursLeft()).toBe(24)
  })

  it('is not shortened by an extension', async () => {
    const { e, lease, hoursLeft } = await leased()
    await holdFor(e, lease, week)
    await extendLease(e.engine.context, root, lease.id, 600)
    expect(await hoursLeft()).toBe(week + 1)
  })
})

describe('a retention', () => {
  it('postpones the backstop by a year, and gives it back to a hold when it ends', async () => {
    const { e, lease, hoursLeft } = await leased()
    await holdFor(e, lease, 72)
    await retain(e, lease)
    await e.pass(1)
    expect(await hoursLeft()).toBe(365 * 24)
    await releaseLease(e.engine.context, root, lease.id, { delete: true })
    await e.pass(120, 60)
    expect(await hoursLeft()).toBe(71)
  })

  it('restores the backstop when it ends and the deletion fails', async () => {
    const { e, box, lease } = await leased()
    await retain(e, lease)
    await e.pass(1)
    e.cloud.addFault({ operation: 'delete', effect: 'error-before', count: null, lengthMs: null, page: null, location: null, kind: null })
    await releaseLease(e.engine.context, root, lease.id, { delete: true })
    await e.pass(30, 10)
    expect(e.exists(box.machine)).toBe(true)
    await e.pass(180, 30)
    expect(e.exists(box.machine)).toBe(false)
  })
})

it('a freeze postpones the backstop by seven days at a time', async () => {
  const { e, hoursLeft } = await leased()
  await addFreeze(e.engine.context, root, { reason: 'incident' })
  await e.pass(1)
  await e.pass(48 * 60, 24 * 60)
  expect(await hoursLeft()).toBe(week)
})

describe('a coordinator whose database may be a copy', () => {
  const block = async (e) => {
    const stop = { scope: '*', code: 'elsewhere', why: 'promoted', evidence: '{}', since_at: (await e.store.now()) + 1 }
    await e.store.write(({ db }) => db.insertInto('stops').values(stop).execute())
  }

  it.each([
    ['a hold', 24, (e, lease) => holdFor(e, lease, week)],
    ['a freeze', 24, freezeAll],
    ['a retention', 24, retain],
  ])('for %s, leaves %i hours', async (_sign, hours, keep) => {
    const { e, lease, hoursLeft } = await leased()
    await block(e)
    await keep(e, lease)
    await e.pass(13)
    expect([await hoursLeft(), await codes(e)]).toEqual([hours, []])
  })

  it.each(['can', 'cannot'])('never shortens the backstop of a machine that it %s read', async (reads) => {
    const { e, lease, hoursLeft } = await leased()
    const longer = await holdFor(e, lease, week)
    await block(e)
    if (reads === 'cannot')
      wrapProvider(e, () => ({
        read: async () => ({ kind: 'unknown', error: 'denied' }),
        inspect: async () => ({ kind: 'incomplete', why: 'denied' }),
      }))
    await holdFor(e, lease, 3)
    await lift(e, longer)
    await e.pass(120, 60)
    expect(await hoursLeft()).toBe(week - 1)
  })

  it('writes nothing after a fork', async () => {
    const { e, lease, hoursLeft } = await leased()
    await e.store.write((tx) =>
      tx.db
        .updateTable('installation')
        .set({ former: '["original"]', held_since: tx.now + 1 })
        .execute(),
    )
    await holdFor(e, lease, week)
    expect(await hoursLeft()).toBe(0)
  })
})
