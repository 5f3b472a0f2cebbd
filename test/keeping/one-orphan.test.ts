/** A decision belongs to the orphan, and not to a plan or a finding. */
import { describe, expect, it } from 'vitest'
import {
  addFreeze,
  addHold,
  approvePlan,
  dropPlan,
  getPlan,
  getSweep,
  listFindings,
  removeFreeze,
  removeHold,
} from '../../src/engine/admin/index.ts'
import { previewHoldLift } from '../../src/engine/admin/blocks/lift-preview.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { reviewFinding } from '../../src/engine/admin/sweeps/finding-review.ts'
import { loadWait } from '../../src/engine/sweep/approval-wait.ts'
import { drain } from '../support/drain.ts'
import { elapse } from '../support/elapse.ts'
import { root } from '../support/engine.ts'
import { cliOn } from './cli.ts'
import { world } from './orphan-world.ts'
import { answer, discardNow } from './support.ts'

const approver = { name: 'pat', role: 'approver', project: null, onlyLease: null }
const existing = (e, boxes) => boxes.map(({ machine }) => e.exists(machine))
const targetsOf = ({ removals }) => removals.map(({ target }) => target)
const waitingPlan = async (e) => (await e.open()).find(({ state }) => state === 'waiting')

/** Orphans in a plan that waits in approve mode. */
const planned = async (count) => {
  const e = await world('approve')
  const boxes = await e.ripe(count)
  await e.sweep()
  return { e, boxes, plan: await waitingPlan(e) }
}

describe('approving some entries', () => {
  it('deletes only those, in a plan of their own, and the rest then need approval in delete mode too', async () => {
    const e = await world('delete')
    const boxes = await e.ripe(3)
    const plan = await e.plan()
    const { run } = await cliOn(e)
    const { out } = await run(`plans approve ${plan.id} --only ${boxes[0].target} ${boxes[2].machine} --reason unused --json`)
    const chosen = JSON.parse(out)
    expect(chosen).toMatchObject({
      state: 'approved',
      madeBy: plan.madeBy,
      pending: [boxes[0].target, boxes[2].target].toSorted((a, b) => a.localeCompare(b)),
    })
    const rest = await waitingPlan(e)
    expect([targetsOf(rest), await e.texts(rest)]).toEqual([[boxes[1].target], ['needs approval']])
    expect(await getPlan(e.context, root, plan.id)).toMatchObject({ state: 'dropped', successorID: rest.id })
    await e.sweep(4)
    expect(existing(e, boxes)).toEqual([false, true, false])
    await approvePlan(e.context, root, rest.id, 'now')
    await e.sweep(2)
    expect(existing(e, boxes)).toEqual([false, false, false])
  })

  it('approves nothing for an unknown or held target, or for the creator under fourEyes', async () => {
    const { e, boxes, plan } = await planned(2)
    const [first, second] = boxes
    const approve = (only, { id } = plan, actor = root) => approvePlan(e.context, actor, id, 'seen', only)
    await expect(approve([first.target, 'i-typo'])).rejects.toThrow('nothing was approved: plan')
    const hold = await e.hold(second)
    await expect(approve([second.target])).rejects.toThrow('each chosen entry is held')
    await removeHold(e.context, root, hold.id)
    expect(await e.open()).toMatchObject([{ id: plan.id, state: 'waiting' }])
    await e.store.write(({ db }) => db.updateTable('plans').set({ made_by: 'root' }).execute())
    e.context.fourEyes = true
    await expect(approve([first.target])).rejects.toThrow('fourEyes')
    await approve([first.target], plan, approver)
    await expect(approve(undefined, await waitingPlan(e))).rejects.toThrow('fourEyes')
  })

  it('approves the plan itself if every entry is chosen', async () => {
    const { e, plan } = await planned(2)
    expect(await approvePlan(e.context, root, plan.id, 'seen', targetsOf(plan))).toMatchObject({ id: plan.id, state: 'approved' })
  })

  it('counts only the entries that the approval deletes', async () => {
    const e = await world('approve')
    const boxes = await e.ripe(6)
    const plan = await e.plan()
    await e.hold(boxes[0])
    boxes[1].labelMachine('note', 'changed')
    boxes[2].labelMachine('DoNotDelete', 'true')
    await e.sweep()
    const { out } = await (await cliOn(e)).run(`plans approve ${plan.id} --reason seen`)
    expect(out).toMatch(/^Approved 3 removals .* 3 entries that are held, changed or gone/)
    await e.sweep(2)
    expect(existing(e, boxes)).toEqual([true, true, true, false, false, false])
  })

  it('does not count a held entry among those that a freeze delays', async () => {
    const { e, boxes, plan } = await planned(2)
    const hold = await e.hold(boxes[0])
    await addFreeze(e.context, root, { reason: 'audit' })
    const { warning } = await approvePlan(e.context, root, plan.id, 'seen')
    expect(warning).toMatch(
      new RegExp(`^1 of 2 removals cannot start yet: blocked by freeze; 1 of 2 removals will be dropped .*${hold.id}$`),
    )
    await e.sweep()
    await removeHold(e.context, root, hold.id)
    await removeFreeze(e.context, root, '*')
    await e.sweep(2)
    expect(existing(e, boxes)).toEqual([true, false])
  })

  it('says under a freeze that the lift deletes an approved entry', async () => {
    const { e, boxes, plan } = await planned(1)
    await addFreeze(e.context, root, { reason: 'audit' })
    await e.pass(1)
    const entry = async () => (await getPlan(e.context, root, plan.id)).removals[0]
    expect((await entry()).backstop).toContain('if the hold or freeze is lifted now')
    await approvePlan(e.context, root, plan.id, 'seen')
    for (let round = 0; round < 2; round++) {
      expect(await entry()).toMatchObject({
        status: { why: 'deleted once the freeze is lifted' },
        backstop: expect.stringContaining('without a coordinator'),
      })
      await e.sweep()
    }
    expect((await answer(e, boxes[0].target)).join()).not.toContain('backstop')
    await removeFreeze(e.context, root, '*')
    await e.pass(2)
    expect(existing(e, boxes)).toEqual([false])
  })
})

