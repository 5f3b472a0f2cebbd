/** Receipts of interrupted removals show each call with its evidence, and never report a record as missing that never existed. */
import { afterEach, expect, it } from 'vitest'
import { receiptText } from '../../../src/cli/output/receipt-text.ts'
import { addFreeze, addHold, approvePlan, makePlans, removeHold } from '../../../src/engine/admin/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { dropSweepsAfter } from '../../../src/store/compacted.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import { acknowledge, approver, groupOn, isStopped, order, release, removalOf, removalWhen, vanish, type Ids } from './support.ts'

eachStore('the receipt of a removal that was interrupted', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const world = async (config = {}): Promise<Case> =>
    cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop', ...config } })
  const receipt = async (one: Case) => readReceipt(one.engine.context, root, (await removalOf(one)).id)
  const reaches = (one: Case, state: string) => removalWhen(one, `it is ${state}`, (row) => row.state === state)
  const relabel = (one: Case, id: string): void => one.cloud.setTags(id, { ...one.cloud.get(id)?.tags, cost: 'unit-7' })
  const quarantine = async (one: Case) => {
    await one.sweep(600)
    return one.sweep(graceSeconds + 60)
  }
  /** An orphan whose disk changes during its machine's delete call. */
  const changing = async (one: Case): Promise<Ids> => {
    const { lease, ids } = await groupOn(one)
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    await one.deregister(lease)
    one.hooks.remove = (_, real) => {
      one.hooks.remove = undefined
      relabel(one, ids.disk)
      return real()
    }
    return ids
  }

  it("shows each call's plan and its approver (I7, I8)", async () => {
    const one = await world()
    await changing(one)
    await one.sweep()
    await one.advance(graceSeconds - 1)
    one.settings.graceMs = 60_000
    const [plan] = await makePlans(one.engine.context, root, {}, new AbortController().signal)
    await approvePlan(one.engine.context, approver, plan?.id ?? '', 'looked through')
    await reaches(one, 'gave-up')
    await quarantine(one)
    await reaches(one, 'gone')
    const told = await receipt(one)
    expect(receiptText(told).join('\n')).toContain('approved by pat')
    expect(told.removals[0]?.found?.planApproval).toBeNull()
    expect(told.removals[0]?.calls.map((call) => call.earlierGround)).toMatchObject([
      { cause: 'orphan.owner-ended', found: { planID: plan?.id, planApproval: { approvedBy: 'pat' }, certificate: { guard: 'passed' } } },
      null,
      null,
      null,
    ])
  })

  it('keeps the report of the sweep that resumed it, while reports of sweeps that started nothing expire', async () => {
    const one = await world()
    await changing(one)
    await quarantine(one)
    await reaches(one, 'gave-up')
    await quarantine(one)
    await reaches(one, 'gone')
    await one.sweep()
    await one.store.write((tx) => dropSweepsAfter(tx, tx.now, 100, { at: 0, id: '' }))
    expect((await receipt(one)).removals[0]?.found?.certificate).toMatchObject({ guard: 'passed' })
    const now = await one.store.now()
    const kept = await one.store.read(({ db }) =>
      db.selectFrom('sweeps').select('started_at').distinct().where('started_at', '<', now).execute(),
    )
    expect(kept).toHaveLength(2)
  })

  it('proves the deletion of a machine that was still terminating when its removal was dropped (I7)', async () => {
    const one = await world({ deleteSeconds: 20 })
    const ids = await changing(one)
    await quarantine(one)
    await reaches(one, 'verifying')
    await one.advance(5)
    expect((await reaches(one, 'gave-up')).progress).toBe('[]')
    await quarantine(one)
    await one.advanceUntil(async () => (await removalOf(one)).state === 'gone', 'the rest is gone')
    const told = await receipt(one)
    expect(told).toMatchObject({ whole: true, removals: [{ verdict: 'deleted', missing: [] }] })
    expect(told.removals[0]?.proofs.map((proof) => proof.resource.nativeID)).toEqual(order.map((kind) => ids[kind]))
    expect(one.count('remove', ids.machine)).toBe(1)
  })

  it('reports no missing record while a member waits to be bound again after a failed call', async () => {
    const one = await world({ group: 'machine' })
    const { cloudID } = await one.orphan()
    one.hooks.remove = (_, real) => {
      relabel(one, cloudID)
      return real()
    }
    await quarantine(one)
    await reaches(one, 'gave-up')
    await addFreeze(one.engine.context, root, { scope: '*', reason: 'a look' })
    await quarantine(one)
    await removalWhen(one, 'it is held', (row) => row.held_by !== null)
    expect(await receipt(one)).toMatchObject({ whole: true, removals: [{ verdict: 'called', missing: [] }] })
  })

  it('reports no missing intent if someone else deleted the whole bound group before any call', async () => {
    const one = await world()
    const { lease, ids } = await groupOn(one)
    const hold = await addHold(one.engine.context, root, {
      targetType: 'resource',
      targetID: `simulated/sim-a/${ids.disk}`,
      reason: 'mine',
    })
    await release(one, lease)
    await removalWhen(one, 'it is held', (row) => row.held_by !== null)
    for (const id of Object.values(ids)) vanish(one, id)
    await removeHold(one.engine.context, root, hold.id)
    await removalWhen(one, 'it stops', isStopped)
    await acknowledge(one, 'deleted by hand')
    await reaches(one, 'gone')
    expect(await receipt(one)).toMatchObject({ whole: true, removals: [{ verdict: 'already-absent', missing: [] }] })
  })
})
