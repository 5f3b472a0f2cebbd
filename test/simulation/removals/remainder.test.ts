/**
 * Members left by a removal that an operator closed midway get their own removal, which does not treat the earlier deletions as missing
 * members.
 */
import { afterEach, expect, it } from 'vitest'
import { auditLeases, closeRemoval, getRemoval } from '../../../src/engine/admin/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { needsManualReview } from '../../../src/model/reports/disposition.ts'
import { eventually } from '../../support/drain.ts'
import { root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from '../cases/support.ts'
import {
  afterMachine,
  approver,
  chain,
  findings,
  groupOn,
  groupsOn,
  isStopped,
  order,
  progress,
  removals,
  removalWhen,
  vanish,
  type Ids,
} from './support.ts'

eachStore('a remainder', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const quarantine = async (one: Case): Promise<void> => {
    await one.sweep()
    await one.sweep(graceSeconds + 60)
  }
  const relabel = (one: Case, id: string): void => one.cloud.setTags(id, { ...one.cloud.get(id)?.tags, cost: 'unit-7' })
  /** Deletes an orphan group except its disk. The removal is then dropped, and an operator closes it. */
  const leaveDisk = async (one: Case): Promise<{ ids: Ids; closed: string }> => {
    const { lease, ids } = await groupOn(one)
    one.cloud.rearm(lease.cloudID, 365 * 86_400_000)
    await one.deregister(lease)
    one.hooks.remove = async (resource, real) => {
      const answer = await real()
      if (resource.kind === 'ip') relabel(one, ids.disk)
      return answer
    }
    await quarantine(one)
    const dropped = await removalWhen(one, 'it is dropped', (row) => row.state === 'gave-up')
    expect(progress(dropped)).toEqual([ids.machine, ids.nic, ids.ip])
    one.hooks.remove = undefined
    await closeRemoval(one.engine.context, root, dropped.id, { reason: 'looked at by hand' })
    expect(one.running()).toEqual([ids.disk])
    return { ids, closed: dropped.id }
  }
  const newest = async (one: Case) => (await removals(one)).at(-1)

  it('is bound together with the earlier verified deletions, and is deleted without review', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
    const { ids, closed } = await leaveDisk(one)
    await quarantine(one)
    const row = await eventually(one.engine, 'the disk is verified as deleted', async () => {
      const last = await newest(one)
      return last?.state === 'gone' && last.id !== closed ? last : undefined
    })
    expect(one.running()).toEqual([])
    // The progress has the whole group in order, but only the disk had a call.
    expect(progress(row)).toEqual(order.map((kind) => ids[kind]))
    expect(one.calls.filter((call) => call.op === 'remove').map((call) => call.id)).toEqual(order.map((kind) => ids[kind]))
    expect((await chain(one)).slice(-3)).toEqual([`intent ${ids.disk}`, 'outcome gone', `proof ${ids.disk}`])
    expect(await findings(one)).toEqual([])
    const view = await getRemoval(one.engine.context, root, row.id)
    expect(view.members.map((member) => `${member.kind} ${member.state}`)).toEqual(['machine gone', 'nic gone', 'ip gone', 'disk gone'])
    // Its receipt covers only the disk and misses no record: the others belong to the closed removal.
    const [receipt] = (await readReceipt(one.engine.context, root, row.id)).removals
    expect(receipt).toMatchObject({ verdict: 'deleted', missing: [] })
    expect(receipt?.resources.map((resource) => resource.nativeID)).toEqual([ids.disk])
  })

  it('needs review if someone else deleted a bound member, regardless of earlier deletions', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
    const { ids } = await leaveDisk(one)
    one.hooks.remove = async (_, real) => {
      await real()
      return { kind: 'unknown', error: 'socket closed' }
    }
    await quarantine(one)
    expect((await newest(one))?.failures, 'the call fails').toBe(1)
    await one.advance(300)
    const row = await eventually(one.engine, 'it stops', async () => {
      const last = await newest(one)
      return last?.stopped == null || last.lock_owner !== null ? undefined : last
    })
    expect(row.error).toContain(`disk ${ids.disk} of the group is gone`)
    expect(progress(row)).toEqual([ids.machine, ids.nic, ids.ip])
  })

  it('is dropped as an incomplete group if the earlier removal verified no deletion', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
    const { closed } = await leaveDisk(one)
    await one.store.write((tx) => tx.db.updateTable('removals').set({ progress: '[]' }).execute())
    await quarantine(one)
    await one.sweep(graceSeconds)
    expect((await removals(one)).map((row) => row.id)).toEqual([closed])
    expect((await one.told()).map((told) => told.split(' ')[0])).toEqual(['left-behind'])
  })

  it('that is not a valid group needs review until it is gone, and the finding says who closed it and what to delete manually', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
    const ids = await afterMachine(one, ({ disk }) => void vanish(one, disk))
    const stopped = await removalWhen(one, 'it stops', isStopped)
    const audit = () => auditLeases(one.engine.context, root, { limit: 100 })
    await closeRemoval(one.engine.context, approver, stopped.id, { reason: 'drop it' })
    expect(one.running().toSorted()).toEqual([ids.ip, ids.nic].toSorted())
    await one.sweep(graceSeconds)
    const [finding, ...others] = await one.open()
    expect(others).toEqual([])
    expect(finding?.code).toBe('left-behind')
    expect(needsManualReview.has('left-behind')).toBe(true)
    for (const said of [`removal ${stopped.id} was closed by pat: drop it`, `delete manually: `, `nic ${ids.nic} in `, `ip ${ids.ip} in `])
      expect(finding?.message).toContain(said)
    expect(JSON.parse(finding?.evidence ?? '{}')).toMatchObject({ verdict: { reason: 'protected.removal-closed' } })
    // A direct read, without a sweep: the lease's machine is gone, and the rest is not.
    const [row] = await audit()
    expect(row).toMatchObject({ debt: ['removal-closed'], cloudStatus: 'found' })
    expect(row?.message).toContain(`pat closed its removal: drop it; still exists, delete it manually: `)
    expect(row?.message).toContain(`nic ${ids.nic} in `)
    // Control: after the manual deletion, no review or cleanup is pending.
    vanish(one, ids.nic)
    vanish(one, ids.ip)
    await one.sweep(graceSeconds)
    expect(await one.open()).toEqual([])
    expect(await audit()).toEqual([])
  })

  it('that is dropped unchanged does not displace other orphans of its kind and rule, and keeps its first start time', async () => {
    const one = await cases.open(await open())
    // Enough managed groups that two orphans are within the share limit.
    await groupsOn(one, 40)
    const first = (await one.orphan()).cloudID
    // The fresh read always differs from the listing.
    one.hooks.read = async (resource, real) => {
      const read = await real()
      if (read.kind !== 'present' || resource.nativeId !== first) return read
      return { ...read, found: { ...read.found, labels: { ...read.found.labels, cost: 'unit-7' } } }
    }
    const dropped = (): Promise<unknown> => removalWhen(one, 'it is dropped', (row) => row.state === 'gave-up')
    await quarantine(one)
    await dropped()
    const [before] = await removals(one)
    const second = (await one.orphan()).cloudID
    expect(first < second).toBe(true)
    await one.sweep()
    const plan = await one.sweep(graceSeconds + 60)
    expect(plan.plan?.removals).toEqual([`simulated/sim-a/${second}`])
    await one.gone(second)
    // Control: with no other orphan waiting, the same removal is tried again.
    const again = await one.sweep()
    expect(again.plan?.removals).toEqual([`simulated/sim-a/${first}`])
    expect((await one.events('removal.dropped')).length, 'it is dropped once more').toBeGreaterThan(1)
    const [after] = await removals(one)
    expect(after?.id).toBe(before?.id)
    expect(after?.begun_at).toBe(before?.begun_at)
    expect(after?.continued_at).toBeGreaterThan(after?.begun_at ?? Infinity)
    expect(one.isRunning(first)).toBe(true)
  })
})
