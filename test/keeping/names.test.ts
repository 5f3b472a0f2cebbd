/** Every name reaches the machine that it was shown for, and no other. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { addHold, listHolds, removeHold } from '../../src/engine/admin/index.ts'
import { listMachines } from '../../src/engine/explain/machines.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { resolveKeyOrEnded } from '../../src/engine/explain/resolve.ts'
import { createLease, releaseLease, resolveForStop } from '../../src/engine/leases/index.ts'
import { LeaseholdError } from '../../src/model/errors.ts'
import { elapse } from '../support/elapse.ts'
import { root } from '../support/engine.ts'
import { simulated } from './clouds.ts'
import { discardNow, holdLease, reportOnly, retain, short } from './support.ts'

const [ana, bo, cy] = ['ana', 'bo', 'cy'].map((name) => ({ ...root, name }))
const typeOf = (name) => (name.includes('/') ? 'resource' : 'lease')

const world = async () => {
  const e = await simulated({ group: 'machine' })
  const { context } = e.engine
  reportOnly(e)
  return Object.assign(e, {
    async named(slug, owner, clocks = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }) {
      await elapse(e.store, 1000)
      return e.when((await createLease(context, owner, { slug, ...clocks })).lease.id, ({ state }) => state === 'active')
    },
    machines: () => listMachines(context, root, { sort: 'created', order: 'asc', limit: 100, offset: 0 }),
    stop: (name, actor) => releaseLease(context, actor, name, { delete: true }),
    hold: (name, actor) => addHold(context, actor, { targetType: typeOf(name), targetID: name, reason: 'wanted' }),
    discard: (name, actor) => discardNow(e, name, actor),
  })
}

const fates = {
  live: () => {},
  deleted: (e, lease) => e.end(lease.id),
  retained: retain,
  held: (e, lease) => holdLease(e, lease).then(() => e.end(lease.id)),
  labelled(e, lease) {
    e.cloud.addTags(lease.cloudID, { DoNotDelete: 'true' })
    return e.end(lease.id)
  },
  async orphaned(e, lease) {
    await e.abandon(lease)
    await e.store.write(({ db }) => db.updateTable('attempts').set({ outcome: 'abandoned' }).where('ref', '=', lease.ref).execute())
  },
}

/** Everything that a command can change about each machine. */
const statesOf = async (e, leases) => {
  const holds = await listHolds(e.engine.context, root)
  const attempts = await e.store.read(({ db }) => db.selectFrom('attempts').select(['ref', 'discard']).execute())
  const stateOf = async ({ id, cloudID, ref }) => {
    const { state, releaseDeletesServer } = await e.view(id)
    const held = holds.filter(({ targetID }) => targetID === id || targetID.endsWith(cloudID)).length
    return JSON.stringify([state, releaseDeletesServer, held, e.exists(cloudID), attempts.find((one) => one.ref === ref).discard])
  }
  return Promise.all(leases.map(stateOf))
}

