/** Every billed machine is visible: in the total, in usage, or by name in a sweep's report. */
import { afterEach, expect, it } from 'vitest'
import { addHold, closeRemoval, listFindings } from '../../../src/engine/admin/index.ts'
import { readCosts, readUsage } from '../../../src/engine/cost/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { listMachines } from '../../../src/engine/explain/machines.ts'
import { createPricer } from '../../../src/engine/cost/pricer.ts'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { enrolMissing } from '../../../src/engine/sweep/enrol.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { long, marginMs, openCases, requestKey, t0 } from './support.ts'

const hour = 3600

eachStore('billed machines', (openStore) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const open = async (mode = 'report', config = {}) => {
    const c = await cases.open(await openStore(), { mode, config })
    await c.store.write(async ({ db }) => {
      const row = await db.selectFrom('backends').select('config').executeTakeFirstOrThrow()
      const priced = JSON.stringify({ ...JSON.parse(row.config), prices: { default: 2 }, currency: 'USD' })
      await db.updateTable('backends').set({ config: priced }).execute()
    })
    const { context } = c.engine
    const priced = async (read) => (await createPricer(context).run(), read())
    const running = () => priced(async () => (await readCosts(context, root)).running)
    const kinds = async () => Object.fromEntries((await running()).byKind.map(({ kind, count }) => [kind, count]))
    const hours = () => priced(async () => (await readUsage(context, root, {})).rows.reduce((sum, row) => sum + row.hours, 0))
    const hold = (lease) => addHold(context, root, { targetType: 'lease', targetID: lease.id, reason: 'debugging' })
    return { c, context, running, kinds, hours, hold }
  }

  it('counts leased, retained, held and orphaned machines until each is gone, and no clone', async () => {
    const { c, context, running, kinds, hold } = await open()
    const [leased, retained, held, orphan] = [await c.lease(), await c.lease(), await c.lease(), await c.orphan()]
    await releaseLease(context, ann, retained.id, { delete: false })
    await hold(held)
    await releaseLease(context, ann, held.id, {})
    c.cloud.copy(leased.cloudID)
    await c.sweep()
    const total = { count: 4, unknown: 0, perHour: [{ currency: 'USD', amount: 8 }] }
    expect(await running()).toMatchObject({ ...total, byOwner: [{ project: 'default', owner: 'ann', ...total }] })
    expect((await readCosts(context, root)).leases.count).toBe(1)
    const list = (filter) => listMachines(context, root, { sort: 'kind', order: 'asc', limit: 9, offset: 0, ...filter })
    expect((await list({})).map(({ kind, cloudID }) => [kind, cloudID])).toEqual([
      ['held', held.cloudID],
      ['lease', leased.cloudID],
      ['orphan', orphan.cloudID],
      ['retained', retained.cloudID],
    ])
    expect(await list({ search: held.cloudID.toUpperCase() })).toMatchObject([{ subject: { type: 'lease', id: held.id } }])
    expect([await list({ project: 'default', owner: 'kim' }), await list({ search: '%' })]).toEqual([[], []])
    for (const { cloudID } of [held, orphan]) c.cloud.end(cloudID, {})
    await c.sweep(600)
    expect(await kinds()).toEqual({ lease: 1, retained: 1 })
  })

  it('charges an orphan until its deletion, by day, but not in a past month', async () => {
    const { c, context, hours, kinds } = await open('delete')
    const { cloudID } = await c.orphan()
    await c.sweep(30 * 24 * hour)
    const june = () => readUsage(context, root, { from: '2026-06', to: '2026-07' })
    expect([await hours(), (await june()).rows]).toEqual([12, []])
    await c.sweep(13 * hour)
    await c.gone(cloudID)
    await c.advance(hour)
    const { rows } = await readUsage(context, root, { per: 'day' })
    expect(rows.map((row) => [row.day, row.owner, row.hours])).toEqual([
      ['2026-07-01', 'ann', 24],
      ['2026-07-02', 'ann', 1],
    ])
    expect(await kinds()).toEqual({})
  })

  it('charges a machine that failed to boot beside its replacement', async () => {
    const { c, context, hours, kinds } = await open('report', { startSeconds: 86_400 })
    await createLease(context, ann, { ...long, createAttemptID: requestKey() })
    await c.advanceUntil(() => c.count('create') === 2 && c.running().length === 1, 'the machine is replaced')
    await c.advance(60)
    expect(await hours()).toBeCloseTo(((await c.store.now()) - t0) / 3_600_000, 3)
    expect(await kinds()).toEqual({ lease: 1 })
  })

  it('keeps the hours of a replaced machine whose removal is closed, and then charges it once, as an orphan', async () => {
    const { c, context, hours, kinds } = await open('delete', { startSeconds: 86_400 })
    const { lease } = await createLease(context, ann, { ...long, createAttemptID: requestKey() })
    await c.advance(1)
    c.cloud.setProtection(c.running()[0], 'on')
    await c.advanceUntil(() => c.running().length === 2, 'the machine is replaced')
    await c.advance(60)
    const { id } = await c.store.read(({ db }) => db.selectFrom('removals').select('id').executeTakeFirstOrThrow())
    await releaseLease(context, ann, lease.id, {})
    await c.advanceUntil(() => c.running().length === 1, 'the replacement is deleted')
    const before = await hours()
    await closeRemoval(context, root, id, { reason: 'under inspection' })
    await c.moveClock(hour)
    expect(await hours()).toBe(before)
    await c.sweep(hour)
    expect([await kinds(), await hours()]).toEqual([{ orphan: 1 }, expect.closeTo(before + 2, 3)])
  })

  it('counts the machine of a closed removal from the next sweep, although it is too young to be classified', async () => {
    const { c, context, kinds, hold } = await open('delete')
    const lease = await c.lease()
    const explain = (key) => explainKey(context, root, key, new AbortController().signal)
    const sweepDue = async (key) => Date.parse((await explain(key)).forecast.ends.find(({ by }) => by === 'sweep').earliest)
    c.cloud.setProtection(lease.cloudID, 'on')
    await releaseLease(context, ann, lease.id, {})
    await c.advance(60)
    const { id } = await c.store.read(({ db }) => db.selectFrom('removals').select('id').executeTakeFirstOrThrow())
    await closeRemoval(context, root, id, { reason: 'under inspection' })
    c.cloud.setProtection(lease.cloudID, 'off')
    await c.sweep(1)
    expect(await kinds()).toEqual({ orphan: 1 })
    const key = `simulated/sim-a/${lease.cloudID}`
    expect(Math.abs((await sweepDue(lease.id)) - (await sweepDue(key)))).toBeLessThan(marginMs / 100)
    await hold(lease)
    expect((await explain(key)).heldBack).toContainEqual(expect.objectContaining({ what: expect.stringContaining('debugging') }))
    c.cloud.end(lease.cloudID, {})
    await c.sweep(600)
    expect(await kinds()).toEqual({})
  })

  it.each([
    ['a live lease', long],
    ['an expired lease', { ttlSeconds: 7200, idleTimeoutSeconds: 7200 }],
  ])("ends the charge of %s at the provider's time, not when it is noticed", async (_name, clocks) => {
    const { c, hours, kinds } = await open('report', { terminatedSeconds: 86_400 })
    const { cloudID } = await c.lease(clocks)
    await c.advance(hour)
    c.cloud.end(cloudID, {})
    await c.sweep(5 * hour)
    expect([await hours(), await kinds()]).toEqual([1, {}])
  })

  const launch = (c, name, tags = {}) => {
    const labels = { leasehold: 'true', created_by: 'leasehold', keep: 'false', owner: 'kim', expires_at: String(t0 / 1000 + hour) }
    const own = { leasehold_ref: 'a00000000001', leasehold_installation: 'li_0123456789abcdef', leasehold_attempt: name }
    const all = Object.entries({ ...labels, ...own, ...tags }).filter(([, value]) => value !== null)
    const spec = { kind: 'machine', location: c.provider.locations[0], name, token: name, tags: Object.fromEntries(all) }
    return c.cloud.launch([{ ...spec, lifetimeMs: 7_200_000, atDeadline: 'stop' }]).resources[0].id
  }

  it('names untracked machines, opens findings only for those long forgotten, and deletes none', async () => {
    const { c, context, kinds } = await open('delete')
    const forgotten = [
      launch(c, 'other'),
      launch(c, 'unknown', { leasehold_installation: null }),
      launch(c, 'bare', { leasehold_ref: null }),
      launch(c, 'iso', { expires_at: new Date(t0).toISOString() }),
      launch(c, 'date', { expires_at: '2020-01-01' }),
      launch(c, 'odd', { expires_at: 'soon' }),
    ]
    const spared = [
      launch(c, 'held'),
      launch(c, 'kept', { keep: 'true' }),
      launch(c, 'later', { expires_at: new Date(t0 + 24 * hour * 1000).toISOString() }),
    ]
    c.cloud.rearm(spared[0], 72 * 3_600_000)
    const unrelated = launch(c, 'unrelated', { leasehold: null, leasehold_ref: null })
    await c.store.write(({ db }) => db.deleteFrom('cleanups').execute())
    expect(await enrolMissing(context)).toBe(1)
    const { untracked } = await c.sweep(50 * hour)
    expect(Object.fromEntries(untracked.resources.map(({ name, why }) => [name, why]))).toEqual({
      ...Object.fromEntries(['other', 'held', 'kept', 'odd', 'iso', 'date', 'later'].map((name) => [name, 'other-installation'])),
      unknown: 'unknown-ref',
      bare: 'no-ref',
    })
    expect(await c.told()).toEqual([])
    const clone = c.cloud.copy((await c.lease()).cloudID).id
    await c.sweep()
    await c.sweep(2 * hour)
    expect(await c.told()).toEqual([`contradiction ${clone}`, ...forgotten.map((id) => `untracked ${id}`)])
    const [finding] = await listFindings(context, root, { code: ['untracked'], limit: 1 })
    expect(finding).toMatchObject({
      price: { perHour: 2 },
      message: expect.stringMatching(/2\.00 USD an hour\. Another installation may still hold/),
    })
    expect([c.count('remove'), await kinds()]).toEqual([0, { lease: 1 }])
    expect(c.running()).toEqual(expect.arrayContaining([...forgotten, ...spared, unrelated, clone]))
    c.cloud.end(forgotten[0], {})
    c.fault('list', 'fail-page')
    await c.sweep()
    expect(await c.told()).toContain(`untracked ${forgotten[0]}`)
    c.cloud.clearFaults()
    await c.sweep()
    expect(await c.told()).not.toContain(`untracked ${forgotten[0]}`)
  })

  it('lists at most 100 untracked machines, and counts all', async () => {
    const { c } = await open()
    for (let made = 0; made < 101; made++) launch(c, `m${made}`)
    const { count, resources } = (await c.dryRun()).untracked
    expect([count, resources.length]).toEqual([101, 100])
  })

  it('finds a machine by its client token after its answer was lost and its tags were stripped', async () => {
    const { c, context } = await open('delete', { visibilitySeconds: 30 })
    c.fault('create', 'error-after', { count: 1 })
    await createLease(context, ann, { ...long, createAttemptID: requestKey() })
    await c.advance(1)
    const [id] = c.running()
    c.cloud.setTags(id, {})
    await c.advanceInSteps(10, 60)
    expect(await c.open()).toMatchObject([{ code: 'contradiction', message: expect.stringContaining('has lost its tags') }])
    expect([c.running(), c.count('remove')]).toEqual([[id], 0])
  })
})