describe('an approver', () => {
  const hold = (e, actor, targetType, targetID) => addHold(e.context, actor, { targetType, targetID, reason: 'wanted' })

  it('holds one orphan, and lifts that hold', async () => {
    const { e, boxes, plan } = await planned(2)
    const { id } = await hold(e, approver, 'resource', boxes[0].machine)
    await approvePlan(e.context, approver, plan.id, 'seen')
    await e.sweep(2)
    expect(existing(e, boxes)).toEqual([true, false])
    expect((await removeHold(e.context, approver, id)).removedAt).not.toBeNull()
  })

  it('holds no lease, box, leased machine, project, account or release', async () => {
    const { e, boxes } = await planned(1)
    const { lease, machine } = await e.box()
    const targets = [
      ['lease', lease.id],
      ['lease', boxes[0].lease.id],
      ['instance', lease.instanceID],
      ['resource', `simulated/sim-a/${machine}`],
      ['project', 'default'],
      ['scope', (await e.findings())[0].scope],
      ['resource', 'swarm/cluster/shop'],
    ]
    for (const [type, id] of targets)
      await expect(hold(e, approver, type, id), `${type} ${id}`).rejects.toMatchObject({ code: 'forbidden' })
    await expect(hold(e, { ...approver, role: 'user' }, 'resource', boxes[0].target)).rejects.toMatchObject({ code: 'forbidden' })
  })

  it("lifts nobody else's hold, even under the same name, and their own under a new name", async () => {
    const { e, boxes } = await planned(1)
    const [pat, namesake] = ['oidc:1', 'oidc:2'].map((owner) => ({ ...approver, owner }))
    const holds = []
    for (const actor of [root, namesake, pat]) holds.push(await hold(e, actor, 'resource', boxes[0].target))
    for (const { id } of holds.slice(0, 2)) await expect(removeHold(e.context, pat, id)).rejects.toMatchObject({ code: 'forbidden' })
    expect((await removeHold(e.context, { ...pat, name: 'patricia' }, holds[2].id)).removedAt).not.toBeNull()
  })

  it.each([
    ['approve', expect.stringContaining('only if you also approve its plan'), true],
    ['report', undefined, false],
  ])('who discards an orphan that was found in %s mode is told whether it needs approval', async (mode, warning, stays) => {
    const e = await world(mode)
    const box = await e.orphan()
    await e.sweep()
    box.labelMachine('DoNotDelete', 'true')
    e.setSweeps({ mode: 'delete' })
    await e.sweep()
    await e.pass(1)
    const discarded = await discardNow(e, box.target, approver)
    expect(discarded.warning).toEqual(warning)
    expect(discarded.signs.map(({ code }) => code)).toEqual(['keep-label'])
    await e.sweep(3)
    expect(existing(e, [box])).toEqual([stays])
  })
})

