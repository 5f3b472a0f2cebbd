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

  it('a record that was changed since shows as one that does not hold; before, it held', async () => {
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
    // Somebody who changes what the removal's own row says does not change what was sealed.
    await w.store.write((tx) => tx.db.updateTable('removals').set({ evidence: '{"orderedBy":"nobody"}' }).execute())
    const after = await only(w, lease.id)
    expect(after.orderedBy).toBe('ann')
    expect(after.open[0]).toMatch(/different reasons/)
  })

  it.each([
    ['intent', 1, /intent record .* missing$/],
    ['outcome', 2, /accepting the deletion .* missing$/],
    ['proof', 3, /verification record .*#1 is missing$/],
  ] as const)('where the %s was taken away it says so, and does not claim to know what was done (case M, I7)', async (kind, seq, said) => {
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

  it('where all of its records were taken away it does not say that nothing was called', async () => {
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
    // The twin: where really nothing was called nothing is missing.
    expect(await receipt(w, untouched.id)).toMatchObject({ whole: true, removals: [{ verdict: 'already-absent', missing: [] }] })
  })

  it('where the rows of its removals were taken away its records still tell that something was done (case M, I7)', async () => {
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
    // The twin: what nothing was ever ordered for is whole.
    expect(await receipt(w, untouched.id)).toMatchObject({
      whole: true,
      summary: expect.stringContaining('no removal'),
    })
  })

  it('where one of several rows was taken away, every name that asks for all of them says so, and of which ref (case M, I7)', async () => {
    const w = await start({ mode: 'delete', graceMs: 0 })
    // Two removals of one ref: the release, and a sweep that takes back what turned up again.
    const { lease, key } = await w.orphan()
    for (let i = 0; i < 3 && w.provider.count('remove') < 2; i++) await w.sweep()
    const rows = () => w.store.read(({ db }) => db.selectFrom('removals').selectAll().orderBy('opened_at').execute())
    expect(
      (await rows()).filter((row) => row.state === 'gone'),
      'both are gone',
    ).toHaveLength(2)
    const [first, second] = await rows()
    const names = [lease.id, lease.slug, lease.instanceID, lease.ref as string, key]
    // The twin: with both rows it is whole.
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
      // What is asked for by its own id is that and no more.
      expect(await receipt(w, left?.id ?? '')).toMatchObject({ whole: true, removals: [{}] })
      await w.store.write((tx) => tx.db.insertInto('removals').values(gone).execute())
    }
  })

  it('where a member was cut out of its row it says so, and does not claim to know what was done (case M, I7)', async () => {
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
