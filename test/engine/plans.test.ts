import { expect, it } from 'vitest'
import { addFreeze, addHold, approvePlan, dropPlan, getPlan, listPlans, makePlans, removeFreeze } from '../../src/engine/admin/index.ts'
import { receiptText } from '../../src/cli/output/receipt-text.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import type { Actor } from '../../src/engine/actor.ts'
import { LeaseholdError } from '../../src/model/errors.ts'
import { recordOwnerName } from '../../src/store/owner-names.ts'
import type { Store } from '../../src/store/store.ts'
import { drain, runSweep } from '../support/drain.ts'
import { ann, root } from '../support/engine.ts'
import { mentions } from '../support/mentions.ts'
import { eachStore } from '../support/stores.ts'
import { sweepWorld, type SweepWorld } from '../support/sweep-world.ts'

const bea: Actor = { name: 'bea', role: 'approver', project: 'default', onlyLease: null }
const opal: Actor = { name: 'opal', role: 'operator', project: 'default', onlyLease: null }
const forever = new AbortController().signal

const refusal = async (promise: Promise<unknown>): Promise<string> => {
  try {
    await promise
    return 'no refusal'
  } catch (error) {
    return error instanceof LeaseholdError ? `${error.code}: ${error.message}` : String(error)
  }
}

