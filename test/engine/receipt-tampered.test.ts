import { afterEach, expect, it } from 'vitest'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { receiptText } from '../../src/cli/output/receipt-text.ts'
import { verify } from '../support/audit-chain.ts'
import { ann, leaseOn, leaseWhen } from '../support/engine.ts'
import { only, receipt, released, seal } from '../support/receipts.ts'
import { long, sweepWorld, type SweepWorld } from '../support/sweep-world.ts'
import { eachStore } from '../support/stores.ts'

eachStore('the receipt of a deletion whose records were tampered with', (open) => {
  const worlds: SweepWorld[] = []
  afterEach(async () => {
    for (const world of worlds.splice(0)) await world.engine.stop(0)
  })
  const start = async (given: Parameters<typeof sweepWorld>[1] = {}): Promise<SweepWorld> => {
    const world = await sweepWorld(await open(), given)
    worlds.push(world)
    return world
  }

  it('a modified record fails the verification that it passed before', async () => {
    const w = await start()
    const lease = await released(w)
    await seal(w.store)
    expect((await only(w, lease.id)).open).toEqual([])
    await w.store.write(async (tx) => {
      const row = await tx.db.selectFrom('audit').selectAll().where('kind', '=', 'outcome').executeTakeFirstOrThrow()
      await tx.db.updateTable('audit').set({ body: '{"kind":"gone","requestId":"forged"}' }).where('id', '=', row.id).execute()
    })
    const one = await only(w, lease.id)
    expect(one.calls[0]?.answer?.record.chain).toBe('broken')
    expect(one.calls[0]?.intent.chain).toBe('verified')
    expect(one.open[0]).toMatch(/record 2 .*failed verification/)
    // Changing the removal's row does not change the sealed records.
    await w.store.write((tx) => tx.db.updateTable('removals').set({ evidence: '{"orderedBy":"nobody"}' }).execute())
    const after = await only(w, lease.id)
    expect(after.orderedBy).toBe('ann')
    expect(after.open[0]).toMatch(/different reasons/)
  })

  it.each([
    ['intent', 1, /intent record .* missing$/],
    ['outcome', 2, /accepting the deletion .* missing$/],
    ['proof', 3, /verification record .*#1 is missing$/],
  ] as const)('reports a deleted %s, and does not claim to know what was done (I7)', async (kind, seq, said) => {
    const w = await start()
    const lease = await released(w)
    await seal(w.store)
    expect(await receipt(w, lease.id)).toMatchObject({ whole: true, removals: [{ verdict: 'deleted', missing: [] }] })
    await w.store.write((tx) => tx.db.deleteFrom('audit').where('kind', '=', kind).execute())
    const told = await receipt(w, lease.id)
    const [one] = told.removals
    expect(told).toMatchObject({ whole: false, removals: [{ verdict: 'unknown' }] })
    expect(one?.missing[0]).toMatch(said)
    expect(one?.summary).toMatch(/box .* unknown .*records are missing/)
    const cut = one?.missing.some((text) => text.startsWith(`audit record ${seq}, the one before au_`))
    expect(cut).toBe(seq < 3)
    expect(receiptText(told).join('\n')).toContain('MISSING: ')
  })

  it('does not claim that no call was made if all its records were deleted', async () => {
    const w = await start()
    const lease = await released(w)
    const untouched = await leaseOn(w.engine, long)
    w.provider.boxes.delete(untouched.cloudID as string)
    await releaseLease(w.engine.context, ann, untouched.id, {})
    await leaseWhen(w.engine, untouched.id, (view) => view.cleanup.state === 'gone')
    await w.store.write((tx) =>
      tx.db
        .deleteFrom('audit')
        .where('ref', '=', lease.ref as never)
        .execute(),
    )
    const told = await receipt(w, lease.id)
    expect(told.whole).toBe(false)
    expect(told.removals[0]?.missing).toHaveLength(3)
    const text = receiptText(told).join('\n')
    expect(text).toContain('no provider call is recorded')
    expect(text).not.toMatch(/call was made|already gone|was deleted/)
    // Control: if no call was made, no record is missing.
    expect(await receipt(w, untouched.id)).toMatchObject({ whole: true, removals: [{ verdict: 'already-absent', missing: [] }] })
  })

  it('shows from the audit records that something was done, even if the removal rows were deleted (I7)', async () => {
    const w = await start()
    const lease = await released(w)
    const untouched = await leaseOn(w.engine, long)
    await w.store.write((tx) =>
      tx.db
        .deleteFrom('removals')
        .where('ref', '=', lease.ref as never)
        .execute(),
    )
    for (const key of [lease.id, lease.ref as string]) {
      const told = await receipt(w, key)
      expect(told).toMatchObject({ whole: false, removals: [] })
      expect(told.summary).toMatch(/incomplete.*3 audit records/)
    }
    await seal(w.store)
    const verified = await verify(w.store)
    expect(verified).toMatchObject({ ok: false, problem: { what: 'removal-missing', seq: 1 } })
    // Control: the receipt of a lease without any removal is intact.
    expect(await receipt(w, untouched.id)).toMatchObject({
      whole: true,
      summary: expect.stringContaining('no removal'),
    })
  })

  it('reports one deleted row of several, with its ref, under every key that covers them all (I7)', async () => {
    const w = await start({ mode: 'delete', graceMs: 0 })
    // Two removals of one ref: the release, and a sweep that deletes the box after it reappeared.
    const { lease, key } = await w.orphan()
    for (let i = 0; i < 3 && w.provider.count('remove') < 2; i++) await w.sweep()
    const rows = () => w.store.read(({ db }) => db.selectFrom('removals').selectAll().orderBy('opened_at').execute())
    expect(
      (await rows()).filter((row) => row.state === 'gone'),
      'both are gone',
    ).toHaveLength(2)
    const [first, second] = await rows()
    const names = [lease.id, lease.slug, lease.instanceID, lease.ref as string, key]
    // Control: with both rows the receipt is intact.
    for (const name of names) expect(await receipt(w, name), name).toMatchObject({ whole: true, removals: [{}, {}] })
    for (const gone of [first, second]) {
      if (!gone) throw new Error('there are not two')
      const left = gone === first ? second : first
      await w.store.write((tx) => tx.db.deleteFrom('removals').where('id', '=', gone.id).execute())
      for (const name of names) {
        const told = await receipt(w, name)
        expect(told, name).toMatchObject({ whole: false, removals: [{ removalID: left?.id }] })
        expect(told.summary).toMatch(new RegExp(`incomplete.*3 audit records of ${lease.ref}; `))
      }
      // A receipt requested by removal id covers only that removal.
      expect(await receipt(w, left?.id ?? '')).toMatchObject({ whole: true, removals: [{}] })
      await w.store.write((tx) => tx.db.insertInto('removals').values(gone).execute())
    }
  })

  it('reports a member cut out of its row, and does not claim to know what was done (I7)', async () => {
    const w = await start()
    const lease = await released(w)
    await seal(w.store)
    expect(await receipt(w, lease.id)).toMatchObject({ whole: true })
    await w.store.write((tx) => tx.db.updateTable('removals').set({ identity: '[]', progress: '[]' }).execute())
    const told = await receipt(w, lease.id)
    expect(told).toMatchObject({ whole: false, removals: [{ verdict: 'unknown' }] })
    expect(told.removals[0]?.missing[0]).toMatch(/removal record omits box /)
  })
})
