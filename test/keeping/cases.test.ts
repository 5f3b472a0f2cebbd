/** Situations around the keep rule that are not a sign on a path: identity, reminders, discards, backstops and restores. */
import { describe, expect, it } from 'vitest'
import { addHold, adoptInstallation, createFleet, discardKept, getKeeping, listHolds, removeHold } from '../../src/engine/admin/index.ts'
import { countTroubles } from '../../src/engine/admin/health/problems.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { withAws } from '../support/aws/suite.ts'
import { drain } from '../support/drain.ts'
import { ann, root } from '../support/engine.ts'
import { aws, azure, gcp, hetzner, simulated } from './clouds.ts'

const never = new AbortController().signal
const short = { ttlSeconds: 600, idleTimeoutSeconds: 600 }
const priced = { prices: { default: 0.5 }, currency: 'USD' }
const codes = async (e) => (await e.findings()).map(({ code }) => code).toSorted()
const events = (e, code) => e.store.read(({ db }) => db.selectFrom('events').select('message').where('code', '=', code).execute())
const holdLease = (e, { id }) => addHold(e.engine.context, root, { targetType: 'lease', targetID: id, reason: 'wanted' })
const retain = (e, { id }) => releaseLease(e.engine.context, root, id, { delete: false })
const answer = async (e, key, source = 'result') =>
  (await explainKey(e.engine.context, root, key, never)).tree.children.filter((node) => node.source === source).map(({ fact }) => fact)