it('each listed name resolves to its own row, and no command, once or twice, touches another machine', async () => {
  const people = fc.constantFrom(ana, bo, cy)
  const made = fc.tuple(fc.constantFrom('dev', 'exp'), people, fc.constantFrom(...Object.keys(fates)))
  const command = fc.tuple(fc.constantFrom('stop', 'hold', 'discard'), people, fc.nat(), fc.constantFrom('name', 'title'))
  const seen = new Set()
  const play = async (history, commands) => {
    const e = await world()
    const leases = []
    for (const [slug, owner, fate] of history) {
      leases.push(await e.named(slug, owner))
      await fates[fate](e, leases.at(-1))
    }
    await e.sweep(2)
    for (const [verb, actor, pick, field] of commands) {
      const rows = await e.machines()
      const now = await e.store.now()
      for (const { name, cloudID, kind } of rows) {
        const found = await e.store.read((session) => resolveKeyOrEnded(session, actor, name, now, 'discard'))
        expect(found.ref ?? found.row.ref).toBe(leases.find((one) => one.cloudID === cloudID).ref)
        seen.add(kind)
      }
      const row = rows[pick % rows.length]
      if (row === undefined) return
      const meant = leases.findLast(({ cloudID, slug }) => (field === 'name' ? cloudID === row.cloudID : slug === row.title))
      const others = leases.filter((one) => one !== meant)
      const before = await statesOf(e, others)
      for (let time = 0; time < 2; time++) {
        await e[verb](row[field], actor).then(
          () => seen.add(verb),
          (error) => expect(error).toBeInstanceOf(LeaseholdError),
        )
        await e.pass(1)
      }
      expect(await statesOf(e, others)).toEqual(before)
    }
  }
  const some = { minLength: 5, maxLength: 7 }
  await fc.assert(fc.asyncProperty(fc.array(made, some), fc.array(command, some), play), {
    seed: 1,
    numRuns: Number(process.env.LEASEHOLD_NAME_WORLDS ?? 8),
    endOnFailure: true,
  })
  expect([...seen]).toEqual(expect.arrayContaining(['lease', 'retained', 'held', 'orphan', 'stop', 'hold', 'discard']))
})

it("refuses a slug of two machines, except to stop the caller's own newer one", async () => {
  const e = await world()
  const older = await retain(e, await e.named('dev', ana))
  const newer = await e.named('dev', bo)
  const both = { code: 'ambiguous_name', message: expect.stringMatching(`${newer.id}.*${older.id}`) }
  for (const [verb, actor] of [
    ['stop', ana],
    ['hold', bo],
    ['discard', bo],
  ])
    await expect(e[verb]('dev', actor)).rejects.toMatchObject(both)
  expect(await resolveForStop(e.engine.context, bo, 'dev')).toEqual({ id: newer.id, warnings: [expect.stringContaining(older.id)] })
  const subjectOf = async (key) => (await explainKey(e.engine.context, root, key, new AbortController().signal)).subject
  expect(await subjectOf('dev')).toContain(older.id)
  await e.end(newer.id)
  expect(await subjectOf('dev')).toContain(older.id)
  expect(await subjectOf(newer.id)).not.toContain(older.id)
})

it('refuses to stop a slug for whoever asked for it and got a suffix', async () => {
  const e = await world()
  const [first, second] = [await e.named('dev', ana), await e.named('dev', bo)]
  await expect(e.stop('dev', bo)).rejects.toThrow(new RegExp(`${first.id}.*${second.id}`))
  expect((await e.stop('dev', ana)).id).toBe(first.id)
  const third = await e.named('dev', bo)
  expect((await e.stop('dev', bo)).id).toBe(third.id)
})

it('lets the slug of a held, expired lease name its hold, and pass to a new lease', async () => {
  const e = await world()
  const { context } = e.engine
  const { id } = await e.named('debug', ana, short)
  const first = await e.hold('debug', ana)
  await e.pass(12, 6)
  expect((await removeHold(context, root, 'debug')).id).toBe(first.id)
  expect((await e.hold('debug', ana)).targetID).toBe(id)
  expect((await e.named('debug', ana)).slug).toBe('debug')
  await expect(removeHold(context, root, 'debug')).rejects.toThrow(id)
})

it('lists an orphan with its backstop, unless that is postponed', async () => {
  const e = await world()
  await fates.orphaned(e, await e.named('dev', ana))
  await e.sweep(2)
  const [{ name, endedBy }] = await e.machines()
  expect(endedBy).toMatch(/^its backstop at /)
  await e.hold(name, ana)
  expect(await e.machines()).toMatchObject([{ endedBy: expect.stringContaining('blocked by: hold') }])
})

it('lists the hold of a retained box, and of no other', async () => {
  const e = await world()
  await holdLease(e, await retain(e, await e.named('dev', ana)))
  await e.named('exp', ana)
  expect((await e.machines()).map(({ endedBy }) => endedBy)).toEqual([
    '"leasehold stop" (blocked by: hold)',
    expect.stringMatching(/^expiry at /),
  ])
})
