/** Deletion limits and quarantine in practice: many orphans at once, and a switch from `report` to `delete`. */
import { afterEach, expect, it } from 'vitest'
import { approvePlan, listPlans } from '../../../src/engine/admin/index.ts'
import type { Actor } from '../../../src/engine/actor.ts'
import { drain } from '../../support/drain.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases } from './support.ts'

const bea: Actor = { name: 'bea', role: 'approver', project: 'default', onlyLease: null }
const opal: Actor = { name: 'opal', role: 'operator', project: 'default', onlyLease: null }

eachStore('plans and quarantine', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('60 orphans under a limit of 10 all wait; after another token approves the hash, exactly the unchanged ones are deleted (I8)', async () => {
    const one = await cases.open(await open())
    const live = await one.lease()
    const orphans = []
    for (let i = 0; i < 60; i++) orphans.push((await one.orphan()).cloudID)
    await one.sweep()
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(one.count('remove')).toBe(0)
    const [plan] = await listPlans(one.engine.context, opal, { limit: 10 })
    expect(plan).toMatchObject({ state: 'waiting', madeBy: 'system' })
    expect(plan?.removals).toHaveLength(60)
    await expect(approvePlan(one.engine.context, opal, plan?.id ?? '', 'r')).rejects.toThrow(/role approver/)
    // Since planning, three orphans changed and one more appeared.
    const changed = orphans.splice(0, 3)
    for (const id of changed) one.cloud.setTags(id, { ...one.cloud.get(id)?.tags, team: 'x' })
    const late = (await one.orphan()).cloudID
    await approvePlan(one.engine.context, bea, plan?.id ?? '', 'looked through')
    const spared = [live.cloudID, late, ...changed].toSorted()
    await drain(one.engine)
    expect(one.running(), 'the others go').toHaveLength(spared.length)
    expect(one.running().toSorted()).toEqual(spared)
    expect(new Set(one.calls.filter((call) => call.op === 'remove').map((call) => call.id))).toEqual(new Set(orphans))
  })

  it('copied ownership tags, which anyone with tag permissions can write, raise no limit (I8)', async () => {
    const one = await cases.open(await open())
    one.engine.context.orphanShareExempt = 1
    const live = await one.lease()
    const orphans = []
    for (let i = 0; i < 3; i++) orphans.push((await one.orphan()).cloudID)
    for (let i = 0; i < 40; i++) one.cloud.copy(live.cloudID)
    for (let i = 0; i < 4; i++) await one.sweep(graceSeconds + 60)
    const [plan] = await listPlans(one.engine.context, opal, { limit: 10 })
    expect(plan).toMatchObject({ state: 'waiting', why: expect.stringContaining('3 of 4 groups') })
    expect(orphans.filter((id) => one.isRunning(id))).toEqual(orphans)
    expect(one.count('remove')).toBe(0)
  })

  it('sweeps in report mode count towards the quarantine, but an orphan that changed is not deleted at once on a switch to delete', async () => {
    const one = await cases.open(await open(), { mode: 'report' })
    const [same, changed] = [(await one.orphan()).cloudID, (await one.orphan()).cloudID]
    await one.lease()
    await one.sweep()
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    one.cloud.setTags(changed, { ...one.cloud.get(changed)?.tags, team: 'x' })
    one.settings.mode = 'delete'
    await one.sweep(graceSeconds)
    await one.gone(same)
    expect(one.isRunning(changed)).toBe(true)
    // Its quarantine starts with the change. A failed sweep in between does not count.
    one.fault('list', 'fail-page', { count: 1 })
    await one.sweep(graceSeconds + 60)
    expect(one.isRunning(changed)).toBe(true)
    await one.sweep()
    await one.gone(changed)
  })
})