const reportOnly = (e) => {
  const settings = e.engine.context.sweepSettings
  e.engine.context.sweepSettings = (name) => ({ ...settings(name), mode: { value: 'report', origin: 'test' } })
}
/** Makes the box an orphan like that of a lost response, of which no id was recorded. */
const forgetCreate = async (e, { lease }) => {
  await e.abandon(lease)
  const unrecorded = { outcome: 'absent', kind: null, native_id: null, immutable_id: null, facts: null, members: null }
  await e.store.write(({ db }) => db.updateTable('attempts').set(unrecorded).execute())
}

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
    expect(message).toMatch(/\(owner root\) has been kept since .* by hold hd_\w+\. Its machine costs 12\.00 USD a day/)
    expect(await events(e, 'finding.standing')).toHaveLength(1)
  })

  it('is explained while its lease is active, in one sentence', async () => {
    const e = await simulated()
    const box = await e.box()
    expect(await answer(e, box.lease.id)).toEqual([expect.stringMatching(/^Will be deleted when the lease expires at \S+\.$/)])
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
    const audit = await e.store.read(({ db }) => db.selectFrom('audit').select('body').where('kind', '=', 'operator').execute())
    expect(audit.map(({ body }) => JSON.parse(body))).toContainEqual(expect.objectContaining({ action: 'discard', reason: 'copied' }))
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

describe('the backstop', () => {
  const signs = {
    'a hold': async (e, box) => {
      const { id } = await holdLease(e, box.lease)
      return () => removeHold(e.engine.context, root, id)
    },
    'a keep label on its disk': (_e, box) => box.labelMember('DoNotDelete', 'true'),
    "the provider's protection": (_e, box) => box.protect(),
    'a foreign disk': (_e, box) => box.attachForeign().undo,
  }

  it.each(Object.keys(signs))('of an orphan that no sweep has seen is postponed by %s, until that is lifted', async (sign) => {
    const e = await simulated()
    reportOnly(e)
    const box = await e.box(short)
    await e.abandon(box.lease)
    const lift = await signs[sign](e, box)
    await e.pass(20)
    await e.pass(48 * 60, 240)
    expect(e.exists(box.machine)).toBe(true)
    await lift()
    await e.pass(28 * 60, 240)
    expect(e.exists(box.machine)).toBe(false)
  })

  it("is not postponed by a policy's tag, and leaves a saved disk with its label", async () => {
    const e = await simulated()
    reportOnly(e)
    const box = await e.box(short)
    await e.abandon(box.lease)
    box.labelMachine('backup-retention', '30d')
    box.turnFlagOff()
    await e.pass(20)
    expect([e.leftovers(), box.memberLabels()['keep-from-leasehold']]).toEqual([[box.member], 'saved'])
  })

  it('is postponed in time although one read missed the machine', async () => {
    const e = await simulated()
    reportOnly(e)
    const box = await e.box(short)
    await e.abandon(box.lease)
    box.labelMachine('DoNotDelete', 'true')
    await e.pass(12)
    const provider = e.engine.context.providers.get('simulated')
    const stale = [{ kind: 'complete', members: [] }]
    e.engine.context.providers.set('simulated', { ...provider, inspect: async (...given) => stale.pop() ?? provider.inspect(...given) })
    await e.pass(10)
    expect([stale, e.exists(box.machine)]).toEqual([[], true])
  })

  it('is written on a stopped machine, which then survives a late start', async () => {
    const e = await simulated()
    const box = await e.box(short)
    box.stop()
    await retain(e, box.lease)
    await e.pass(180, 60)
    box.start()
    await e.pass(20, 5)
    expect(e.exists(box.machine)).toBe(true)
  })

  it('is reported with its time if a write has no effect', async () => {
    const e = await simulated()
    const box = await e.box(short)
    const provider = e.engine.context.providers.get('simulated')
    e.engine.context.providers.set('simulated', { ...provider, rearm: async () => {} })
    expect((await holdLease(e, box.lease)).warning).toContain('could not be postponed')
    expect(await codes(e)).toEqual(['backstop-due'])
    e.engine.context.providers.set('simulated', provider)
    await e.pass(1)
    expect(await codes(e)).toEqual([])
  })

  it('outranks a higher order on a stopped machine, as after an unnoticed restore', async () => {
    const e = await azure()
    const box = await e.box(short)
    box.labelMachine('leasehold_backstop_40', `900-${Date.now()}`)
    box.stop()
    expect((await holdLease(e, box.lease)).warning).toBeUndefined()
    const { tags } = [...e.world.fake.resources.values()].find(({ name }) => name === box.machine)
    expect(Object.entries(tags).filter(([key]) => key.includes('backstop'))).toEqual([
      ['leasehold_backstop_40', expect.stringMatching(/^8\d{4}-/)],
    ])
  })

  it.each([
    [false, 'STOP', undefined],
    [true, 'DELETE', expect.stringContaining('will be destroyed at')],
  ])('on GCP (spot: %s) is set to %s', async (spot, action, warning) => {
    const e = await gcp()
    const box = await e.box({ ...short, machine: { spot } })
    expect([...e.world.gcp.instances.values()][0].scheduling.instanceTerminationAction).toBe(action)
    expect((await holdLease(e, box.lease)).warning).toEqual(warning)
  })

  it.each([false, true])('of a GCP orphan without a recorded id warns only if it is spot (%s)', async (spot) => {
    const e = await gcp()
    const box = await e.box({ machine: { spot } })
    await forgetCreate(e, box)
    await e.sweep()
    expect((await holdLease(e, box.lease)).warning).toEqual(spot ? expect.stringContaining('will be destroyed at') : undefined)
  })

  it.each([true, false])('that is later than a restored database recorded (%s) makes the adoption hold its machine', async (isLater) => {
    const e = await simulated()
    const box = await e.box(short)
    if (isLater) e.cloud.rearm(box.machine, 86_400_000)
    const stop = { scope: '*', code: 'elsewhere', why: 'restored', evidence: '{}', since_at: (await e.store.now()) + 1 }
    await e.store.write(({ db }) => db.insertInto('stops').values(stop).execute())
    await e.pass(11)
    const effect = `Adoption ${isLater ? 'holds' : 'deletes'} ${box.machine}`
    await expect(adoptInstallation(e.engine.context, root, { reason: 'restored' })).rejects.toThrow(effect)
    expect((await adoptInstallation(e.engine.context, root, { reason: 'restored', original: 'stopped' })).warning).toContain(effect)
    await e.pass(2)
    expect([e.exists(box.machine), (await listHolds(e.engine.context, root, {})).length]).toEqual([isLater, Number(isLater)])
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

withAws('the backstop on aws', () => {
  it('is postponed for a stopped orphan with termination protection', async () => {
    const e = await aws()
    const box = await e.box(short)
    await box.protect()
    await box.stop()
    reportOnly(e)
    await e.abandon(box.lease)
    await e.pass(14, 2)
    const { tags } = e.world.proxy.instances.get(box.machine)
    expect(Object.values(tags).filter((value) => value.startsWith('86400-'))).toHaveLength(1)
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
