/** Rows of ended leases are deleted after the retention period. Their identity and history stay available. */
import { sql } from 'kysely'
import { afterEach, expect, it } from 'vitest'
import type { Engine } from '../../src/engine/engine.ts'
import { addHold, removeHold } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { createLease, getLease, putLease, releaseLease } from '../../src/engine/leases/index.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import { compactOld, defaultRetain } from '../../src/engine/background/retention.ts'
import { hex } from '../../src/lib/ids.ts'
import { LeaseholdError } from '../../src/model/errors.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { recordOwnerName } from '../../src/store/owner-names.ts'
import type { Store } from '../../src/store/store.ts'
import { drain } from '../support/drain.ts'
import { ann, leaseOn, leaseWhen, root } from '../support/engine.ts'
import { statementsOf } from '../support/statements.ts'
import { advance, eachStore } from '../support/stores.ts'
import { intervalMs, long, sweepRounds, type Rounds } from '../support/sweep-rounds.ts'

const day = 86_400_000
const signal = new AbortController().signal

eachStore('an ended lease', (open) => {
  const engines: Engine[] = []
  afterEach(async () => {
    for (const engine of engines.splice(0)) await engine.stop(0)
  })
  const world = async (given: Parameters<typeof sweepRounds>[1] = {}): Promise<Rounds> => {
    const w = await sweepRounds(await open(), given)
    engines.push(w.engine)
    return w
  }
  const ended = async (w: Rounds, input = {}): Promise<LeaseView> => {
    const lease = await leaseOn(w.engine, { ...long, ...input })
    await releaseLease(w.engine.context, ann, lease.id, { delete: true })
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    return lease
  }
  const compact = (w: Rounds) => compactOld(w.engine.context, defaultRetain)
  const countOf = async (store: Store, table: string): Promise<number> =>
    Number((await store.read(({ db }) => sql<{ n: number }>`select count(*) as n from ${sql.table(table)}`.execute(db))).rows[0]?.n)
  const codeOf = (promise: Promise<unknown>): Promise<string> =>
    promise.then(
      () => 'answered',
      (error: unknown) => (error instanceof LeaseholdError ? error.code : String(error)),
    )

  it('keeps its rows for the retention period, and is reported accurately afterwards; its ref, removals and audit stay (I2)', async () => {
    const w = await world()
    const { store } = w
    const context = w.engine.context
    const id = `lh_${hex(6)}`
    const { lease: made } = await putLease(context, ann, id, long)
    await leaseWhen(w.engine, made.id, (view) => view.state === 'active')
    await releaseLease(context, ann, id, { delete: true })
    await leaseWhen(w.engine, id, (view) => view.cleanup.state === 'gone')
    await advance(store, 89 * day)
    expect(await compact(w)).toEqual({ instances: 0, findings: 0 })
    expect(await getLease(context, ann, id)).toMatchObject({ state: 'released' })
    const before = [
      await countOf(store, 'ledger'),
      await countOf(store, 'attempts'),
      await countOf(store, 'removals'),
      await countOf(store, 'audit'),
    ]

    await advance(store, 2 * day)
    expect((await compact(w)).instances).toBe(1)
    expect([await countOf(store, 'leases'), await countOf(store, 'instances')]).toEqual([0, 0])
    expect([
      await countOf(store, 'ledger'),
      await countOf(store, 'attempts'),
      await countOf(store, 'removals'),
      await countOf(store, 'audit'),
    ]).toEqual(before)
    for (const key of [id, made.slug, made.ref, made.instanceID]) {
      const told = await explainKey(context, ann, key, signal)
      expect(told, key).toMatchObject({ verdict: 'gone', tree: { fact: expect.stringContaining('compacted at') } })
      expect(told.tree.fact).toContain(id)
      const receipt = await readReceipt(context, ann, key)
      expect(receipt, key).toMatchObject({ whole: true, removals: [{ verdict: 'deleted' }] })
    }
    // Its id is never reused, and other users cannot see it.
    expect(await codeOf(putLease(context, ann, id, long))).toBe('lease_id_conflict')
    expect(await codeOf(explainKey(context, { ...ann, project: 'other' }, id, signal))).toBe('not_found')
    expect(await codeOf(getLease(context, ann, id))).toBe('not_found')
  })

  it('names its owner after it is compacted', async () => {
    const w = await world()
    const { id } = await ended(w)
    await w.store.write(async (tx) => {
      await tx.db.updateTable('leases').set({ owner: 'sso:17' }).execute()
      await recordOwnerName(tx, 'sso:17', 'sso:kim')
    })
    await advance(w.store, 91 * day)
    await compact(w)
    expect((await explainKey(w.engine.context, root, id, signal)).tree.fact).toMatch(/of sso:kim .*compacted/)
  })

  it('is not compacted while it has a retained box, a removal that needs review or an open finding; nor is a live lease', async () => {
    const w = await world()
    const { store, provider } = w
    const kept = await leaseOn(w.engine, long)
    await releaseLease(w.engine.context, ann, kept.id, { delete: false })
    const live = await leaseOn(w.engine, long)
    const stuck = await leaseOn(w.engine, long)
    provider.onRemove = (resource) => (resource.nativeId === stuck.cloudID ? { kind: 'denied', permission: 'box.remove' } : undefined)
    await releaseLease(w.engine.context, ann, stuck.id, { delete: true })
    await drain(w.engine)
    expect(provider.count('remove'), 'it is tried').toBeGreaterThan(0)
    const found = await ended(w)
    await store.write((tx) => sql`update findings set state = 'open'`.execute(tx.db))
    await store.write((tx) =>
      sql`insert into findings (id, code, state, project, scope, target_type, target_id, target_name, message, evidence, fingerprint, first_seen_at, last_seen_at,
        times_seen, ref) values ('fd_x', 'orphan', 'open', 'default', 'scripted:one', 'resource', 'scripted/here/x', 'x', 'm', '{}', 'f', ${tx.now}, ${tx.now}, 1, ${found.ref})`.execute(
        tx.db,
      ),
    )
    // Stops lease expiry, so only retention runs.
    await w.engine.stop(0)
    engines.splice(0)
    await advance(store, 400 * day)
    expect((await compact(w)).instances).toBe(0)
    const left = await store.read(({ db }) => db.selectFrom('instances').select('lease_id').execute())
    expect(left.map((row) => row.lease_id as string).toSorted()).toEqual([kept.id, live.id, stuck.id, found.id].toSorted())
    // Control: with its finding resolved, the ended lease is compacted.
    await store.write((tx) => sql`update findings set state = 'resolved', resolved_at = ${tx.now} where id = 'fd_x'`.execute(tx.db))
    expect((await compact(w)).instances).toBe(1)
  })

  it('is not compacted while on hold, so a resource that appears under its ref is still held (I10)', async () => {
    const w = await world({ mode: 'delete' })
    const { lease, box } = await w.orphan()
    const hold = await addHold(w.engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'mine' })
    const { nativeId } = box.resource
    const removes = w.provider.count('remove')
    w.provider.boxes.delete(nativeId)
    await advance(w.store, 91 * day)
    expect((await compact(w)).instances).toBe(0)
    w.provider.boxes.set(nativeId, box)
    await w.round()
    await w.round(2 * intervalMs)
    expect(w.provider.boxes.has(nativeId)).toBe(true)
    expect(w.provider.count('remove')).toBe(removes)
    // Control: without the hold its rows are deleted.
    w.provider.boxes.delete(nativeId)
    await removeHold(w.engine.context, root, hold.id)
    await w.store.write((tx) => sql`update findings set state = 'resolved', resolved_at = ${tx.now}`.execute(tx.db))
    expect((await compact(w)).instances).toBe(1)
  })

  it('is recognized by a sweep: its ledger row and attempt prove ownership of a resource that appears under its ref', async () => {
    const w = await world({ mode: 'delete' })
    const { store, provider } = w
    const { lease, box } = await w.orphan()
    provider.boxes.delete(box.resource.nativeId)
    await advance(store, 91 * day)
    expect((await compact(w)).instances).toBe(1)
    provider.boxes.set(box.resource.nativeId, box)
    await w.round()
    expect(await w.open()).toMatchObject([{ code: 'orphan', ref: lease.ref, target_id: `scripted/here/${box.resource.nativeId}` }])
    await w.round(2 * intervalMs)
    expect(provider.boxes.has(box.resource.nativeId), 'it is deleted').toBe(false)
    // Control: the same resource under a ref that this installation did not issue is unmanaged.
    const removals = provider.count('remove')
    provider.boxes.set('foreign', {
      ...box,
      resource: { ...box.resource, nativeId: 'foreign', immutableId: 'foreign#1' },
      tags: { ...box.tags, ref: 'zzzzzzzzzzzz' },
    })
    for (let i = 0; i < 3; i++) await w.round(2 * intervalMs)
    expect([provider.boxes.has('foreign'), provider.count('remove')]).toEqual([true, removals])
  })

  it('resolved findings and sweep reports are deleted, except the evidence of a removal and the newest report', async () => {
    const w = await world({ mode: 'delete' })
    const { store, provider } = w
    const { box } = await w.orphan()
    await w.round()
    await w.round(2 * intervalMs)
    expect(provider.boxes.has(box.resource.nativeId), 'it is deleted').toBe(false)
    expect(await w.open(), 'its finding is resolved').toHaveLength(0)
    const named = await store.read(({ db }) => db.selectFrom('removals').select('evidence').where('cause', 'like', 'orphan.%').execute())
    const sweep = (JSON.parse(named[0]?.evidence ?? '{}') as { found?: { sweep: string } }).found?.sweep
    expect(sweep).toMatch(/^sw_/)
    await w.round(2 * intervalMs)
    await w.round(100 * day)
    const before = await store.read(({ db }) => db.selectFrom('sweeps').select('id').execute())
    expect(before.length).toBeGreaterThanOrEqual(3)
    expect((await compact(w)).findings).toBe(1)
    const after = (await store.read(({ db }) => db.selectFrom('sweeps').select('id').orderBy('started_at').execute())).map((row) => row.id)
    expect(after).toHaveLength(2)
    expect(after[0]).toBe(sweep)
    const receipt = await readReceipt(w.engine.context, root, `scripted/here/${box.resource.nativeId}`)
    expect(receipt.whole).toBe(true)
  })

  it("keeps a closed attempt's proof of ownership, but not the details of its call", async () => {
    const w = await world()
    await ended(w)
    await w.store.write((tx) => tx.db.updateTable('attempts').set({ error: 'the first answer was lost' }).execute())
    const attempt = () => w.store.read(({ db }) => db.selectFrom('attempts').selectAll().executeTakeFirstOrThrow())
    const before = await attempt()
    await compact(w)
    expect(await attempt()).toEqual(before)
    await advance(w.store, 91 * day)
    await compact(w)
    expect(await attempt()).toEqual({ ...before, error: null, called_by: null })
  })

  it('an idempotency key is deleted with its lease, and then creates a new one', async () => {
    const w = await world()
    const createAttemptID = `cat_${hex(16)}`
    const { lease } = await createLease(w.engine.context, ann, { ...long, createAttemptID })
    await leaseWhen(w.engine, lease.id, (view) => view.state === 'active')
    await releaseLease(w.engine.context, ann, lease.id, { delete: true })
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    await advance(w.store, 91 * day)
    await compact(w)
    const again = await createLease(w.engine.context, ann, { ...long, createAttemptID })
    expect([again.replayed, again.lease.id === lease.id]).toEqual([false, false])
  })

  it('slows nothing down with age: no query of retention or the pipelines scans a whole table', async () => {
    const w = await world()
    const { store } = w
    await ended(w)
    await advance(store, 100 * day)
    const texts = (await statementsOf(store, () => compact(w))).filter((text) => /^\s*(select|delete)/i.test(text))
    expect(texts.length).toBeGreaterThan(4)
    const plan = async (text: string): Promise<string> => {
      const filled = text.replaceAll(/\$\d+|\?/g, "'1'")
      const asked = store.dialect === 'sqlite' ? `explain query plan ${filled}` : `explain ${filled}`
      const rows = await store.write(async (tx) => {
        // PostgreSQL scans small tables even with an index. This test only asks whether an index exists.
        if (tx.dialect === 'postgresql') await sql`set local enable_seqscan = off`.execute(tx.db)
        return (await sql.raw<Record<string, unknown>>(asked).execute(tx.db)).rows
      })
      return rows.map((row) => String(row['detail'] ?? row['QUERY PLAN'])).join('\n')
    }
    // A lookup by ids costs only as much as the number of ids.
    const asked = texts.filter((one) => /from (instances|findings|sweeps)\b/.test(one) && !/\bin \([$?]/.test(one))
    expect(asked.length).toBeGreaterThanOrEqual(3)
    for (const text of asked) {
      const shown = await plan(text)
      expect(shown, text).not.toMatch(/SCAN (i|instances|findings|s|sweeps)(?! USING)\b|Seq Scan/)
    }
  })
})
