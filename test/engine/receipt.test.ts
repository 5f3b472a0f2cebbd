import { afterEach, expect, it } from 'vitest'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { addHold } from '../../src/engine/admin/index.ts'
import type { Actor } from '../../src/engine/actor.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { LeaseholdError } from '../../src/model/errors.ts'
import type { ReceiptRemovalView } from '../../src/model/wire/audit.ts'
import { receiptText, shortReceiptText } from '../../src/cli/output/receipt-text.ts'
import { wrapProvider } from '../keeping/support.ts'
import { elapseUntil } from '../support/elapse.ts'
import { verify } from '../support/audit-chain.ts'
import { ann, leaseOn, leaseWhen, root } from '../support/engine.ts'
import { mentions } from '../support/mentions.ts'
import { only, receipt, released, seal } from '../support/receipts.ts'
import { everything } from '../support/scripted-provider.ts'
import { long, sweepWorld, t0, type SweepWorld } from '../support/sweep-world.ts'
import { advance, eachStore } from '../support/stores.ts'
import { until } from '../support/until.ts'

const iso = (ms: number): string => new Date(ms).toISOString()
const stranger: Actor = { name: 'eve', role: 'admin', project: 'other', onlyLease: null }

eachStore('the receipt of a deletion', (open) => {
  const worlds: SweepWorld[] = []
  afterEach(async () => {
    for (const world of worlds.splice(0)) await world.engine.stop(0)
  })
  const start = async (given: Parameters<typeof sweepWorld>[1] = {}): Promise<SweepWorld> => {
    const world = await sweepWorld(await open(), given)
    worlds.push(world)
    return world
  }

  it('describes why the deletion was ordered, also for a fleet', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    for (const [cause, words] of [
      ['released', 'the lease was released'],
      ['fleet-surplus', 'the fleet exceeded its target size'],
      ['fleet-old', 'the box reached its maximum age in the fleet'],
      ['fleet-deleted', 'the fleet was deleted'],
      ['fleet-died', 'the box died while idle in its fleet'],
      ['wipe-failed', 'the wipe after its last lease could not be verified'],
      ['of-another-version', ''],
    ] as const) {
      await w.store.write((tx) => tx.db.updateTable('removals').set({ cause }).execute())
      expect((await only(w, lease.id)).causeText).toBe(words)
    }
  })

  it('shows the actor, the call and its response, the proof and their chain positions, under every key', async () => {
    const w = await start()
    w.provider.onRemove = (resource) => {
      w.provider.boxes.delete(resource.nativeId)
      return { kind: 'accepted', requestId: 'req-7' }
    }
    const lease = await leaseOn(w.engine, long)
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'verifying')
    await advance(w.store, 60_000)
    const gone = await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    await seal(w.store)
    const one = await only(w, lease.id)
    const resource = { location: 'here', kind: 'box', nativeID: lease.cloudID, immutableID: lease.cloudImmutableID }
    expect(one).toMatchObject({
      removalID: gone.cleanup.removalID,
      verdict: 'deleted',
      state: 'gone',
      cause: 'released',
      orderedBy: 'ann',
      leaseID: lease.id,
      found: null,
      resources: [resource],
      calls: [
        {
          at: iso(t0),
          resource,
          fence: 1,
          readState: 'running',
          readTags: { ref: lease.ref, attempt: one.attemptID },
          intent: { seq: 1, kind: 'intent', chain: 'verified' },
          answer: {
            at: iso(t0),
            kind: 'accepted',
            detail: null,
            requestID: 'req-7',
            record: { seq: 2, kind: 'outcome', chain: 'verified' },
          },
        },
      ],
      proofs: [{ at: iso(t0 + 60_000), resource, proof: 'not in the list', record: { seq: 3, kind: 'proof', chain: 'verified' } }],
      goneAt: iso(t0 + 60_000),
      open: [],
    })
    for (const key of [lease.slug, lease.instanceID, lease.ref, one.removalID, one.attemptID, `process/here/${lease.cloudID}`])
      expect(await only(w, key), key).toEqual(one)
    const text = receiptText(await receipt(w, lease.slug)).join('\n')
    for (const said of ['was deleted', 'by ann', '[released]', 'request req-7', 'Verified absence', 'audit record 1, ', 'audit record 3, '])
      expect(text).toContain(said)
    expect(text).not.toContain('note:')
  })

  it('says that nothing was deleted if the box was already absent, unlike for a box that existed', async () => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    w.provider.boxes.delete(lease.cloudID as string)
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    await seal(w.store)
    expect(w.provider.count('remove')).toBe(0)
    const one = await only(w, lease.id)
    expect(one).toMatchObject({
      verdict: 'already-absent',
      orderedBy: 'ann',
      calls: [],
      proofs: [{ proof: 'not in the list; cause unknown', record: { chain: 'verified' } }],
      open: [],
    })
    expect(one.summary).toMatch(/^nothing was deleted: box process\/here\/.* already gone/)
    expect(receiptText(await receipt(w, lease.id)).join('\n')).toContain('no provider call was made')
    const twin = await only(w, (await released(w)).id)
    expect(twin).toMatchObject({ verdict: 'deleted', calls: [{ answer: { kind: 'gone' } }] })
    expect(twin.summary).not.toContain('nothing was deleted')
  })

  it("shows an orphan's verdict, finding, sweep report, plan and proofs, even after findings, events and sweeps have expired", async () => {
    const w = await start({ mode: 'delete', graceMs: 60_000 })
    const { lease, box, key } = await w.orphan()
    await w.sweep()
    const finding = await w.store.read(({ db }) => db.selectFrom('findings').selectAll().executeTakeFirstOrThrow())
    const sweep = await w.sweep(120)
    expect(w.provider.boxes.has(box.resource.nativeId), 'the orphan is removed').toBe(false)
    expect((await receipt(w, key)).removals[0]?.state, 'its removal has ended').toBe('gone')
    await seal(w.store)
    expect(sweep.plan?.removals).toEqual([key])
    const one = (await receipt(w, key)).removals[0] as ReceiptRemovalView
    expect(one).toMatchObject({
      verdict: 'deleted',
      cause: 'orphan.owner-ended',
      orderedBy: 'system',
      found: {
        reason: 'orphan.owner-ended',
        findingID: finding.id,
        fingerprint: finding.fingerprint,
        firstSeenAt: iso(t0 + 60_000),
        lastSeenAt: iso(t0 + 180_000),
        timesSeen: 2,
        sweepID: sweep.id,
        listedAt: iso(t0 + 180_000),
        coverage: [{ location: 'here', kind: 'box', state: 'complete', resources: 1 }],
        certificate: { guard: 'passed' },
        planID: sweep.plan?.id,
        planSize: 1,
        proofs: [{ attemptID: one.attemptID, by: 'recorded-id' }],
      },
      open: [],
    })
    // The lease's keys also show its own removal, newest first.
    expect((await receipt(w, lease.id)).removals.map((each) => each.cause)).toEqual(['orphan.owner-ended', 'released'])
    await w.store.write(async (tx) => {
      for (const table of ['event_targets', 'events', 'findings', 'sweeps'] as const) await tx.db.deleteFrom(table).execute()
    })
    const later = (await receipt(w, key)).removals[0]
    expect(later).toEqual({ ...one, found: { ...one.found, certificate: null } })
    expect(receiptText(await receipt(w, key)).join('\n')).toContain(`found by sweep ${sweep.id}`)
  })

  it('after a crash between a call and its record, says what is unknown and does not claim the deletion', async () => {
    const w = await start({ live: true })
    const lease = await leaseOn(w.engine, long)
    w.provider.onRemove = (resource) => {
      w.provider.boxes.delete(resource.nativeId)
      return new Promise<never>(() => {})
    }
    await releaseLease(w.engine.context, ann, lease.id, {})
    await until(() => w.provider.count('remove') === 1, 'it calls')
    await w.engine.stop(0)
    await advance(w.store, 60_000)
    const next = await sweepWorldOn(w)
    worlds.push(next)
    await leaseWhen(next.engine, lease.id, (view) => view.cleanup.state === 'gone')
    await seal(w.store)
    const one = await only(next, lease.id)
    expect(one).toMatchObject({ verdict: 'gone', calls: [{ answer: null }], proofs: [{ record: { chain: 'verified' } }] })
    expect(one.summary).toContain('unknown whether')
    expect(one.open).toEqual([expect.stringContaining(`call at ${iso(t0)} is unknown`)])
    // The audit chain agrees: it shows the call without a response, and the proof explains it.
    expect(await verify(w.store)).toMatchObject({
      ok: true,
      danglingCount: 1,
      dangling: [{ removalID: one.removalID, removalState: 'gone' }],
    })
  })

  it.each([
    ['remains', false],
    ['exited', true],
  ])('of a container that was read as %s credits Leasehold: %s', async (providerState, isCredited) => {
    const w = await start()
    const lease = await leaseOn(w.engine, long)
    wrapProvider(w, (real) => ({
      async read(...given) {
        const read = await real.read(...given)
        return read.kind === 'present' ? { ...read, found: { ...read.found, providerState } } : read
      },
    }))
    await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
    const text = shortReceiptText({ fields: String }, await receipt(w, lease.id))
    expect([text.includes('Deleted by Leasehold'), text.includes('was already gone')]).toEqual([isCredited, !isCredited])
  })

  it('of a running, blocked or failing removal says what is open and claims nothing', async () => {
    const w = await start()
    const [failing, held, untouched] = [await leaseOn(w.engine, long), await leaseOn(w.engine, long), await leaseOn(w.engine, long)]
    w.provider.onRemove = () => ({ kind: 'denied', permission: 'boxes.delete' })
    await addHold(w.engine.context, root, { targetType: 'lease', targetID: held.id, reason: 'looking' })
    for (const lease of [failing, held]) await releaseLease(w.engine.context, ann, lease.id, {})
    await leaseWhen(w.engine, failing.id, (view) => view.cleanup.state === 'failed')
    await leaseWhen(w.engine, held.id, (view) => view.cleanup.state === 'held')
    await seal(w.store)
    const called = await only(w, failing.id)
    expect(called).toMatchObject({
      verdict: 'called',
      calls: [{ answer: { kind: 'denied', detail: 'boxes.delete' } }],
      proofs: [],
      goneAt: null,
    })
    expect(called.open).toEqual([mentions('in progress', 'boxes.delete'), expect.stringContaining(iso(t0 + 300_000))])
    const stopped = await only(w, held.id)
    expect(stopped).toMatchObject({ verdict: 'not-called', calls: [] })
    expect(stopped.summary).toMatch(/^nothing was deleted: .*not asked to delete box/)
    expect(stopped.open[1]).toMatch(/blocked by hold hd_/)
    expect(await receipt(w, untouched.id)).toMatchObject({
      removals: [],
      summary: expect.stringContaining('no removal'),
    })
  })

  it("shows no secret from a provider's messages, and no attempt token", async () => {
    const w = await start({ mode: 'delete', graceMs: 0 })
    const canary = 'canary7Q'
    const { key, box } = await w.orphan()
    const leaky = { ...box, providerState: `running password=${canary}`, name: `box token=${canary}` }
    w.provider.boxes.set(box.resource.nativeId, leaky)
    w.provider.onList = () => [...everything(w.provider.boxes, 'here')]
    let calls = 0
    w.provider.onRemove = (resource) => {
      calls++
      if (calls === 1) return { kind: 'unknown', error: `500 to Authorization: Bearer ${canary}` }
      w.provider.boxes.delete(resource.nativeId)
      return { kind: 'gone', requestId: `secret=${canary}` }
    }
    w.provider.onRead = (resource) =>
      w.provider.boxes.has(resource.nativeId) ? undefined : { kind: 'absent', proof: `api_key=${canary} is gone`, contradictions: [] }
    await w.sweep()
    await w.sweep()
    expect(calls, 'the first call is made').toBe(1)
    await elapseUntil(w.engine, 300_000, 'the second call went well', async () => (await receipt(w, key)).removals[0]?.state === 'gone')
    const told = await receipt(w, key)
    expect(told.removals[0]?.calls).toHaveLength(2)
    const token = await w.store.read(({ db }) => db.selectFrom('attempts').select('token').executeTakeFirstOrThrow())
    for (const text of [JSON.stringify(told), receiptText(told).join('\n')]) {
      expect(text).not.toContain(canary)
      expect(text).not.toContain(token.token)
      expect(text).toContain('***')
    }
  })

  it("is not shown to another project or a lease's own token, or for an unknown key", async () => {
    const w = await start()
    const lease = await released(w)
    const refused = async (key: string, actor: Actor): Promise<string> =>
      receipt(w, key, actor).then(
        () => 'shown',
        (error: unknown) => (error instanceof LeaseholdError ? error.code : String(error)),
      )
    for (const key of [lease.id, lease.slug, lease.ref, `process/here/${lease.cloudID}`, lease.cleanup.removalID as string]) {
      expect(await refused(key, stranger), key).toBe('not_found')
      expect(await refused(key, ann), key).toBe('shown')
    }
    expect(await refused('lh_0123456789ab', root)).toBe('not_found')
    expect(await refused(lease.id, { ...ann, onlyLease: lease.id as never })).toBe('forbidden')
  })
})

/** Another coordinator on the same database and provider. */
const sweepWorldOn = async (w: SweepWorld): Promise<SweepWorld> => {
  const engine = await createEngine({ store: w.store, providers: [w.provider], log: silentLog, version: 'test', watchClocks: false })
  await engine.start()
  return { ...w, engine }
}