describe('the need for approval', () => {
  const resolveAll = async (e) => {
    for (const { id } of await listFindings(e.context, root, { code: ['orphan'], state: 'open', limit: 10 }))
      await reviewFinding(e.context, root, id, { action: 'resolve', reason: 'seen' })
  }
  const boundRefs = async (e, { scope }) =>
    (await e.store.read((session) => loadWait(session, { project: 'default', backend: 'cloud', scope }, e.context.limits))).bound
  const spoiling = (effect, more) => (e) =>
    e.cloud.addFault({ operation: 'list', effect, count: null, lengthMs: null, page: null, location: null, kind: null, ...more })

  it.each([
    ['fails on a page', spoiling('fail-page', { page: 1 })],
    ['hides the orphan', spoiling('lag', { lengthMs: 1e9 })],
  ])('outlasts a resolved finding and a listing that %s', async (_how, spoil) => {
    const { e, boxes } = await planned(1)
    e.setSweeps({ mode: 'delete' })
    await resolveAll(e)
    spoil(e)
    await e.sweep()
    e.cloud.clearFaults()
    const other = await e.orphan()
    await e.sweep(4)
    expect(existing(e, [...boxes, other])).toEqual([true, false])
  })

  it('outlasts the retention of a resolved finding, while listings hide the orphan', async () => {
    const { e, boxes } = await planned(1)
    e.setSweeps({ mode: 'delete' })
    await resolveAll(e)
    await e.store.write((tx) => tx.db.deleteFrom('findings').where('state', '=', 'resolved').execute())
    spoiling('lag', { lengthMs: 1e9 })(e)
    await e.sweep()
    e.cloud.clearFaults()
    const other = await e.orphan()
    await e.sweep(4)
    expect(existing(e, [...boxes, other])).toEqual([true, false])
  })

  it('outlasts an approval that was skipped or cancelled', async () => {
    const { e, boxes, plan } = await planned(2)
    e.setSweeps({ mode: 'delete' })
    await addFreeze(e.context, root, { reason: 'audit' })
    await approvePlan(e.context, root, plan.id, 'seen')
    boxes[0].labelMachine('note', 'changed')
    await e.sweep()
    await dropPlan(e.context, root, plan.id, 'no')
    await resolveAll(e)
    await removeFreeze(e.context, root, '*')
    await e.sweep(4)
    expect(existing(e, boxes)).toEqual([true, true])
    expect((await waitingPlan(e)).removals.map(({ target, lastCancelled }) => [target, lastCancelled])).toEqual(
      expect.arrayContaining([[boxes[1].target, expect.stringMatching(/: no$/)]]),
    )
  })

  it('ends once every member is deleted or gone, with or without a finding', async () => {
    const { e, boxes, plan } = await planned(3)
    await approvePlan(e.context, root, plan.id, 'seen', [boxes[0].target])
    await drain(e.engine)
    await e.sweep(2)
    await resolveAll(e)
    for (const id of e.leftovers().filter((one) => e.cloud.get(one).tags.leasehold_ref === boxes[1].lease.ref)) e.cloud.end(id)
    await e.sweep(2)
    expect(await boundRefs(e, plan)).toEqual([boxes[2].lease.ref])
  })
})

