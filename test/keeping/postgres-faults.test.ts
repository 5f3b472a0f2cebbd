/** Held machines on a real PostgreSQL server, through the promotion of a standby and a jump of the server's clock. */
import { sql } from 'kysely'
import { expect, inject, it, onTestFinished } from 'vitest'
import { addHold, listHolds, runDoctor } from '../../src/engine/admin/index.ts'
import { readStatus } from '../../src/engine/admin/health/status.ts'
import { createHeartbeat } from '../../src/engine/leases/index.ts'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { listStops } from '../../src/store/stops.ts'
import { drain, startEngine } from '../support/drain.ts'
import { makeEngine, root } from '../support/engine.ts'
import { libfaketime, startPostgres } from '../support/services/postgres.ts'
import { serviceOr } from '../support/services/skip.ts'
import { simulated } from './clouds.ts'
import { codes, events, short } from './support.ts'

const hour = 3_600_000
const oneHour = { ttlSeconds: 3600, idleTimeoutSeconds: 900 }
const holdForAnHour = (e, { id }) =>
  addHold(e.engine.context, root, { targetType: 'lease', targetID: id, reason: 'wanted', durationSeconds: 3600 })

serviceOr(
  'PostgreSQL and libfaketime',
  inject('postgres').url !== null && libfaketime() !== undefined,
  'apt-get install postgresql libfaketime',
)('on a real PostgreSQL server', () => {
  const start = async () => {
    const server = await startPostgres({ fakesClock: true })
    const database = { open: () => openPostgresStore(server.url), drop: () => server.stop() }
    const e = await simulated({}, { database, watchClocks: true })
    onTestFinished(() => e.engine.stop(0))
    /** Runs the replica's heartbeat, whatever the clock says, and then all work that is due. */
    let round = 0
    const work = async () => {
      await e.engine.liveness.runDue(Number.MAX_SAFE_INTEGER / 2 + hour * round++)
      await e.engine.runDue('all')
      await drain(e.engine)
    }
    /** Letting time pass freezes the test's clock, so it is first tied to the server's again. */
    const setClockAhead = async (seconds) => {
      const serverMs = sql`floor(extract(epoch from clock_timestamp()) * 1000)`
      const thaw = sql`update clock set offset_ms = frozen_ms - ${serverMs}, frozen_ms = null where frozen_ms is not null`
      await e.store.write(({ db }) => thaw.execute(db))
      server.setClockAhead(seconds)
    }
    return { e, server, setClockAhead, work }
  }

  it('a held machine survives the promotion of a standby, and one without a hold ends', async () => {
    const { e, server } = await start()
    const [held, other] = [await e.box(short), await e.box(short)]
    await server.failover('latest')
    await e.pass(1)
    expect(await e.store.read(listStops)).toMatchObject([{ code: 'elsewhere' }])
    expect((await holdForAnHour(e, held.lease)).warning).toBeUndefined()
    await e.pass(30, 5)
    expect([e.exists(held.machine), e.exists(other.machine)]).toEqual([true, false])
  })

  it('a jump of two hours ends nothing early, and leaves nothing late', async () => {
    const { e, setClockAhead, work } = await start()
    const { context } = e.engine
    const heartbeat = ({ lease }) => createHeartbeat(context)(root, lease.id, {})
    const clocks = async () => (await runDoctor(context, root, null)).find(({ name }) => name === 'clocks')
    const [held, inUse, expired] = [await e.box(oneHour), await e.box(oneHour), await e.box(oneHour)]
    await holdForAnHour(e, held.lease)
    await e.end(held.lease.id)
    await work()
    await e.store.write(({ db, now }) =>
      db
        .updateTable('leases')
        .set({ expires_at: now - 30_000, due_at: now - 30_000 })
        .where('id', '=', expired.lease.id)
        .execute(),
    )

    await setClockAhead(7200)
    // No heartbeat of the replica has seen the jump yet.
    expect(await heartbeat(inUse)).toMatchObject({ state: 'active' })
    await drain(e.engine)
    await work()
    await expect(heartbeat(expired)).rejects.toMatchObject({ code: 'lease_expired' })
    const newer = await e.box(oneHour)
    await holdForAnHour(e, newer.lease)
    await work()
    expect([held, inUse, newer].map(({ machine }) => e.exists(machine))).toEqual([true, true, true])
    expect(await listHolds(context, root, {})).toHaveLength(2)
    expect(await clocks()).toMatchObject({ level: 'error', message: expect.stringContaining('expiry is paused') })
    const { review } = await readStatus(context, root, { version: 'test', expiryPaused: null })
    expect(review.items.map(({ code }) => code)).toEqual(['expiry-paused'])

    await setClockAhead(0)
    await work()
    expect([e.engine.liveness.paused(), await codes(e)]).toEqual([null, []])
    expect([await events(e, 'clock.jumped'), await events(e, 'clock.agreed')].map(({ length }) => length)).toEqual([1, 1])
    const now = await e.store.now()
    const latest = async (table, column) =>
      (await e.store.read(({ db }) => db.selectFrom(table).select(db.fn.max(column).as('at')).executeTakeFirst())).at - now
    const late = []
    for (const name of [
      'leases.expires_at',
      'leases.due_at',
      'removals.due_at',
      'holds.until_at',
      'backends.check_due_at',
      'cleanups.due_at',
    ])
      if ((await latest(...name.split('.'))) > 1.1 * hour) late.push(name)
    expect(late).toEqual([])

    await e.pass(10, 2)
    expect([held, inUse, newer, expired].map(({ machine }) => e.exists(machine))).toEqual([true, true, true, false])
    await e.pass(60, 5)
    expect([held, inUse, newer].map(({ machine }) => e.exists(machine))).toEqual([false, false, false])
  })

  it('a start corrects the times of a coordinator that was stopped during a jump', async () => {
    const { e, setClockAhead, work } = await start()
    await setClockAhead(7200)
    await work()
    const { lease } = await e.box(oneHour)
    await e.engine.stop(0)
    await setClockAhead(0)
    const next = await makeEngine(e.store, e.engine.context.providers.get('simulated'), { watchClocks: true })
    await startEngine(next)
    onTestFinished(() => next.stop(0))
    const left = Date.parse((await e.view(lease.id)).expiresAt) - (await e.store.now())
    expect([Math.round(left / 300_000), await codes(e)]).toEqual([3, []])
  })
})
