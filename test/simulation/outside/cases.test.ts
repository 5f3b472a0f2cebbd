/** The limits of each exit, and what keeps the remains of an ended box. */
import { expect, it } from 'vitest'
import { updateBackend } from '../../../src/engine/admin/backends/update.ts'
import { readReviewQueue } from '../../../src/engine/admin/health/review-queue.ts'
import { addHold, closeRemoval, createFleet, deleteBackend, removeHold } from '../../../src/engine/admin/index.ts'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { listLeases, releaseLease } from '../../../src/engine/leases/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { cloudCases, machines, request } from '../clouds/support.ts'
import { outsideOf } from './cloud.ts'
import { operatorOf } from './operator.ts'

eachStore('after a change outside Leasehold', (open) => {
  const cases = cloudCases(open)
  const start = async (config = {}) => {
    const one = await cases(config)
    const { context } = one.engine
    return {
      one,
      context,
      outside: outsideOf(one),
      operator: operatorOf(one),
      stop: async ({ id }, remove = true) => {
        await releaseLease(context, root, id, { delete: remove })
        await one.advance(0)
        return (await one.leaseView(id)).cleanup.removalID
      },
      hold: ({ id }) => addHold(context, root, { targetType: 'lease', targetID: id, reason: 'wanted' }),
      close: (id) => closeRemoval(context, root, id, { reason: 'gone' }),
      move: (change = {}) => updateBackend(context, root, 'local', { newAccount: true, ...change }),
    }
  }

  it('a removal cannot be closed once its account is readable again, and then finishes', async () => {
    const { one, outside, stop, close } = await start()
    await stop(await one.lease())
    const lease = await one.lease()
    outside.loseAccount()
    await expect(close(lease.instanceID)).rejects.toThrow(`leasehold stop ${lease.id}`)
    const removal = await stop(lease)
    expect((await one.leaseView(lease.id)).cleanup.accountUnreachable).toBe(true)
    outside.isReadable = true
    for (const id of [removal, lease.instanceID]) await expect(close(id)).rejects.toMatchObject({ code: 'removal_not_stopped' })
    await one.advanceInSteps(2, 300)
    expect(machines(one)).toEqual([])
  })

  it('a removal in an unreadable account names its hold, and the account once the hold is lifted', async () => {
    const { one, context, outside, stop, hold } = await start()
    const lease = await one.lease()
    const { id } = await hold(lease)
    outside.loseAccount()
    await stop(lease)
    expect((await one.leaseView(lease.id)).cleanup).toMatchObject({ state: 'held', heldBy: expect.stringContaining(id) })
    await removeHold(context, root, id)
    await one.advance(0)
    expect((await one.leaseView(lease.id)).cleanup.accountUnreachable).toBe(true)
  })

  it('live, retained, held and pooled boxes block a move, and nothing but the flag moves a backend', async () => {
    const { one, context, outside, operator, stop, hold, close, move } = await start()
    const [live, retained, held] = [await one.lease(), await one.lease(), await one.lease()]
    await createFleet(context, root, { name: 'ci', size: 1 })
    await stop(retained, false)
    await hold(held)
    outside.recreateAccount()
    await close(await stop(held))
    await expect(move({ newAccount: false })).rejects.toThrow('--new-account')
    const { message } = await move().catch((error) => error)
    for (const part of [`${live.id} is live`, `${retained.id} retains`, 'is held', 'fleet ci']) expect(message).toContain(part)
    expect(await request(one)).toMatchObject({ state: 'failed', failureCode: 'account_changed' })
    for (let round = 0; round < 3; round++) await operator.follow('leasehold backend update local --new-account')
    expect(await request(one)).toMatchObject({ state: 'active' })
    expect((await readReceipt(context, root, live.id)).removals).toMatchObject([{ state: 'closed', verdict: 'not-called' }])
    expect((await operator.explain(live.id)).forecast.summary.join()).toContain('no longer sweeps')
  })

  it('a readable account drains before a move or a removal', async () => {
    const { one, context, outside, operator, move } = await start()
    const { cloudID } = await one.orphan()
    await expect(move({ config: { path: `${one.cloud.path}2` } })).rejects.toThrow(cloudID)
    expect(await deleteBackend(context, root, 'local')).toMatchObject({ draining: true, warnings: [expect.stringContaining(cloudID)] })
    outside.terminate(cloudID)
    one.fault('list', 'denied')
    await expect(operator.add()).rejects.toThrow('incomplete')
    one.cloud.clearFaults()
    await operator.add()
    expect(await deleteBackend(context, root, 'local')).toMatchObject({ draining: false, warnings: [] })
  })

  it('a backend that is removed during an outage keeps draining, until its removal is repeated', async () => {
    const { one, context, outside, operator } = await start()
    const { cloudID } = await one.orphan()
    outside.isReadable = false
    const { draining, warnings } = await deleteBackend(context, root, 'local')
    expect(draining).toBe(true)
    outside.isReadable = true
    await expect(operator.add()).rejects.toThrow(cloudID)
    outside.recreateAccount()
    outside.isReadable = false
    await operator.follow(warnings[0])
    expect(operator.printed[0]).toContain('no longer swept')
    outside.isReadable = true
    await operator.add()
  })

  it('the orphans of a lost account are reported and leave the machines', async () => {
    const { one, outside, operator, move } = await start()
    const { cloudID } = await one.orphan()
    await one.sweep(3600)
    expect(await operator.machines()).toHaveLength(1)
    outside.recreateAccount()
    expect((await move()).warnings.join()).toContain(cloudID)
    expect([await operator.machines(), await one.told()]).toEqual([[], []])
  })

  it('an ended box is deleted unless it is held, labelled or retained, and a stopped one keeps its lease', async () => {
    const { one, context, outside, stop, hold } = await start()
    const leases = []
    for (let count = 0; count < 5; count++) leases.push(await one.lease())
    const [plain, held, labelled, retained, stopped] = leases
    await hold(held)
    one.cloud.addTags(labelled.cloudID, { DoNotDelete: 'true' })
    await stop(retained, false)
    one.cloud.stop(stopped.cloudID)
    for (const { cloudID } of [plain, held, labelled, retained]) outside.dead.add(cloudID)
    await one.advance(130)
    await createLeaseChecks(context, 120_000).run()
    await one.advanceInSteps(2, 60)
    const views = await Promise.all(leases.map(({ id }) => one.leaseView(id)))
    expect(views.map(({ state }) => state)).toEqual(['failed', 'failed', 'failed', 'released', 'active'])
    expect(machines(one)).toEqual(leases.slice(1).map(({ cloudID }) => cloudID))
    expect(await listLeases(context, root, { withBox: true, limit: 10 })).toHaveLength(4)
  })

  it('a retry after a lost response is credited to Leasehold', async () => {
    const { one, context, stop } = await start({ deleteSeconds: 600 })
    const lease = await one.lease()
    one.fault('delete', 'error-after', { count: 1 })
    await stop(lease)
    await one.advanceInSteps(3, 300)
    const calls = [{ answer: { kind: 'unknown' } }, { answer: { request: 'redundant' } }]
    expect((await readReceipt(context, root, lease.id)).removals).toMatchObject([{ verdict: 'deleted', calls }])
  })

  it('doctor asks for a review of a report-only orphan, as status does', async () => {
    const { one, context, operator } = await start()
    const lease = await one.orphan()
    const disk = await one.launch(lease, 'disk')
    one.cloud.attach({ member: disk.id, target: lease.cloudID, onEnd: 'delete' })
    await one.sweep(3600)
    expect((await one.store.read((session) => readReviewQueue(session, context, null, 0))).items).toMatchObject([{ code: 'protected' }])
    expect(await operator.doctor()).toMatchObject([{ message: 'manual review needed for 1 protected' }])
  })
})
