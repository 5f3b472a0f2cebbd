/** Situations around the keep rule that are not a sign on a path: identity, reminders, discards and restores. */
import { describe, expect, it } from 'vitest'
import { shortReceiptText } from '../../src/cli/output/receipt-text.ts'
import { createFleet, discardKept, getKeeping, removeHold } from '../../src/engine/admin/index.ts'
import { countTroubles } from '../../src/engine/admin/health/problems.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import { withAws } from '../support/aws/suite.ts'
import { drain } from '../support/drain.ts'
import { ann, root } from '../support/engine.ts'
import { seal } from '../support/receipts.ts'
import { aws, gcp, hetzner, simulated } from './clouds.ts'
import { answer, codes, events, forgetCreate, holdLease, never, priced, reportOnly, retain, short, wrapProvider } from './support.ts'

describe('a label that Leasehold set', () => {
  it.each([
    ['its own version', false],
    ['a released version', true],
  ])('keeps nothing on a box of %s, but a second spelling does', async (_version, isOlder) => {
    const e = await simulated()
    const [plain, marked] = [await e.box({ labels: { DoNotDelete: 'true' } }), await e.box({ labels: { DoNotDelete: 'true' } })]
    if (isOlder) await e.store.write(({ db }) => db.updateTable('attempts').set({ requested: null }).execute())
    marked.labelMachine('do-not-delete', '')
    for (const { lease } of [plain, marked]) await e.end(lease.id)
    await e.pass(2)
    expect([e.exists(plain.machine), e.exists(marked.machine)]).toEqual([false, true])
  })

  it("keeps nothing if it is one of the backend's tags", async () => {
    const e = await gcp({ tags: { 'do-not-delete': 'true' } })
    await e.release((await e.box()).lease.id)
    expect(e.leftovers()).toEqual([])
  })
})

