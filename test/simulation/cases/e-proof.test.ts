/** "terminated" is never recorded without proof. */
import { afterEach, expect, it } from 'vitest'
import { listRemovals } from '../../../src/engine/admin/index.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { drain, eventually } from '../../support/drain.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { removalWhen } from '../removals/support.ts'
import { graceSeconds, openCases, type Case } from './support.ts'

/** The open findings. */
const told = async (one: Case): Promise<string[]> => (await one.open()).map((row) => `${row.code} ${row.target_id}`)

eachStore('proof of deletion', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('an unreachable provider leaves the removal open, retried every 300 s with its age shown, and never gone', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.hooks.remove = async () => {
      throw new Error('connect ENETUNREACH')
    }
    await releaseLease(one.engine.context, ann, lease.id, {})
    const since = new Date(await one.store.now()).toISOString()
    for (let tries = 1; tries <= 5; tries++) {
      const { cleanup } = await eventually(one.engine, `try ${tries}`, async () => {
        const view = await one.leaseView(lease.id)
        return view.cleanup.attempts === tries ? view : undefined
      })
      expect(cleanup).toMatchObject({ state: 'failed', goneAt: null, stuck: tries >= 3, error: expect.stringContaining('ENETUNREACH') })
      expect(cleanup.startedAt).toBe(since)
      await one.advance(300)
    }
    const { state } = await one.store.read(({ db }) => db.selectFrom('instances').select('state').executeTakeFirstOrThrow())
    expect(state).toBe('terminating')
    // Control: with the provider reachable again, the machine is deleted and reported gone.
    one.hooks.remove = undefined
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).cleanup.state === 'gone', 'it is proved gone', 300)
    expect(one.running()).toEqual([])
  })

  it('an accepted deletion that never happens is not reported as gone', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.fault('delete', 'ignore')
    await releaseLease(one.engine.context, ann, lease.id, {})
    for (let i = 0; i < 20; i++) {
      await one.advanceInSteps(1, 60)
      const { cleanup } = await one.leaseView(lease.id)
      expect(cleanup.state).not.toBe('gone')
    }
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).cleanup.state === 'failed', 'it is called failed')
    expect(one.isRunning(lease.cloudID)).toBe(true)
    expect(await one.events('removal.gone')).toEqual([])
    one.cloud.clearFaults()
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).cleanup.state === 'gone', 'it is proved gone', 300)
  })

  it('a deletion that is repeatedly accepted but never happens is stuck from the third time with reason, age and next step, is reported after an hour, and backs off', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    one.fault('delete', 'ignore')
    await releaseLease(one.engine.context, ann, lease.id, {})
    const cleanup = async () => (await one.leaseView(lease.id)).cleanup
    const removal = async () => (await listRemovals(one.engine.context, root, { limit: 1 }))[0]
    const callsWithin = async (hours: number): Promise<number> => {
      const before = one.count('remove')
      for (let i = 0; i < hours * 12; i++) {
        const now = await one.advance(300)
        await removalWhen(one, 'it is looked at', (row) => row.lock_owner === null && (row.due_at ?? 0) > now)
      }
      return one.count('remove') - before
    }
    await one.advanceUntil(async () => (await cleanup()).attempts === 2, 'it failed twice', 60)
    expect((await cleanup()).stuck).toBe(false)
    await one.advanceUntil(async () => (await cleanup()).attempts === 3, 'it failed three times', 60)
    expect(await told(one)).toEqual([])
    await one.advanceUntil(async () => (await cleanup()).state === 'verifying', 'it is accepted once more', 60)
    const shown = { attempts: 3, stuck: true, error: expect.stringContaining('still exists'), goneAt: null }
    expect(await cleanup()).toMatchObject(shown)
    expect(await removal()).toMatchObject({ stuck: true, failures: 3, reason: expect.stringContaining('still exists') })
    expect((await removal())?.ageSeconds).toBeGreaterThan(1200)
    expect((await removal())?.nextStep).toMatch(/call is repeated .* delete it manually/)
    const early = await callsWithin(1)
    expect(await told(one)).toEqual([`removal-stuck ${lease.instanceID}`])
    await callsWithin(3)
    const late = await callsWithin(2)
    expect(late).toBeGreaterThan(0)
    expect(late).toBeLessThan(early)
    one.cloud.clearFaults()
    await one.advanceUntil(async () => (await cleanup()).state === 'gone', 'it is proved gone', 300)
    expect(await cleanup()).toMatchObject({ attempts: 0, stuck: false, error: null })
    expect(await told(one)).toEqual([])
  })

  it('a deletion that succeeds after 40 minutes is neither failed nor stuck, and is not reported', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.hooks.remove = async (resource) => {
      one.cloud.end(resource.nativeId, { durationMs: 40 * 60_000 })
      return { kind: 'accepted', requestId: one.cloud.requestId() }
    }
    await releaseLease(one.engine.context, ann, lease.id, {})
    await drain(one.engine)
    expect(one.count('remove'), 'it is accepted').toBe(1)
    for (let i = 0; i < 7; i++) {
      await one.advanceInSteps(1, 300)
      expect((await one.leaseView(lease.id)).cleanup).toMatchObject({ state: 'verifying', stuck: false, attempts: 0, error: null })
    }
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).cleanup.state === 'gone', 'it is proved gone', 300)
    expect(one.count('remove')).toBe(1)
    expect(await one.events('finding.opened')).toEqual([])
  })

  it('a deletion that runs for an hour is reported as stuck, is requested again, and ends only with proof', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    const hours = 3 * 3_600_000
    // Like a real cloud, it now reports "terminating" for hours.
    one.hooks.remove = async (resource) => {
      if (one.count('remove') === 1) one.cloud.end(resource.nativeId, { durationMs: hours })
      return { kind: 'accepted', requestId: one.cloud.requestId() }
    }
    await releaseLease(one.engine.context, ann, lease.id, {})
    await drain(one.engine)
    expect(one.count('remove'), 'it is accepted').toBe(1)
    const cleanup = async () => (await one.leaseView(lease.id)).cleanup
    expect((await cleanup()).state, 'that is recorded').toBe('verifying')
    // Within the hour there is no finding and no second request.
    await one.advanceInSteps(11, 300)
    expect(await one.events('removal.failed')).toEqual([])
    expect(one.count('remove')).toBe(1)
    await one.advanceUntil(async () => (await cleanup()).state === 'failed', 'it is told', 60)
    expect((await cleanup()).error).toMatch(/for an hour/)
    expect(await one.events('removal.failed')).toHaveLength(1)
    expect((await cleanup()).stuck).toBe(true)
    expect(await told(one)).toEqual([`removal-stuck ${lease.instanceID}`])
    expect(await listRemovals(one.engine.context, root, { stuck: true, limit: 5 })).toMatchObject([{ leaseID: lease.id, failures: 1 }])
    await one.advanceUntil(() => one.count('remove') === 2, 'it is asked for once more', 60)
    expect((await cleanup()).state, 'and accepted').toBe('verifying')
    expect((await cleanup()).stuck).toBe(true)
    expect(await one.events('removal.gone')).toEqual([])
    await one.advanceUntil(async () => (await cleanup()).state === 'gone', 'it is proved gone', 900)
    const proofs = await one.store.read(({ db }) => db.selectFrom('audit').select('body').where('kind', '=', 'proof').execute())
    expect(proofs.map((row) => row.body).join()).toContain(lease.cloudID)
    expect(await told(one)).toEqual([])
  })

  it('a failed read is no proof', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.fault('get', 'error-before')
    await releaseLease(one.engine.context, ann, lease.id, {})
    one.cloud.end(lease.cloudID)
    await one.advanceInSteps(4, 300)
    await one.advanceUntil(async () => ((await one.leaseView(lease.id)).cleanup.attempts ?? 0) >= 1, 'it was tried')
    expect((await one.leaseView(lease.id)).cleanup.state).toBe('failed')
    one.cloud.clearFaults()
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).cleanup.state === 'gone', 'it is proved gone', 300)
    expect(one.count('remove')).toBe(0)
  })

  it('a running machine whose record was closed is deleted, and its finding shows how long that took', async () => {
    const one = await cases.open(await open())
    const orphan = await one.orphan()
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await one.gone(orphan.cloudID)
    const finding = await one.store.read(({ db }) =>
      db.selectFrom('findings').selectAll().where('code', '=', 'orphan').executeTakeFirstOrThrow(),
    )
    expect(finding.state).toBe('resolved')
    expect((finding.resolved_at ?? 0) - finding.first_seen_at).toBeGreaterThanOrEqual(graceSeconds * 1000)
    expect((finding.resolved_at ?? 0) - finding.first_seen_at).toBeLessThan(2 * graceSeconds * 1000)
  })

  it('in report mode the same machine is reported and kept', async () => {
    const one = await cases.open(await open(), { mode: 'report' })
    const orphan = await one.orphan()
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`orphan ${orphan.cloudID}`])
    expect(one.isRunning(orphan.cloudID)).toBe(true)
  })
})
