import { expect, it, onTestFinished } from 'vitest'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { readEvents } from '../../src/store/events.ts'
import { enrol } from '../../src/store/cleanups.ts'
import { createEnrolment, enrolMissing } from '../../src/engine/sweep/enrol.ts'
import { createLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { ann, leaseOn, leaseWhen } from '../support/engine.ts'
import { everything } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

import { intervalMs, marginMs } from '../support/sweep-rounds.ts'
import { sweepSuite } from '../support/sweep-suite.ts'

eachStore('sweeps across owners, projects and backends', (open) => {
  const { world, certificates, openFindings, nextSweep, orphanOn } = sweepSuite(open)

  it('a hard-deleted owner leaves its ledger row, so its box is an orphan whose event has the old id and name', async () => {
    const w = await world('report')
    const { lease, box } = await orphanOn(w)
    await w.store.write((tx) =>
      tx.db
        .deleteFrom('instances')
        .where('id', '=', lease.instanceID as never)
        .execute(),
    )
    await nextSweep(w)
    expect((await openFindings(w.store))[0]).toMatchObject({ code: 'orphan', target_id: `scripted/here/${box.resource.nativeId}` })
    const [told] = (await readEvents(w.store, { project: null, after: 0, limit: 500, target: lease.instanceID })).filter(
      ({ event }) => event.code === 'finding.opened',
    )
    expect(told?.targets).toContainEqual(expect.objectContaining({ type: 'instance', id: lease.instanceID, name: lease.slug }))
  })

  it('a resource that changed around the time of the listing is not classified yet', async () => {
    const w = await world('report')
    await orphanOn(w)
    expect((await nextSweep(w, marginMs - 1_000))?.outcome).toBe('unsettled')
    expect(await openFindings(w.store)).toEqual([])
    await nextSweep(w, 2_000)
    expect((await openFindings(w.store)).map((row) => row.code)).toEqual(['orphan'])
  })

  it('an idle project is not listed again after a clean sweep, and costs no provider call', async () => {
    const w = await world('report')
    await leaseOn(w.engine, { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    expect((await nextSweep(w))?.outcome).toBe('clean')
    await nextSweep(w)
    const lists = w.provider.count('list')
    const sweeps = (await certificates(w.store)).length
    const calls = w.provider.calls.length
    for (let i = 0; i < 3; i++) await nextSweep(w)
    expect(w.provider.count('list')).toBe(lists)
    expect(w.provider.calls.length).toBe(calls)
    expect((await certificates(w.store)).length).toBe(sweeps)
    // Control: activity triggers a listing.
    await leaseOn(w.engine, { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    await nextSweep(w)
    expect(w.provider.count('list')).toBe(lists + 1)
  })

  it('switching through off, report, delete and report on an idle project with one orphan', async () => {
    const w = await world('off')
    const { box } = await orphanOn(w)
    expect(await enrolMissing(w.engine.context)).toBe(0)
    expect(w.provider.count('list')).toBe(0)
    w.settings.mode = 'report'
    expect(await enrolMissing(w.engine.context)).toBe(1)
    await nextSweep(w)
    await nextSweep(w)
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(true)
    w.settings.mode = 'delete'
    await nextSweep(w)
    expect(w.provider.boxes.has(box.resource.nativeId), 'delete mode removes it without any other activity').toBe(false)
  })

  it('a mode change in the middle of a plan stops the removals that have not started', async () => {
    const w = await world('delete')
    const { box } = await orphanOn(w)
    await nextSweep(w)
    w.provider.onRead = () => {
      w.settings.mode = 'report'
      return { kind: 'unknown', error: 'busy' }
    }
    await nextSweep(w)
    expect(
      (await w.store.read(({ db }) => db.selectFrom('removals').selectAll().where('cause', 'like', 'orphan.%').execute()))[0]?.failures,
      'the first try failed',
    ).toBe(1)
    w.provider.onRead = undefined
    await advance(w.store, 300_000)
    await drain(w.engine)
    expect(
      (await w.store.read(({ db }) => db.selectFrom('removals').selectAll().where('cause', 'like', 'orphan.%').execute()))[0]?.held_by,
      'it is held',
    ).toBe('mode report')
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(true)
  })

  it('a plan beyond the limits is not started at all, and is reported for approval (I8)', async () => {
    const w = await world('delete')
    for (let i = 0; i < 12; i++) await orphanOn(w)
    const removals = w.provider.count('remove')
    for (let i = 0; i < 3; i++) await nextSweep(w)
    expect(w.provider.count('remove')).toBe(removals)
    expect(w.provider.boxes.size).toBe(12)
    const waiting = (await openFindings(w.store)).find((row) => row.code === 'plan-waiting')
    expect(waiting?.message).toMatch(/12 groups/)
  })

  it('a vanished box ends its lease after two sweeps with an exact read each, and not before', async () => {
    const w = await world('report')
    const long = { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 }
    const lagging = await leaseOn(w.engine, long)
    const vanished = await leaseOn(w.engine, long)
    // A lagging listing omits both boxes, but only one is really gone.
    w.provider.boxes.delete(vanished.cloudID ?? '')
    w.provider.onList = () => [...everything(new Map(), 'here')]
    await nextSweep(w)
    expect((await openFindings(w.store)).map((row) => row.code)).toEqual(['not-seen', 'not-seen'])
    expect((await leaseWhen(w.engine, vanished.id, () => true)).state).toBe('active')
    await nextSweep(w)
    expect(await leaseWhen(w.engine, vanished.id, (view) => view.state === 'failed')).toMatchObject({
      failureCode: 'resource_missing',
      cleanup: { state: 'gone' },
    })
    expect((await leaseWhen(w.engine, lagging.id, () => true)).state).toBe('active')
    const missing = await w.store.read(({ db }) => db.selectFrom('findings').select('state').where('code', '=', 'missing').execute())
    expect(missing, 'it resolves once nothing is left').toEqual([{ state: 'resolved' }])
  })

  it('a partial or denied cell marks nothing as missing (I5)', async () => {
    const w = await world('report')
    const lease = await leaseOn(w.engine, { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    w.provider.boxes.delete(lease.cloudID ?? '')
    w.provider.onList = () => [
      { type: 'coverage', coverage: { location: 'here', kind: 'box', state: { kind: 'denied', permission: 'box.list' }, pages: 0 } },
    ]
    for (let i = 0; i < 3; i++) await nextSweep(w)
    expect((await leaseWhen(w.engine, lease.id, () => true)).state).toBe('active')
    expect((await openFindings(w.store)).map((row) => [row.code, row.message])).toEqual([
      ['denied-kind', expect.stringMatching(/box in here.*box\.list/)],
    ])
  })

  it('a backend that reaches another account gives no verdicts, and one finding that lists the open work', async () => {
    const w = await world('delete', undefined, { live: true })
    const lease = await leaseOn(w.engine, { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    const { box } = await orphanOn(w)
    // A create that never got a response: anything that it created is in the original account.
    w.provider.onCreate = () => new Promise(() => undefined)
    const { lease: asked } = await createLease(w.engine.context, ann, { ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    await until(() => w.provider.count('create') === 3, 'the third is asked for')
    const lists = w.provider.count('list')
    w.provider.scope = async () => ({ kind: 'known', scope: 'scripted:two' as never, description: 'another' })
    for (let i = 0; i < 3; i++) await nextSweep(w)
    expect(w.provider.count('list')).toBe(lists)
    expect(w.provider.boxes.has(box.resource.nativeId)).toBe(true)
    const [finding] = await openFindings(w.store)
    expect(finding?.code).toBe('scope-stranded')
    expect(finding?.evidence).toContain(lease.ref)
    expect(finding?.evidence).toContain(asked.slug)
  })

  it('backends of projects with a ref are enrolled once, even concurrently', async () => {
    const w = await world('report')
    expect(await enrolMissing(w.engine.context)).toBe(0)
    await leaseOn(w.engine)
    await Promise.all([
      enrolMissing(w.engine.context),
      enrolMissing(w.engine.context),
      w.store.write((tx) => enrol(tx, 'default', 'local', tx.now)),
    ])
    expect(await w.store.read(({ db }) => db.selectFrom('cleanups').select('id').execute())).toEqual([{ id: 'default/local' }])
  })

  it('a backend is enrolled within the sweep interval, if that is under a minute', async () => {
    const { context } = (await world('report')).engine
    const sweepSettings = (name) => ({ ...context.sweepSettings(name), intervalMs: { value: 1000, origin: 'test' } })
    const enrolment = createEnrolment({ ...context, sweepSettings })
    onTestFinished(() => enrolment.stop())
    await enrolment.start()
    await createLease(context, ann, { leaseID: 'lh_000000000001' })
    await until(
      async () => (await context.store.read(({ db }) => db.selectFrom('cleanups').select('id').execute())).length > 0,
      'it is enrolled',
    )
  })

  it('a deleted backend drains: its row is deleted when no managed resource is left', async () => {
    const w = await world('report')
    const lease = await leaseOn(w.engine)
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    await w.store.write((tx) => tx.db.updateTable('backends').set({ deleted_at: tx.now, is_default: 0 }).execute())
    await enrolMissing(w.engine.context)
    await advance(w.store, 2 * intervalMs)
    await w.store.write((tx) => tx.db.updateTable('cleanups').set({ due_at: tx.now }).execute())
    await drain(w.engine)
    expect(await w.store.read(({ db }) => db.selectFrom('backends').select('name').execute()), 'the backend is gone').toHaveLength(0)
    expect(await w.store.read(({ db }) => db.selectFrom('cleanups').select('id').execute())).toEqual([])
  })
})
