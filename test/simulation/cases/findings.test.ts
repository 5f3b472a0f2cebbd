/** A finding resolves itself once its cause is gone, and only on a read that could have shown that cause. */
import { afterEach, expect, it, vi } from 'vitest'
import { approvePlan, listPlans } from '../../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, long, openCases, requestKey } from './support.ts'

const codes = async (one) => [...new Set((await one.open()).map(({ code }) => code))].toSorted((a, b) => a.localeCompare(b))
const failListing = (one, where = {}) => one.fault('list', 'fail-page', where)

eachStore('a finding', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const withOverdueCreate = async () => {
    const one = await cases.open(await open(), { config: { group: 'full' } })
    one.fault('create', 'error-after', { count: 1 })
    const find = vi.spyOn(one.provider, 'find').mockResolvedValue({ kind: 'incomplete', why: 'no answer' })
    const { lease } = await createLease(one.engine.context, ann, { ...long, createAttemptID: requestKey() })
    await one.advanceInSteps(2, 5)
    await one.store.write((tx) =>
      tx.db
        .updateTable('attempts')
        .set({ opened_at: tx.now - 7_200_000, deadline_at: tx.now - 7_000_000 })
        .execute(),
    )
    await one.sweep()
    expect(await codes(one)).toEqual(['stuck'])
    find.mockRestore()
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).state === 'active', 'it is adopted', 5)
    return { one, lease }
  }

  it('about an overdue create resolves when the create succeeds, although listings skip the disk of a tracked machine', async () => {
    const { one } = await withOverdueCreate()
    expect(await one.sweep()).toMatchObject({ outcome: 'clean' })
    expect(await codes(one)).toEqual([])
  })

  it('about an overdue create resolves although the box is being deleted by then', async () => {
    const { one, lease } = await withOverdueCreate()
    one.fault('delete', 'ignore')
    await releaseLease(one.engine.context, ann, lease.id, { delete: true })
    expect(await one.sweep()).toMatchObject({ verdicts: { 'inFlight.terminating': 1 } })
    expect(await codes(one)).toEqual([])
  })

  it('about a conflict in the lookup of a create outlasts a failed lookup, and resolves when one finds nothing', async () => {
    const one = await cases.open(await open())
    one.fault('create', 'error-before', { count: 1 })
    const contradictions = [{ nativeId: 'copy', location: 'sim-a', why: 'it copied the ref' }]
    const find = vi.spyOn(one.provider, 'find').mockResolvedValue({ kind: 'complete', found: [], contradictions })
    await createLease(one.engine.context, ann, long)
    await one.advanceUntil(async () => (await codes(one)).includes('contradiction'), 'the conflict is reported', 5)
    find.mockResolvedValue({ kind: 'incomplete', why: 'no answer' })
    await one.advance(310)
    expect(await codes(one)).toEqual(['contradiction'])
    find.mockRestore()
    await one.advanceInSteps(3, 10)
    expect(await codes(one)).toEqual([])
  })

  const withWaitingPlan = async (config = {}) => {
    const one = await cases.open(await open(), { config })
    const orphans = []
    for (let i = 0; i < 11; i++) orphans.push((await one.orphan()).cloudID)
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    expect(await codes(one)).toEqual(['orphan', 'plan-waiting'])
    return { one, orphans }
  }

  it('about a waiting plan outlasts a failed listing and one that hides its orphans, and resolves once they are gone', async () => {
    const { one, orphans } = await withWaitingPlan()
    failListing(one)
    await one.sweep()
    expect(await codes(one)).toEqual(['orphan', 'plan-waiting'])
    one.cloud.clearFaults()
    one.hooks.list = (items) => items.map((item) => (item.type === 'page' ? { ...item, resources: [] } : item))
    await one.sweep()
    expect(await codes(one)).toContain('plan-waiting')
    expect(await listPlans(one.engine.context, root, { limit: 1 })).toMatchObject([{ state: 'waiting' }])
    one.hooks.list = undefined
    for (const id of orphans) one.cloud.end(id)
    await one.sweep(3600)
    expect(await codes(one)).toEqual([])
  })

  it('about a waiting plan resolves at its approval, also while listings fail', async () => {
    const { one } = await withWaitingPlan()
    failListing(one)
    const [plan] = await listPlans(one.engine.context, root, { limit: 1 })
    await approvePlan(one.engine.context, root, plan.id, 'reviewed')
    await one.sweep()
    expect(await codes(one)).toEqual(['orphan'])
  })

  it('about a denied kind outlasts a listing that fails otherwise', async () => {
    const one = await cases.open(await open())
    await one.lease()
    one.fault('list', 'denied', { kind: 'disk' })
    await one.sweep()
    one.cloud.clearFaults()
    failListing(one, { kind: 'disk' })
    await one.sweep()
    expect(await codes(one)).toEqual(['denied-kind'])
    one.cloud.clearFaults()
    await one.sweep()
    expect(await codes(one)).toEqual([])
  })

  it('about unlisted boxes or their count outlasts a failed listing, but not one that lacks only what it always lacked', async () => {
    const one = await cases.open(await open())
    const leases = []
    for (let i = 0; i < 6; i++) leases.push(await one.lease())
    const sweepHiding = async (count, failing = {}) => {
      const hidden = leases.slice(0, count).map(({ cloudID }) => cloudID)
      const shown = (resources) => resources.filter(({ resource }) => !hidden.includes(resource.nativeId))
      one.hooks.list = (items) => items.map((item) => (item.type === 'page' ? { ...item, resources: shown(item.resources) } : item))
      one.cloud.clearFaults()
      one.fault('list', 'denied', { kind: 'disk' })
      if (count === 0 && failing.kind) failListing(one, failing)
      await one.sweep()
      return (await codes(one)).filter((code) => code !== 'denied-kind')
    }
    expect(await sweepHiding(1)).toEqual(['not-seen'])
    expect(await sweepHiding(6)).toEqual(['counts-implausible', 'not-seen'])
    expect(await sweepHiding(0, { kind: 'machine' })).toEqual(['counts-implausible', 'not-seen'])
    expect(await sweepHiding(0)).toEqual([])
  })

  it('about a resource that lost its tags outlasts its closed removal, until a read finds the resource gone', async () => {
    const one = await cases.open(await open())
    const lease = await one.lease()
    one.cloud.setTags(lease.cloudID, { leasehold_ref: 'r00000000001' })
    await releaseLease(one.engine.context, ann, lease.id, { delete: true })
    await one.advanceUntil(async () => (await codes(one)).includes('contradiction'), 'the conflict is reported', 5)
    await one.store.write(({ db }) => db.updateTable('removals').set({ state: 'closed', due_at: null }).execute())
    const conflicts = async () => (await one.open()).filter(({ code }) => code === 'contradiction').length
    await one.sweep()
    expect(await conflicts()).toBe(1)
    one.cloud.end(lease.cloudID)
    one.fault('get', 'error-before')
    await one.sweep(3600)
    expect(await conflicts()).toBe(1)
    one.cloud.clearFaults()
    await one.sweep()
    expect(await conflicts()).toBe(0)
  })
})
