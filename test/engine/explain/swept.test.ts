import { expect, it } from 'vitest'
import { addFreeze, listFindings } from '../../../src/engine/admin/index.ts'
import type { ListedResource } from '../../../src/providers/contract.ts'
import { drain } from '../../support/drain.ts'
import { leaseOn, leaseWhen, root } from '../../support/engine.ts'
import { everything } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { long, type SweepWorld } from '../../support/sweep-world.ts'
import { explaining, facts } from './support.ts'

eachStore('explain a resource that a sweep classified', (open) => {
  const { world, ask } = explaining(open)
  const attemptOf = (w: SweepWorld, ref: string) =>
    w.store.read(({ db }) =>
      db
        .selectFrom('attempts')
        .selectAll()
        .where('ref', '=', ref as never)
        .executeTakeFirstOrThrow(),
    )

  it('an orphan shows its verdict with facts, the mode, the end of its quarantine, and how to keep it', async () => {
    const w = await world({ mode: 'report' })
    const { lease, key } = await w.orphan()
    await w.sweep()
    const [finding] = await listFindings(w.engine.context, root, { limit: 10 })
    for (const name of [
      key,
      finding?.id ?? '',
      lease.id,
      lease.ref,
      lease.instanceID,
      lease.cloudID ?? '',
      (await attemptOf(w, lease.ref)).id,
    ]) {
      const view = await ask(w, name)
      expect(view, name).toMatchObject({ verdict: 'orphan', reason: 'orphan.owner-ended', change: expect.stringContaining('hold') })
      expect(view.heldBack.map(({ what }) => what)).toEqual([expect.stringContaining('"report"'), expect.stringMatching(/^quarantine: /)])
      expect(view.heldBack[1]?.until).toBe(finding?.quarantine?.eligibleAt)
      expect(facts(view)).toMatch(/its tags.* and |tags and /)
    }
    w.settings.mode = 'delete'
    expect((await ask(w, key)).heldBack).toHaveLength(1)
    await addFreeze(w.engine.context, root, { reason: 'wait' })
    expect((await ask(w, key)).heldBack[0]).toEqual({ what: 'freeze of all scopes: wait (by root)', until: null, kind: 'freeze' })
  })

  it("a sweep names the freeze that blocks an orphan's open removal", async () => {
    const w = await world({ mode: 'delete', graceMs: 0 })
    await w.orphan()
    await w.sweep()
    await addFreeze(w.engine.context, root, { reason: 'wait' })
    const { orphans } = await w.sweep()
    expect(orphans).toMatchObject([{ removalID: expect.any(String), heldBack: [{ what: expect.stringContaining('freeze') }] }])
  })

  it('an orphan beyond the limits waits for approval, and its plan is explained by id', async () => {
    const w = await world({ mode: 'delete', graceMs: 0 })
    w.engine.context.orphanShareExempt = 1
    const orphans = []
    for (let i = 0; i < 3; i++) orphans.push(await w.orphan())
    await w.sweep()
    const { plan } = await w.sweep()
    expect(plan?.kind).toBe('wait')
    const view = await ask(w, orphans[0]?.key ?? '')
    expect(view.heldBack).toEqual([
      {
        what: expect.stringMatching(new RegExp(`^plan ${plan?.id?.slice(0, 15)} .*limits`)),
        until: null,
      },
    ])
    const waiting = await ask(w, plan?.id ?? '')
    expect(waiting).toMatchObject({ verdict: 'held', project: 'default' })
    expect(facts(waiting)).toContain(orphans[0]?.key ?? 'nothing')
  })

  it('an orphan whose removal has started is in flight, and gone afterwards', async () => {
    const w = await world({ mode: 'delete', graceMs: 0 })
    const { key } = await w.orphan()
    await w.sweep()
    w.provider.onRemove = () => ({ kind: 'denied', permission: 'boxes.delete' })
    await w.sweep()
    expect((await ask(w, key)).forecast.ends[0].condition, 'the removal failed').toBe('retry-succeeds')
    expect(await ask(w, key)).toMatchObject({ verdict: 'inFlight', reason: 'inFlight.removal-open' })
    w.provider.onRemove = undefined
    await w.advance(300)
    await drain(w.engine)
    expect(w.provider.boxes.size, 'it is deleted').toBe(0)
    expect((await ask(w, key)).verdict, 'it is verified as deleted').toBe('gone')
    const [finding] = await listFindings(w.engine.context, root, { state: 'resolved', limit: 10 })
    expect(await ask(w, finding?.id ?? '')).toMatchObject({ verdict: 'gone' })
  })

  it('a copy of a live box is a contradiction, and the box stays tracked', async () => {
    const w = await world({ mode: 'delete', graceMs: 0 })
    const lease = await leaseOn(w.engine, long)
    const box = w.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    const copy = { ...box, resource: { ...box.resource, nativeId: 'copy', immutableId: 'copy#1' }, fixedAttemptToken: null }
    w.provider.boxes.set('copy', copy)
    for (let i = 0; i < 3; i++) await w.sweep()
    expect(await ask(w, 'process/here/copy')).toMatchObject({
      type: 'resource',
      verdict: 'contradiction',
      reason: 'contradiction.tags-only',
    })
    expect(await ask(w, 'copy')).toMatchObject({ verdict: 'contradiction' })
    const view = await ask(w, lease.id)
    expect(view.verdict).toBe('tracked')
    expect(facts(view)).toContain('(contradiction) on process/here/copy')
  })

  it.each([
    ['continue', 'gone'],
    ['stop', 'missing'],
  ])('a box that was not seen and then vanished, under onMissingMember: %s, is %s', async (onMissingMember, verdict) => {
    const w = await world()
    await w.store.write((tx) =>
      tx.db
        .updateTable('backends')
        .set({ config: JSON.stringify({ onMissingMember }) })
        .execute(),
    )
    const lease = await leaseOn(w.engine, long)
    w.provider.boxes.clear()
    w.provider.onList = () => [...everything(w.provider.boxes, 'here')]
    await w.sweep()
    const [notSeen] = await listFindings(w.engine.context, root, { limit: 10 })
    expect(await ask(w, notSeen?.id ?? '')).toMatchObject({
      verdict: 'missing',
      change: expect.stringContaining('leasehold sweep'),
    })
    expect(facts(await ask(w, lease.id))).toContain('(not-seen)')
    await w.sweep()
    await leaseWhen(w.engine, lease.id, (view) => view.state === 'failed')
    expect(await ask(w, `process/here/${lease.cloudID}`)).toMatchObject({ verdict })
    expect(facts(await ask(w, lease.id))).toContain('resource_missing')
  })
})
