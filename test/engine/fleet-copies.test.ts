/** Fleets in a database that may be a copy, running beside its original: two coordinators, one cloud. */
import { afterEach, expect, it } from 'vitest'
import { adoptInstallation, createFleet, listFleets, listHolds, scaleFleet } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { createHeartbeat, createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { addStop } from '../../src/store/stops.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { openCases, type Case } from '../simulation/cases/support.ts'
import { drain, eventually, startEngine } from '../support/drain.ts'
import { copyDatabase } from '../support/copies.ts'
import { ann, root } from '../support/engine.ts'
import { eventsOf, instancesOf } from '../support/fleets.ts'
import { eachStore } from '../support/stores.ts'

const hourSeconds = 3600
/** Long, because these tests run two engines and advance their clocks in steps. */
const patience = 120_000

const makeDefault = (one: Case) =>
  one.store.write((tx) => tx.db.updateTable('backends').set({ is_default: 1 }).where('name', '=', 'local').execute())
const adopt = (one: Case) => adoptInstallation(one.engine.context, root, { reason: 'the original is gone', original: 'stopped' })
const taken = (one: Case) => one.lease({ fleet: 'ci', ttlSeconds: hourSeconds, idleTimeoutSeconds: 600 })
const readyBox = async (one: Case): Promise<string> => {
  const row = await eventually(one.engine, 'a box is ready', async () =>
    (await instancesOf(one.store)).find((each) => each.state === 'idle' && each.dead_at !== null && each.lock_owner === null),
  )
  return row.id
}
const fleetIn = async (one: Case) => (await listFleets(one.engine.context, root))[0]

eachStore('a fleet whose database may be a copy', (open, database) => {
  const cases = openCases()
  const undo: (() => Promise<void>)[] = []
  afterEach(async () => {
    // Its store is no longer in use.
    await cases.close()
    for (const step of undo.splice(0).toReversed()) await step()
  })

  /** Starts a copy beside the running original. The only box was idle when the copy was made. */
  const twins = async () => {
    const db = await database()
    const before = await cases.open(await db.open())
    await createFleet(before.engine.context, root, { name: 'ci', size: 1, ttlSeconds: hourSeconds })
    const box = await readyBox(before)
    await before.stop()
    await before.store.close()
    const copy = await copyDatabase(db.target)
    undo.push(() => copy.drop())
    const { path } = before.cloud
    const original = await cases.open(await db.open(), { path })
    await makeDefault(original)
    await drain(original.engine)
    const startCopy = async (): Promise<Case> => {
      const store = await copy.open()
      undo.push(() => store.close())
      // No sweeps: listing the original's resources would pause the copy again, at a later time.
      const one = await cases.open(store, { path, mode: 'off', start: false })
      await makeDefault(one)
      // The clock is frozen, so a box created right away would have the same timestamp as the pause.
      await store.write((tx) => tx.db.updateTable('fleets').set({ paused_at: tx.now }).execute())
      await startEngine(one.engine)
      return one
    }
    return { original, startCopy, box }
  }
  const deadlineOf = (one: Case, { ref }: LeaseView): number | undefined =>
    one.cloud.database.all<{ deadline_at: number }>('select deadline_at from resources where ref = ?', ref)[0]?.deadline_at

  it("neither leases nor rearms a box from before the pause, so the original's leases are safe", { timeout: patience }, async () => {
    const { original, startCopy, box } = await twins()
    const { lease } = await createLease(original.engine.context, ann, { fleet: 'ci', ttlSeconds: 3600, idleTimeoutSeconds: 3600 })
    expect(lease.instanceID).toBe(box)
    await drain(original.engine)
    const id = lease.cloudID as string
    const then = deadlineOf(original, lease)
    const copy = await startCopy()
    await copy.advance(60)
    await scaleFleet(copy.engine.context, root, 'ci', { paused: false })
    await drain(copy.engine)
    expect((await fleetIn(copy))?.ready, 'the copy has a fresh box ready instead').toBe(1)
    expect(await fleetIn(copy)).toMatchObject({
      ready: 1,
      setAside: 1,
      setAsideWhy: expect.stringContaining('may be a copy') as string,
    })
    const told = await explainKey(copy.engine.context, root, 'default/ci', new AbortController().signal)
    expect(JSON.stringify(told)).toContain('Set aside, so neither leased nor counted: a pause on deletions')
    for (let i = 0; i < 2; i++) {
      const other = await createLease(copy.engine.context, ann, { fleet: 'ci', ttlSeconds: 60, idleTimeoutSeconds: 60 })
      expect(other.lease.instanceID).not.toBe(box)
      // The first lease got the new box. The next box is either ready or still being created.
      if (other.lease.state === 'provisioning') expect(other.warnings.join()).toMatch(/1 box that is excluded from leasing \(.*deletions/)
    }
    expect(deadlineOf(original, lease)).toBe(then)
    for (const each of [copy, original]) await each.advance(120)
    await drain(copy.engine)
    expect([original.isRunning(id), (await original.leaseView(lease.id)).state]).toEqual([true, 'active'])
  })

  it('control: a box created after the pause is leased and rearmed', { timeout: patience }, async () => {
    const { original, startCopy, box } = await twins()
    await original.stop()
    const copy = await startCopy()
    await copy.advance(60)
    await createFleet(copy.engine.context, root, { name: 'fresh', size: 1, ttlSeconds: hourSeconds })
    const made = await eventually(copy.engine, 'it made one', async () =>
      (await instancesOf(copy.store)).find((row) => row.fleet === 'fresh' && row.state === 'idle' && row.lock_owner === null),
    )
    expect(made.id).not.toBe(box)
    const { lease } = await createLease(copy.engine.context, ann, { fleet: 'fresh', ttlSeconds: 60, idleTimeoutSeconds: 60 })
    expect(lease).toMatchObject({ state: 'active', instanceID: made.id })
    const armed = Date.parse(lease.createdAt) + (60 + 300) * 1000
    await drain(copy.engine)
    expect(deadlineOf(copy, lease), 'its clock is that of the lease').toBe(armed)
  })

  it('leaves the distant backstop of a retained box', { timeout: patience }, async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    await releaseLease(one.engine.context, ann, lease.id, { delete: false })
    const lookedAt = async (seconds: number): Promise<number | undefined> => {
      await one.advance(seconds)
      const row = await one.store.read(({ db }) =>
        db
          .selectFrom('leases')
          .selectAll()
          .where('id', '=', lease.id as never)
          .executeTakeFirst(),
      )
      expect(row?.lock_owner).toBeNull()
      expect(row?.due_at).toBeGreaterThan(await one.store.now())
      return deadlineOf(one, lease)
    }
    await lookedAt(3600)
    const then = (await one.store.now()) + 365 * 24 * hourSeconds * 1000
    await drain(one.engine)
    expect(deadlineOf(one, lease), 'its clock is moved while nothing stops it').toBe(then)
    await one.store.write((tx) => addStop(tx, { scope: '*', code: 'elsewhere', why: 'a test says so', evidence: '{}', epoch: null }))
    await lookedAt(7200)
    expect(await lookedAt(7200)).toBe(then)
    // Control: after adoption the box is rearmed again.
    await adopt(one)
    await lookedAt(7200)
    await drain(one.engine)
    expect(deadlineOf(one, lease) ?? 0, 'its clock is moved').toBeGreaterThan(then)
  })

  it('after adoption, holds a box from before the pause for a day, and wipes it before leasing it', { timeout: patience }, async () => {
    const { original, startCopy, box } = await twins()
    const { lease } = await createLease(original.engine.context, ann, { fleet: 'ci', ttlSeconds: 3600, idleTimeoutSeconds: 3600 })
    expect(lease.instanceID).toBe(box)
    const id = lease.cloudID as string
    original.cloud.leave(id, 'of a holder that only the original knows')
    await drain(original.engine)
    await original.stop()
    const copy = await startCopy()
    await adopt(copy)
    const next = await createLease(copy.engine.context, ann, { fleet: 'ci', ttlSeconds: 600 })
    expect(next.lease.instanceID).not.toBe(box)
    await copy.advanceInSteps(23, hourSeconds)
    expect([copy.isRunning(id), copy.cloud.contents(id).length]).toEqual([true, 1])
    await copy.advanceInSteps(2, hourSeconds)
    expect(
      (await instancesOf(copy.store)).some((row) => row.id === box && row.state === 'idle'),
      'it is wiped',
    ).toBe(true)
    expect(copy.cloud.contents(id)).toEqual([])
    expect((await eventsOf(copy.store, 'fleet.box-returned')).map((one) => one['cloudId'])).toContain(id)
    await drain(copy.engine)
    expect((await fleetIn(copy))?.setAside, 'nothing is set aside any more').toBe(0)
  })

  it(
    'after adoption, holds a box without a heartbeat since the pause, only as long as the original could have leased it',
    { timeout: patience },
    async () => {
      const { original, startCopy, box } = await twins()
      await original.stop()
      const copy = await startCopy()
      // Simulates a lease from before the copy: its last activity is no later than the pause.
      const silent = await taken(copy)
      const heard = await taken(copy)
      await copy.advance(60)
      await createHeartbeat(copy.engine.context)(ann, heard.id, {})
      await adopt(copy)
      const holds = (await listHolds(copy.engine.context, root)).filter(({ targetID }) => targetID !== box)
      expect(holds).toMatchObject([{ targetType: 'instance', targetID: silent.instanceID, createdBy: 'system' }])
      expect(Date.parse(holds[0]?.until ?? '') - (await copy.store.now())).toBe(24 * hourSeconds * 1000)
      // Both leases expire: one box is deleted, the other is kept with its contents.
      await copy.advance(900)
      await copy.gone(heard.cloudID)
      const held = await eventually(copy.engine, 'its removal is held', async () => {
        const { cleanup } = await copy.leaseView(silent.id)
        return cleanup.state === 'held' ? cleanup : undefined
      })
      expect([held.heldBy, copy.isRunning(silent.cloudID)]).toEqual([`hold ${holds[0]?.id}`, true])
      await copy.advanceUntil(() => !copy.isRunning(silent.cloudID), 'it goes when its hold has ended', 6 * hourSeconds)
    },
  )
})