it("shows each orphan's latest cancellation in a later plan", async () => {
  const { e, boxes, plan } = await planned(2)
  await dropPlan(e.context, approver, plan.id, 'ask the owner')
  const third = await e.orphan()
  await e.sweep(3)
  const notes = async () => Object.fromEntries((await waitingPlan(e)).removals.map((one) => [one.target, one.lastCancelled]))
  const byPat = expect.stringMatching(/by pat at .*: ask the owner$/)
  expect(await notes()).toEqual({ [boxes[0].target]: byPat, [boxes[1].target]: byPat, [third.target]: undefined })
  const later = await waitingPlan(e)
  expect((await (await cliOn(e)).run(`plans ${later.id}`)).out.match(/ask the owner/g)).toHaveLength(2)
  await dropPlan(e.context, root, later.id, 'still unsure')
  await e.hold(third)
  await e.sweep(2)
  expect(Object.values(await notes())).toEqual([expect.stringMatching(/still unsure$/), expect.stringMatching(/still unsure$/)])
})

it('lists an approved plan as open while its deletion fails, and not once it has finished', async () => {
  const { e, plan } = await planned(1)
  e.cloud.addFault({ operation: 'delete', effect: 'error-before', count: null, lengthMs: null, page: null, location: null, kind: null })
  await approvePlan(e.context, root, plan.id, 'seen')
  await e.sweep()
  expect(await e.open()).toMatchObject([{ id: plan.id, status: { code: 'failing' } }])
  e.cloud.clearFaults()
  await e.sweep(2)
  expect(await e.open()).toEqual([])
})

it('previews the lift of a wide hold from the records, with at most 20 names', async () => {
  const e = await world('report')
  const [orphan] = await e.ripe(1)
  const boxes = []
  for (let left = 22; left > 0; left -= 1) boxes.push(await e.box())
  const { id } = await addHold(e.context, root, { targetType: 'project', targetID: 'default', reason: 'audit' })
  const [ending, held] = boxes
  await addHold(e.context, root, { targetType: 'lease', targetID: held.lease.id, reason: 'mine' })
  for (const { lease } of [ending, held]) await releaseLease(e.context, root, lease.id, {})
  await drain(e.engine)
  const readOnly = { ...e.context, store: { now: () => e.store.now(), read: (body) => e.store.read(body) } }
  const { counts, machines } = await previewHoldLift(readOnly, root, id)
  expect([counts, machines.length]).toEqual([{ deleted: 1, orphaned: 1, blocked: 1, 'in-use': 20 }, 20])
  expect(machines.slice(0, 3).map(({ cloudID }) => cloudID)).toEqual([ending.machine, orphan.machine, held.machine])
  await removeHold(e.context, root, id)
  await e.pass(1)
  expect(existing(e, [ending, orphan, held])).toEqual([false, true, true])
})

it('gives a forecast for every orphan of a sweep, and the age of that sweep', async () => {
  const e = await world('report')
  const { run } = await cliOn(e)
  for (let left = 26; left > 0; left -= 1) await e.orphan()
  const { found } = await getSweep(e.context, root, (await e.sweep()).id)
  expect(found.filter(({ forecast }) => forecast)).toHaveLength(26)
  await elapse(e.store, 300_000)
  expect((await run('status')).out).toMatch(/simulated: report .*last 5m ago/)
})