describe('a saved disk', () => {
  it('is explained by its own id, and shown as not deleted in the receipt', async () => {
    const e = await simulated()
    const box = await e.box()
    box.turnFlagOff()
    await releaseLease(e.engine.context, root, box.lease.id, { delete: true })
    await e.pass(2)
    for (const key of [box.member, `simulated/sim-a/${box.member}`])
      expect(await answer(e, key, 'next')).toContainEqual(expect.stringContaining(`leasehold discard ${box.lease.id}`))
    const receipt = await readReceipt(e.engine.context, root, box.lease.id)
    const text = shortReceiptText({ fields: (rows) => rows.join('\n') }, receipt)
    expect(text.match(/\S+(?= in sim-a \(not deleted yet)/g)).toEqual([box.member])
  })

  it.each([
    [true, 'stays'],
    [false, 'is deleted'],
  ])('of a machine that someone deleted (flag off: %s) %s', async (isOff) => {
    const e = await simulated()
    const box = await e.box()
    if (isOff) box.turnFlagOff()
    box.deleteMachine()
    await e.pass(40)
    await e.sweep(3)
    expect(e.leftovers()).toEqual(isOff ? [box.member] : [])
  })

  it.each([true, false])('of an orphan that only a sweep has seen outlives a manual deletion (flag off: %s)', async (isOff) => {
    const e = await gcp()
    const box = await e.box()
    await forgetCreate(e, box)
    await e.sweep()
    if (isOff) box.turnFlagOff()
    box.deleteMachine()
    await e.sweep(3)
    expect(e.leftovers()).toEqual(isOff ? [box.member] : [])
  })

  it('is labelled again if its label was removed while its machine existed', async () => {
    const e = await simulated()
    const box = await e.box()
    box.turnFlagOff()
    const hold = await holdLease(e, box.lease)
    expect(box.memberLabels()).toHaveProperty('keep-from-leasehold')
    box.unlabelMember('keep-from-leasehold')
    box.deleteMachine()
    await removeHold(e.engine.context, root, hold.id)
    await e.pass(60, 2)
    expect(e.leftovers()).toEqual([box.member])
    expect(box.memberLabels()).toHaveProperty('keep-from-leasehold')
    box.unlabelMember('keep-from-leasehold')
    await e.pass(30, 5)
    expect(e.leftovers()).toEqual([])
  })

  it('keeps its machine from deletion until it can be labelled, and survives the backstop meanwhile', async () => {
    const e = await simulated()
    const box = await e.box(short)
    box.turnFlagOff()
    e.cloud.addFault({ operation: 'tag', effect: 'denied', count: null, lengthMs: null, page: null, location: null, kind: null })
    await e.pass(12)
    expect([e.exists(box.machine), (await e.view(box.lease.id)).cleanup.error]).toEqual([true, expect.stringContaining('could not label')])
    await e.pass(40, 2)
    expect(e.leftovers()).toEqual([box.member])
  })

  it('ends the removal without a review when its owner deletes it', async () => {
    const e = await simulated({ onMissingMember: 'stop' })
    const box = await e.box()
    box.turnFlagOff()
    await e.end(box.lease.id)
    await e.pass(2)
    e.cloud.end(box.member)
    await e.pass(2)
    expect([(await e.view(box.lease.id)).cleanup.state, await codes(e)]).toEqual(['gone', []])
  })
})

it.each([
  ['Leasehold', true],
  ['a person', true],
  ['a person', false],
])('an address on hetzner whose server %s deletes stays only if it was unassigned (%s)', async (who, isUnassigned) => {
  const e = await hetzner()
  const box = await e.box()
  if (isUnassigned) box.detachMember()
  if (who === 'a person') box.deleteMachine()
  await e.pass(1)
  await e.end(box.lease.id)
  await e.pass(30, 2)
  expect(e.leftovers()).toEqual(isUnassigned ? [box.member] : [])
})

withAws("a volume with a copy of an instance's tags", () => {
  it('is foreign: it keeps the instance while it would be deleted with it, and is never deleted', async () => {
    const e = await aws()
    const box = await e.box()
    const copy = await box.attachCopy()
    await e.end(box.lease.id)
    await e.pass(2)
    expect(await e.exists(box.machine)).toBe(true)
    await copy.turnFlagOff()
    await e.pass(6)
    expect(await e.leftovers()).toEqual([copy.id])
  })

  it('differs from an unrecorded launch volume, which is deleted', async () => {
    const e = await aws()
    const box = await e.box()
    await e.store.write(({ db }) => db.updateTable('attempts').set({ members: null, requested: null }).execute())
    await e.release(box.lease.id)
    expect(await e.leftovers()).toEqual([])
  })
})

describe('what is kept', () => {
  it('is reported with its owner, reason and cost, and again every day', async () => {
    const e = await simulated(priced)
    const box = await e.box(short)
    await holdLease(e, box.lease)
    await e.pass(10, 10)
    await e.pass(23 * 60, 23 * 60)
    expect(await codes(e)).toEqual([])
    await e.pass(30 * 60, 120)
    const [{ code, message }] = await e.findings()
    expect([code, e.exists(box.machine)]).toEqual(['kept-overdue', true])
    expect(message).toMatch(/\(owner root\) has been kept since .* \(hold hd_\w+\)\. Its machine costs 12\.00 USD a day/)
    expect(await events(e, 'finding.standing')).toHaveLength(1)
  })

  it('is explained while its lease is active, in one line', async () => {
    const e = await simulated()
    const box = await e.box()
    expect(await answer(e, box.lease.id)).toEqual([
      expect.stringMatching(/^Will be deleted when the lease expires at \S+\. This is its TTL[^.]*\.$/),
    ])
    box.labelMember('DoNotDelete', 'true')
    expect(await answer(e, box.lease.id)).toEqual([expect.stringMatching(/^Will not be deleted, even when its lease ends/)])
  })

  it.each([0, 1])('opens a finding during its lease only if the project forbids retention (allowed: %i)', async (allowed) => {
    const e = await simulated()
    const box = await e.box()
    await e.store.write(({ db }) => db.updateTable('projects').set({ allow_retain: allowed }).execute())
    const lift = box.labelMachine('DoNotDelete', 'true')
    await e.pass(3)
    expect(await codes(e)).toEqual(allowed ? [] : ['kept-overdue'])
    lift()
    await e.pass(3)
    expect(await codes(e)).toEqual([])
  })

  it('is noticed when its retained machine disappears, and the retention covers its disk', async () => {
    const e = await simulated({ cascade: 'keep' })
    const box = await e.box()
    await retain(e, box.lease)
    box.deleteMachine()
    await e.pass(40, 2)
    await e.sweep(3)
    expect([await codes(e), e.exists(box.member)]).toEqual([['missing'], true])
    await releaseLease(e.engine.context, root, box.lease.id, { delete: true })
    await e.pass(20, 2)
    expect([e.leftovers(), await codes(e)]).toEqual([[], []])
  })

  it('is noticed when its held machine disappears', async () => {
    const e = await simulated()
    const box = await e.box(short)
    await holdLease(e, box.lease)
    await e.pass(12)
    box.deleteMachine()
    await e.pass(90, 30)
    expect(await events(e, 'keeping.machine-gone')).toHaveLength(1)
  })

  it.each([true, false])('ends the charge of a replaced machine only if the read proves that it is gone: %s', async (isOriginalGone) => {
    const e = await simulated()
    const box = await e.box(short)
    await holdLease(e, box.lease)
    await e.pass(30, 10)
    box.deleteMachine()
    wrapProvider(e, () => ({ read: async () => ({ kind: 'replaced', why: 'it differs', isOriginalGone }) }))
    await e.pass(90, 30)
    await e.sweep(3)
    const ended = await e.store.read(({ db }) => db.selectFrom('attempts').select('id').where('machine_ended_at', 'is not', null).execute())
    expect(ended).toHaveLength(isOriginalGone ? 1 : 0)
  })
})

describe('a discard', () => {
  const discard = async (e, key, actor = root) => {
    const { fingerprint } = await getKeeping(e.engine.context, actor, key, never)
    return discardKept(e.engine.context, actor, key, { fingerprint, reason: 'copied' }, never)
  }

  it('deletes what a repeated stop does not, and is audited', async () => {
    const e = await simulated()
    const box = await e.box()
    box.labelMachine('DoNotDelete', 'true')
    box.turnFlagOff()
    await expect(discard(e, box.lease.id)).rejects.toThrow('end it first')
    for (let stops = 0; stops < 2; stops++) {
      await releaseLease(e.engine.context, root, box.lease.id, { delete: true })
      await e.pass(1)
    }
    expect(e.leftovers()).toHaveLength(4)
    await expect(discard(e, box.lease.id, ann)).rejects.toMatchObject({ code: 'forbidden' })
    await discard(e, box.lease.id)
    await e.pass(2)
    expect([e.leftovers(), await codes(e)]).toEqual([[], []])
    const receipt = await readReceipt(e.engine.context, root, box.lease.id)
    expect(receipt).toMatchObject({ whole: true, discards: [{ by: root.name, reason: 'copied' }] })
    expect(shortReceiptText({ fields: (rows) => rows.join('\n') }, receipt)).toMatch(/Discarded:.*: copied/)
  })

  it("appears only in its own box's receipt, which fails verification if the reason is changed", async () => {
    const e = await simulated()
    const boxes = [await e.box(), await e.box()]
    for (const box of boxes) {
      box.labelMachine('DoNotDelete', 'true')
      await e.end(box.lease.id)
      await discard(e, box.lease.id)
    }
    await seal(e.store)
    const receipts = () => Promise.all(boxes.map(({ lease }) => readReceipt(e.engine.context, root, lease.id)))
    const [first, second] = await receipts()
    expect([first.whole, first.discards.length, second.discards.length]).toEqual([true, 1, 1])
    const body = JSON.stringify({ action: 'discard', reason: 'forged' })
    await e.store.write(({ db }) => db.updateTable('audit').set({ body }).where('id', '=', first.discards[0].record.id).execute())
    expect((await receipts()).map(({ whole }) => whole)).toEqual([false, true])
  })

  it('covers only the signs that were shown, and never a foreign resource', async () => {
    const e = await simulated()
    const box = await e.box()
    box.labelMachine('DoNotDelete', 'true')
    await e.end(box.lease.id)
    const { fingerprint } = await getKeeping(e.engine.context, root, box.lease.id, never)
    box.labelMember('DoNotDelete', 'true')
    const late = discardKept(e.engine.context, root, box.lease.id, { fingerprint, reason: 'copied' }, never)
    await expect(late).rejects.toMatchObject({ code: 'removal_changed' })
    box.attachForeign()
    await expect(discard(e, box.lease.id)).rejects.toThrow('a discard does not override')
  })

  it('is refused for a saved disk while another machine uses it', async () => {
    const e = await simulated()
    const [box, other] = [await e.box(), await e.box()]
    box.turnFlagOff()
    await e.end(box.lease.id)
    await e.pass(2)
    e.cloud.attach({ member: box.member, target: other.machine, onEnd: 'keep' })
    await expect(discard(e, box.lease.id)).rejects.toThrow(`it is attached to ${other.machine}`)
    e.cloud.detach(box.member)
    await discard(e, box.lease.id)
    await e.pass(2)
    expect(e.exists(box.member)).toBe(false)
  })

  it('deletes a disk that was detached after the removal began', async () => {
    const e = await simulated()
    const box = await e.box()
    e.cloud.addFault({ operation: 'delete', effect: 'denied', count: 1, lengthMs: null, page: null, location: null, kind: null })
    await e.end(box.lease.id)
    await e.pass(1)
    e.cloud.detach(box.member)
    box.labelMachine('DoNotDelete', 'true')
    await e.pass(6)
    await discard(e, box.lease.id)
    await e.pass(4)
    expect(e.leftovers()).toEqual([])
  })

  it('lets sweeps delete a labelled orphan', async () => {
    const e = await simulated()
    const box = await e.box()
    box.labelMachine('keep', 'true')
    await e.abandon(box.lease)
    await e.sweep(3)
    await discard(e, `simulated/sim-a/${box.machine}`)
    await e.sweep(3)
    expect(e.leftovers()).toEqual([])
  })
})

it.each([true, false])('keeps the unrecorded disk of a booted machine that someone deleted, if its flag was off (%s)', async (isOff) => {
  const e = await gcp()
  const box = await e.box()
  await e.store.write(({ db }) => db.updateTable('attempts').set({ members: null }).execute())
  if (isOff) box.turnFlagOff()
  box.deleteMachine()
  await e.pass(90, 3)
  await e.sweep(3)
  expect(e.leftovers()).toEqual(isOff ? [box.member] : [])
})

withAws('a rollback on aws', () => {
  it('resumes when termination protection is lifted, also after its usual retries would have ended', async () => {
    const e = await aws()
    reportOnly(e)
    const box = await e.box()
    const lift = await box.protect()
    await e.end(box.lease.id)
    await e.store.write(({ db }) => db.updateTable('removals').set({ cause: 'create-interrupted' }).execute())
    await e.pass(24, 6)
    expect([await e.exists(box.machine), await codes(e)]).toEqual([true, expect.arrayContaining(['kept'])])
    await lift()
    await e.pass(30, 3)
    expect(await e.leftovers()).toEqual([])
  })
})

it.each([
  ['was stopped', (box) => box.stop()],
  ['has a foreign disk', (box) => box.attachForeignWithoutCascade()],
  ['is unchanged', null],
])('a pool hands out no box that was changed: it %s', async (_change, change) => {
  const e = await simulated()
  await createFleet(e.engine.context, root, { name: 'ci', size: 1 })
  await e.pass(3)
  const [cloudID] = e.leftovers()
  change?.(e.boxOf({ cloudID }))
  await e.pass(8)
  const { lease } = await createLease(e.engine.context, root, { fleet: 'ci' })
  expect(lease.cloudID === cloudID).toBe(change === null)
})

it('a dropped removal is not a failure', async () => {
  const e = await simulated()
  const box = await e.box()
  await e.abandon(box.lease)
  const provider = e.engine.context.providers.get('simulated')
  const read = (...given) => {
    box.labelMachine('team', 'web')
    return provider.read(...given)
  }
  e.engine.context.providers.set('simulated', { ...provider, read })
  await e.sweep(2)
  await drain(e.engine)
  expect(await events(e, 'removal.dropped')).toHaveLength(1)
  expect(await e.store.read((session) => countTroubles(session, null))).toEqual({ failing: 0, stuck: 0, gaveUp: 0 })
})

it.each([true, false])('offers a hold for an orphan only if that can postpone its backstop (%s)', async (canMove) => {
  const e = await simulated()
  reportOnly(e)
  const box = await e.box()
  await e.abandon(box.lease)
  await e.sweep(1)
  if (!canMove) await e.store.write(({ db }) => db.updateTable('attempts').set({ backstop: 'fixed' }).execute())
  const target = `simulated/sim-a/${box.machine}`
  const [first] = await answer(e, target, 'next')
  expect(first).toContain(canMove ? `leasehold hold add ${target}` : 'Copy any data')
})
