/** No sweep deletes what a plan says needs approval, and a plan claims only its own deletions. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { readReviewGroups } from '../../src/engine/admin/health/review-groups.ts'
import { addFreeze, approvePlan, dropPlan, getPlan, listFindings, removeFreeze } from '../../src/engine/admin/index.ts'
import { hostPolicy } from '../../src/engine/backends/host-policy.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { drain } from '../support/drain.ts'
import { root } from '../support/engine.ts'
import { cliOn } from './cli.ts'
import { world } from './orphan-world.ts'
import { answer, never, whileDraining } from './support.ts'

it.each(['report', 'approve'])(
  'keeps the orphans of a plan saved in %s mode waiting in delete mode, and delays no others',
  async (mode) => {
    const e = await world(mode)
    const [bound] = await e.ripe(1)
    const plan = await e.plan()
    expect(await e.texts(plan)).toEqual(['needs approval'])
    e.setSweeps({ mode: 'delete' })
    e.setLimits({ perSweep: 1 })
    const other = await e.orphan()
    await e.sweep(2)
    expect(await readReviewGroups(e.context, root)).toMatchObject([{ code: 'plan-waiting', planID: plan.id }])
    const [{ id: findingId }] = await listFindings(e.context, root, { code: ['plan-waiting'], state: 'open', limit: 1 })
    expect((await explainKey(e.context, root, findingId, never)).heldBack).toMatchObject([{ what: "the plan's missing approval" }])
    await e.sweep(2)
    expect([e.exists(bound.machine), e.exists(other.machine), await e.texts(plan)]).toEqual([true, false, ['needs approval']])
    expect((await answer(e, bound.target, 'later')).join()).toContain(`only after plan ${plan.id.slice(0, 15)} is approved`)

    await dropPlan(e.context, root, plan.id, 'not now')
    await e.sweep(3)
    expect(e.exists(bound.machine)).toBe(true)
    expect(await e.open()).toMatchObject([
      { id: plan.id, state: 'waiting', lastCancelled: expect.stringMatching(/by root at .*: not now$/) },
    ])
    await approvePlan(e.context, root, plan.id, 'now')
    await e.sweep(2)
    expect([e.exists(bound.machine), await e.texts(plan)]).toEqual([false, ['deleted and verified']])
  },
)

it.each([
  ['approve', true],
  ['report', false],
])('after %s mode, keeps an orphan that no plan had yet waiting: %s', async (mode, waits) => {
  const e = await world(mode)
  const box = await e.orphan()
  await e.sweep(1)
  expect(await e.open()).toEqual([])
  e.setSweeps({ mode: 'delete' })
  await e.sweep(3)
  expect([e.exists(box.machine), (await e.open()).length > 0]).toEqual([waits, waits])
})

it('keeps the orphans of a plan that an earlier version saved waiting', async () => {
  const e = await world('report')
  const [box] = await e.ripe(1)
  const plan = await e.plan()
  const body = JSON.stringify({ keys: [], limits: e.context.limits })
  await e.store.write(({ db }) => db.updateTable('approval_waits').set({ body }).execute())
  e.setSweeps({ mode: 'delete' })
  await e.sweep(2)
  expect([e.exists(box.machine), await e.texts(plan)]).toEqual([true, ['needs approval']])
})

it('says when a plan saved in delete mode within the limits goes, and claims nothing of that deletion', async () => {
  const e = await world('delete')
  const [first, second] = await e.ripe(2)
  const plan = await e.plan()
  expect(plan).toMatchObject({ status: { code: 'scheduled' } })
  expect(plan.removals[0].status).toMatchObject({ text: 'scheduled', why: expect.stringMatching(/first sweep from 20/) })
  await e.sweep(1)
  expect([e.exists(first.machine), e.exists(second.machine)]).toEqual([false, true])
  const cli = await cliOn(e)
  expect((await cli.run(`plans ${plan.id}`)).out).toContain('[deleted and verified, not by this plan]')
  expect((await cli.run(`plans approve ${plan.id} --reason ok`)).out).toContain('Approved 1 removal on')
})

it('shows an entry that vanished, and has nothing to approve once the others are held', async () => {
  const e = await world('approve')
  const [gone, held] = await e.ripe(2)
  const plan = await e.plan()
  await e.hold(held)
  gone.deleteMachine()
  await expect(e.texts(plan)).resolves.toEqual(['needs approval', 'held'])
  e.setSweeps({ mode: 'report' })
  await e.sweep(1)
  expect((await e.texts(plan))[0]).toBe('gone')
  e.setSweeps({ mode: 'approve' })
  await expect(approvePlan(e.context, root, plan.id, 'ok')).rejects.toMatchObject({ code: 'plan_not_waiting' })
})

it('counts a held orphan in no plan for review, and refuses to approve only held ones', async () => {
  const e = await world('approve')
  const boxes = await e.ripe(3)
  await e.sweep(1)
  await e.hold(boxes[0])
  const cli = await cliOn(e)
  expect([(await readReviewGroups(e.context, root))[0].subjects.length, (await cli.queue())[0].resources]).toEqual([2, 2])
  for (const box of boxes) await e.hold(box)
  const [plan] = await e.open()
  expect([plan.status.text, await cli.queue()]).toEqual(['nothing to approve', []])
  await expect(approvePlan(e.context, root, plan.id, 'ok')).rejects.toThrow('nothing is left to approve')
})

it('frees a plan that waits for the daily limit by itself, and never calls that an approval', async () => {
  const e = await world('delete')
  e.setLimits({ perDay: 1 })
  await e.ripe(1)
  await e.sweep(1)
  const [late] = await e.ripe(1)
  const report = await e.sweep(1)
  const [plan] = await e.open()
  const cli = await cliOn(e)
  expect(Date.parse(/from (\S+),/.exec(plan.removals[0].status.why)[1]) - Date.parse(report.endedAt)).toBeGreaterThan(23 * 3_600_000)
  expect(await cli.queue()).toEqual([])
  expect((await answer(e, late.target, 'later')).join()).not.toContain('at any time')
  for (const line of ['sweep', `plans ${plan.id}`, `explain ${late.target}`])
    expect((await cli.run(line)).out).not.toMatch(/needs? approval/)
})

it('calls a daily limit of 0 an approval, until the limit is raised', async () => {
  const e = await world('delete')
  e.setLimits({ perDay: 0 })
  const [box] = await e.ripe(1)
  const report = await e.sweep(1)
  expect([report.why, await e.texts((await e.open())[0])]).toEqual([['1 orphan needs approval'], ['needs approval']])
  expect(report.plan.whatToDo).not.toContain('room')
  expect((await answer(e, box.target, 'later')).join()).toContain('is approved')
  e.setLimits({ perDay: 100 })
  await e.sweep(1)
  expect(e.exists(box.machine)).toBe(false)
})

it.each([
  ['approve', true],
  ['delete', false],
])('after a freeze, in %s mode, an unapproved deletion that began in delete mode leaves its machine: %s', async (mode, stays) => {
  const e = await world('delete')
  const [box] = await e.ripe(1)
  await addFreeze(e.context, root, { reason: 'wait' })
  const report = await e.sweep(1)
  expect([report.status.text, report.why]).toEqual(['needs another sweep, 1 orphan, frozen', ['1 deletion is frozen']])
  e.setSweeps({ mode })
  await removeFreeze(e.context, root, '*')
  await e.sweep(3)
  expect(e.exists(box.machine)).toBe(stays)
  for (const { id } of await e.open()) await approvePlan(e.context, root, id, 'ok')
  await e.sweep(1)
  expect(e.exists(box.machine)).toBe(false)
})

it('lists a plan that was approved during a freeze, which can still be cancelled', async () => {
  const e = await world('approve')
  const [box] = await e.ripe(1)
  const { id } = await e.plan()
  await addFreeze(e.context, root, { reason: 'wait' })
  await approvePlan(e.context, root, id, 'ok')
  await e.sweep(1)
  expect(await e.open()).toMatchObject([{ id, state: 'begun', removals: [{ status: { code: 'frozen' } }] }])
  await dropPlan(e.context, root, id, 'no')
  await removeFreeze(e.context, root, '*')
  await e.sweep(3)
  expect(e.exists(box.machine)).toBe(true)
})

it('sets approve mode per provider, releases no host in it, and has doctor name a provider that overrides it', async () => {
  const e = await world('report')
  const cli = await cliOn(e)
  const modeCheck = async () => JSON.parse((await cli.run('doctor --json')).out).find(({ name }) => name === 'simulated: sweep mode')
  e.setSweeps({ mode: 'delete', providers: { simulated: { mode: 'approve' } } }, { LEASEHOLD_AWS_MAC_HOST_SWEEP_RELEASE: 'on' })
  expect(await modeCheck()).toMatchObject({ level: 'ok', message: expect.stringMatching(/^approve /) })
  expect(hostPolicy(e.context, 'simulated')).toMatchObject({ deletes: false })
  e.setSweeps({ mode: 'approve', providers: { simulated: { mode: 'delete' } } })
  expect(await modeCheck()).toMatchObject({ level: 'warning', message: expect.stringContaining('global mode is approve') })
})

it('follows the guide from report through approve to delete', async () => {
  const guide = readFileSync(new URL('../../docs/guide/orphans.md', import.meta.url), 'utf8')
  const e = await world('report')
  const cli = await cliOn(e)
  const [kept, unwanted] = await e.ripe(2)
  const outputs = {}
  let [mode, hash, late] = []
  let targets = { TARGET: kept.target }
  for (const [, language, block] of guide.matchAll(/^```(\w+)\n(.*?)^```$/gms)) {
    if (language === 'yaml') {
      mode = /mode: (\w+)/.exec(block)[1]
      expect(e.exists(unwanted.machine)).toBe(mode !== 'delete')
      e.setSweeps({ mode })
      if (mode === 'delete') [late] = await e.ripe(1)
      continue
    }
    if (block.includes('--only')) {
      const [first, second] = await e.ripe(2)
      await e.sweep()
      hash = (await e.open())[0].id
      targets = { KEPT_TARGET: first.target, OTHER_TARGET: second.target }
    }
    for (const line of block.trim().split('\n')) {
      const words = line
        .replace('leasehold ', '')
        .replace(/\w*TARGET/, (name) => targets[name])
        .replace('HASH', hash)
      const running = cli.run(words.replace(/"(.*)"/, (_all, text) => text.replaceAll(' ', '-')))
      const { status, out } = await whileDraining(e, running)
      expect([line, status]).toEqual([line, 0])
      outputs[`${mode}: ${line}`] = out
      hash ??= /pl_\w{12}/.exec(out)?.[0]
      await drain(e.engine)
    }
  }
  for (const command of ['sweep', 'findings --code orphan', 'explain TARGET'])
    expect(outputs[`report: leasehold ${command}`]).toMatch(/its backstop/)
  expect(outputs['approve: leasehold plans HASH']).toContain('deleted and verified')
  expect([kept, unwanted, late].map(({ machine }) => e.exists(machine))).toEqual([true, false, false])
  expect(Object.values(targets).map((target) => e.exists(target.split('/')[2]))).toEqual([true, false])
})

it('says before an approval that report mode would refuse it, and names the backstop of a started entry that is frozen', async () => {
  const e = await world('report')
  await e.ripe(1)
  const { id } = await e.plan()
  expect((await getPlan(e.context, root, id)).warning).toContain('no orphan is deleted, even with approval')
  e.setSweeps({ mode: 'approve' })
  expect((await getPlan(e.context, root, id)).warning).toBeUndefined()
  await addFreeze(e.context, root, { reason: 'incident' })
  await approvePlan(e.context, root, id, 'reviewed')
  await e.sweep(2)
  expect(await getPlan(e.context, root, id)).toMatchObject({
    state: 'begun',
    removals: [{ status: { code: 'frozen' }, backstop: expect.stringContaining('backstop') }],
  })
})

it('says in a dry run that no plan was saved, and its advice saves one that binds', async () => {
  const e = await world('delete')
  e.setLimits({ perSweep: 1 })
  await e.ripe(2)
  const cli = await cliOn(e)
  const { out } = await whileDraining(e, cli.run('sweep --dry-run'))
  expect(out).toContain('This dry run saved none; "leasehold sweep --plan" does.')
  expect(out).not.toMatch(/plans approve|needs? approval/)
  await whileDraining(e, cli.run('sweep --plan'))
  expect(await e.texts((await e.open())[0])).toEqual(['needs approval', 'needs approval'])
})