eachStore('a plan', (open) => {
  const world = async (mode: 'report' | 'delete' = 'delete'): Promise<SweepWorld> => {
    const w = await sweepWorld(await open(), { mode, graceMs: 60_000 })
    // As with a share limit that the user set: two orphans already need approval.
    w.engine.context.orphanShareExempt = 1
    return w
  }
  /** Creates `count` orphans past their quarantine, so the next sweep may delete them. */
  const ripe = async (w: SweepWorld, count: number) => {
    const orphans = []
    for (let i = 0; i < count; i++) orphans.push(await w.orphan())
    await w.sweep(700)
    await w.sweep(700)
    return orphans
  }
  const standing = (w: SweepWorld): number => w.provider.boxes.size
  const audit = (w: SweepWorld) => w.store.read(({ db }) => db.selectFrom('audit').selectAll().where('kind', '=', 'operator').execute())

  it('keeps its approval if it is approved and started while it is being saved again (I8)', async () => {
    const w = await world()
    await ripe(w, 3)
    const { context } = w.engine
    const [plan] = await listPlans(context, bea, { limit: 1 })
    const overtaken: Store = {
      dialect: w.store.dialect,
      description: w.store.description,
      now: () => w.store.now(),
      read: (body) => w.store.read(body),
      close: () => w.store.close(),
      async write(body) {
        await approvePlan(context, bea, plan?.id ?? '', 'looked through')
        await drain(w.engine)
        expect(standing(w), 'they go').toBe(0)
        return w.store.write(body)
      },
    }
    expect(await makePlans({ ...context, store: overtaken }, opal, {}, forever)).toMatchObject([
      { id: plan?.id, state: 'begun', approvedBy: 'bea' },
    ])
  })

  it('beyond the limits starts only when another user approves its hash, skips what changed since, and adds nothing (I8)', async () => {
    const w = await world()
    const orphans = await ripe(w, 6)
    expect(standing(w)).toBe(6)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    expect(plan).toMatchObject({ state: 'waiting', madeBy: 'system', oursInScope: 6 })
    expect(plan?.removals.map((one) => one.target)).toEqual(orphans.map((one) => one.key).toSorted())
    expect(plan?.removals[0]?.proof.length).toBeGreaterThan(0)
    // Before the approval, one orphan changes and a new one appears.
    const [changed] = orphans
    if (!changed) return
    w.provider.boxes.set(changed.box.resource.nativeId, { ...changed.box, labels: { ...changed.box.labels, team: 'x' } })
    const late = await w.orphan()
    const approved = await approvePlan(w.engine.context, bea, (plan?.id ?? '').slice(0, 15), 'looked through')
    expect(approved).toMatchObject({ state: 'approved', approvedBy: 'bea' })
    expect(approved).not.toHaveProperty('warning')
    await drain(w.engine)
    expect(standing(w), 'the others go').toBe(2)
    expect([...w.provider.boxes.keys()].toSorted()).toEqual([changed.box.resource.nativeId, late.box.resource.nativeId].toSorted())
    await w.sweep(61)
    expect(await getPlan(w.engine.context, bea, plan?.id ?? '')).toMatchObject({ state: 'begun', dropped: [changed.key], pending: [] })
    expect((await audit(w)).map((row) => (JSON.parse(row.body) as { action: string; plan: string }).plan)).toEqual([plan?.id])
  })

  it('has its approver, reason and author recorded permanently in each receipt, and names the hold that blocked the others', async () => {
    const w = await world()
    const [first, second] = await ripe(w, 6)
    if (!first || !second) return
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    const hold = await addHold(w.engine.context, root, { targetType: 'resource', targetID: first.key, reason: 'mine' })
    const approved = await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')
    expect(approved.warning).toMatch(new RegExp(`^1 of 6 removals will be dropped .* hold ${hold.id}$`))
    await drain(w.engine)
    expect(standing(w), 'the others go').toBe(1)
    await w.sweep(61)
    const after = await getPlan(w.engine.context, bea, plan?.id ?? '')
    expect(after.held).toEqual([{ target: first.key, by: `hold ${hold.id} on resource ${first.key}` }])
    expect(after.dropped).toEqual([first.key])
    await w.store.write((tx) => tx.db.deleteFrom('plans').execute())
    const receipt = await readReceipt(w.engine.context, root, second.key)
    expect(receipt.removals[0]?.found?.planApproval).toMatchObject({ approvedBy: 'bea', reason: 'looked through', madeBy: 'system' })
    expect(receiptText(receipt).join('\n')).toMatch(/approved by bea at .*: looked through; plan created by system/)
  })

  it('warns if it is approved during a global freeze, and not if nothing blocks it', async () => {
    const w = await world()
    await ripe(w, 6)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    await addFreeze(w.engine.context, root, { scope: '*', reason: 'a look' })
    expect((await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')).warning).toMatch(
      /^6 of 6 removals .*blocked by freeze$/,
    )
  })

  it('can be created on demand within the limits, starts nothing, and stays the same plan while its deletions are the same', async () => {
    const w = await world()
    const { key } = await w.orphan()
    await w.sweep(700)
    await w.advance(700)
    const [plan] = await makePlans(w.engine.context, opal, {}, forever)
    expect(plan).toMatchObject({ state: 'waiting', why: null, madeBy: 'opal', removals: [{ target: key }] })
    expect((await makePlans(w.engine.context, opal, {}, forever)).map((one) => one.id)).toEqual([plan?.id])
    expect(standing(w)).toBe(1)
    expect(await w.store.read(({ db }) => db.selectFrom('removals').selectAll().where('state', '<>', 'gone').execute())).toEqual([])
  })

  it('can be approved only by approvers and admins, once, in delete mode, and under fourEyes not by its author', async () => {
    const w = await world('report')
    await ripe(w, 2)
    const [plan] = await makePlans(w.engine.context, root, {}, forever)
    const id = plan?.id ?? ''
    for (const blank of ['', ' ']) expect(await refusal(approvePlan(w.engine.context, bea, id, blank))).toMatch(/^bad_request: reason/)
    const approve = (actor: Actor) => refusal(approvePlan(w.engine.context, actor, id, 'looked through'))
    expect(await approve(opal)).toMatch(/^forbidden: this request needs the role approver/)
    expect(await approve(ann)).toMatch(/^forbidden/)
    expect(await approve({ ...bea, project: 'elsewhere' })).toMatch(/^not_found/)
    expect(await approve(bea)).toMatch(/^plan_not_waiting: .*mode report/)
    w.settings.mode = 'delete'
    w.engine.context.fourEyes = true
    expect(await approve(root)).toMatch(/^plan_not_waiting: .*fourEyes/)
    expect(await refusal(approvePlan(w.engine.context, bea, id.slice(0, 9), 'looked through'))).toMatch(/^bad_request: .*too short/)
    expect(standing(w)).toBe(2)
    expect(await approve(bea)).toBe('no refusal')
    expect(await approve(bea)).toMatch(/^plan_not_waiting: .*approved by bea|^plan_not_waiting: .*begun/)
    await drain(w.engine)
    expect(standing(w), 'both go').toBe(0)
  })

  it('names the person who created it, also in the receipt', async () => {
    const w = await world('report')
    const [orphan] = await ripe(w, 2)
    await w.store.write((tx) => recordOwnerName(tx, 'sso:17', 'sso:kim'))
    const [plan] = await makePlans(w.engine.context, { ...root, owner: 'sso:17' }, {}, forever)
    w.settings.mode = 'delete'
    const creator = { madeBy: 'sso:17', madeByName: 'sso:kim' }
    expect([plan, await approvePlan(w.engine.context, bea, plan.id, 'reviewed')]).toMatchObject([creator, creator])
    await drain(w.engine)
    expect(receiptText(await readReceipt(w.engine.context, root, orphan.key)).join()).toContain('plan created by sso:kim')
  })

  it('is not approved under fourEyes by another run of the repository that created it', async () => {
    const w = await world('report')
    await ripe(w, 2)
    const run = (repository: number, number: number) => ({ ...root, name: `ci:web/runs/${number}`, owner: `ci:${repository}` })
    const [plan] = await makePlans(w.engine.context, run(1, 1), {}, forever)
    w.settings.mode = 'delete'
    w.engine.context.fourEyes = true
    const approve = (actor: Actor) => refusal(approvePlan(w.engine.context, actor, plan?.id ?? '', 'reviewed'))
    expect([await approve(run(1, 2)), await approve(run(2, 3))]).toEqual([expect.stringContaining('fourEyes'), 'no refusal'])
  })

  it('that was approved stops midway on a mode change or a freeze (I8)', async () => {
    const w = await world()
    await ripe(w, 4)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    let calls = 0
    w.provider.onRemove = () => {
      calls++
      w.settings.mode = 'report'
      return undefined
    }
    await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')
    const held = () => w.store.read(({ db }) => db.selectFrom('removals').selectAll().where('held_by', 'is not', null).execute())
    await drain(w.engine)
    expect(calls).toBeGreaterThan(0)
    expect((await held()).map((row) => row.held_by)).toEqual(Array.from({ length: 4 - calls }, () => 'mode report'))
    expect(standing(w)).toBe(4 - calls)
  })

  it('that was approved makes no delete call if the mode changes during the fresh reads (I8)', async () => {
    const w = await world()
    await ripe(w, 4)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    w.provider.onRead = () => void (w.settings.mode = 'report')
    await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')
    const held = () => w.store.read(({ db }) => db.selectFrom('removals').select('id').where('held_by', '=', 'mode report').execute())
    await drain(w.engine)
    expect(await held(), 'all that stands is held').toHaveLength(standing(w))
    expect(standing(w)).toBe(4)
  })

  it.each([
    [600, 'waiting', 1],
    [602, 'begun', 0],
  ] as const)(
    'counts all removals started in the last day, however large its limit: 601 of %i, and it is %s (I8)',
    async (perDay, _state, left) => {
      const w = await world()
      w.engine.context.limits = { perSweep: 10, sharePercent: 100, perDay }
      await w.orphan()
      await w.store.write(async (tx) => {
        const row = await tx.db.selectFrom('removals').selectAll().executeTakeFirstOrThrow()
        const begun = { ...row, cause: 'orphan.owner-ended', opened_at: tx.now + 1_400_000, gone_at: tx.now + 1_400_000 }
        const rows = Array.from({ length: 601 }, (_, i) => ({ ...begun, id: `rm_${i}` as never, attempt_id: `at_${i}` as never }))
        while (rows.length > 0) await tx.db.insertInto('removals').values(rows.splice(0, 200)).execute()
      })
      await w.sweep(700)
      await w.sweep(700)
      expect(standing(w)).toBe(left)
      const waiting = (await listPlans(w.engine.context, bea, { limit: 10 })).filter((one) => one.state === 'waiting')
      expect(waiting.map((one) => one.why)).toEqual(left === 0 ? [] : [expect.stringContaining('601 of the 600 removals')])
    },
  )
  it('drops a machine that was stopped or started after planning, and its quarantine continues', async () => {
    const w = await world()
    const [first, second] = await ripe(w, 2)
    if (!first || !second) return
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    expect(plan?.removals[0]?.states).toContain(': running')
    w.provider.boxes.set(first.box.resource.nativeId, { ...first.box, providerState: 'stopped' })
    await w.advance(30)
    await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')
    await drain(w.engine)
    expect((await getPlan(w.engine.context, bea, plan?.id ?? '')).state, 'the sweep is made').toBe('begun')
    expect(standing(w), 'the other goes').toBe(1)
    expect([...w.provider.boxes.keys()]).toEqual([first.box.resource.nativeId])
    expect(await getPlan(w.engine.context, bea, plan?.id ?? '')).toMatchObject({ state: 'begun', dropped: [first.key], pending: [] })
    const findings = await w.store.read(({ db }) =>
      db.selectFrom('findings').selectAll().where('target_id', '=', first.key).where('state', '=', 'open').execute(),
    )
    expect(findings[0]?.complete_sightings).toBeGreaterThan(2)
  })

  it('that a freeze delayed spares a machine that was started meanwhile, until a new plan is approved', async () => {
    const w = await world()
    const [started, unchanged] = [await w.orphan(), await w.orphan()]
    const setState = ({ box }, providerState) => w.provider.boxes.set(box.resource.nativeId, { ...box, providerState })
    for (const one of [started, unchanged]) setState(one, 'stopped')
    await ripe(w, 0)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    await addFreeze(w.engine.context, root, { reason: 'incident' })
    await approvePlan(w.engine.context, bea, plan?.id ?? '', 'both are stopped')
    await drain(w.engine)
    await w.sweep(3 * 86_400)
    setState(started, 'running')
    await removeFreeze(w.engine.context, root, '*')
    await drain(w.engine)
    expect([...w.provider.boxes.keys()]).toEqual([started.box.resource.nativeId])
    await w.sweep(30)
    await drain(w.engine)
    expect(standing(w)).toBe(1)
    await w.sweep(700)
    await drain(w.engine)
    expect(standing(w)).toBe(1)
    const [next] = await listPlans(w.engine.context, bea, { state: 'waiting', limit: 1 })
    await approvePlan(w.engine.context, bea, next.id, 'it is unused')
    await drain(w.engine)
    expect(standing(w)).toBe(0)
  })

  it('that was approved can be cancelled before any call: its removals are closed, and each quarantine restarts (I8)', async () => {
    const w = await world()
    await ripe(w, 5)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    const id = plan?.id ?? ''
    const frozen = await addFreeze(w.engine.context, root, { scope: '*', reason: 'wait' })
    await approvePlan(w.engine.context, bea, id, 'looked through')
    await w.sweep(61)
    const rows = () => w.store.read(({ db }) => db.selectFrom('removals').selectAll().where('cause', 'like', 'orphan.%').execute())
    expect(
      (await rows()).filter((row) => row.held_by !== null && row.lock_owner === null),
      'all are held',
    ).toHaveLength(5)
    expect(await refusal(dropPlan(w.engine.context, opal, id, 'the wrong cluster'))).toMatch(
      /^forbidden: this request needs the role approver/,
    )
    expect(await refusal(dropPlan(w.engine.context, bea, id, ' '))).toMatch(/^bad_request: reason/)
    const droppedAt = await w.store.now()
    await dropPlan(w.engine.context, bea, id, 'the wrong cluster')
    expect((await rows()).map((row) => [row.state, row.closed_by, row.started_at])).toEqual(
      Array.from({ length: 5 }, () => ['closed', 'bea', null]),
    )
    expect((await rows())[0]?.closed_reason).toEqual(mentions(`plan ${id}`, 'the wrong cluster'))
    expect(await refusal(approvePlan(w.engine.context, bea, id, 'after all'))).toMatch(/^plan_not_waiting: .*it is cancelled/)
    expect((await audit(w)).map((row) => (JSON.parse(row.body) as { action: string }).action)).toContain('drop-plan')
    await removeFreeze(w.engine.context, root, frozen.scope)
    const findings = () =>
      w.store.read(({ db }) => db.selectFrom('findings').selectAll().where('state', '=', 'open').where('code', '=', 'orphan').execute())
    expect((await findings()).map((row) => row.complete_sightings)).toEqual([0, 0, 0, 0, 0])
    await w.advance(30)
    await runSweep(w.engine, root)
    expect((await findings()).map((row) => row.standing_since)).toEqual(Array.from({ length: 5 }, () => droppedAt + 30_000))
    expect(standing(w)).toBe(5)
    expect(await refusal(dropPlan(w.engine.context, bea, id, 'again'))).toMatch(/^plan_not_waiting: .*cancelled any more/)
  })

  it('that is pending can be cancelled, cannot then be approved, and returns at the next sweep', async () => {
    const w = await world()
    await ripe(w, 5)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    const id = plan?.id ?? ''
    expect(await dropPlan(w.engine.context, bea, id.slice(0, 15), 'mine')).toMatchObject({ state: 'dropped', pending: [] })
    expect(await refusal(approvePlan(w.engine.context, bea, id, 'yes'))).toMatch(/^plan_not_waiting: .*it is dropped/)
    const waits = () =>
      w.store.read(({ db }) =>
        db.selectFrom('findings').select('id').where('state', '=', 'open').where('code', '=', 'plan-waiting').execute(),
      )
    expect(await waits()).toEqual([])
    await w.sweep(30)
    expect((await listPlans(w.engine.context, bea, { limit: 10 }))[0]).toMatchObject({ id, state: 'waiting' })
  })

  it('cannot be cancelled once calls were made, and continues', async () => {
    const w = await world()
    await ripe(w, 2)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')
    await drain(w.engine)
    expect(standing(w), 'both go').toBe(0)
    expect(await refusal(dropPlan(w.engine.context, bea, plan?.id ?? '', 'too late'))).toMatch(/^plan_not_waiting/)
  })

  it('waits for a complete sweep if the last sweep of its location was incomplete', async () => {
    const w = await world()
    await ripe(w, 2)
    const [plan] = await listPlans(w.engine.context, bea, { limit: 10 })
    w.provider.onList = () => [
      { type: 'coverage', coverage: { location: 'here', kind: 'box', state: { kind: 'partial', why: 'page 2 answered 500' }, pages: 1 } },
    ]
    await approvePlan(w.engine.context, bea, plan?.id ?? '', 'looked through')
    await runSweep(w.engine, root, {})
    expect(await getPlan(w.engine.context, bea, plan?.id ?? '')).toMatchObject({ state: 'approved', dropped: [] })
    expect(standing(w)).toBe(2)
    w.provider.onList = undefined
    await w.sweep(61)
    expect(standing(w), 'both go').toBe(0)
  })
})
