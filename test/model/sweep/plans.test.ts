import { describe, expect, it } from 'vitest'
import { planId, type PlanContext, type PlanEntry } from '../../../src/model/sweep/limits.ts'
import { approvalMs, planWith, type ApprovedPlan } from '../../../src/model/sweep/plans.ts'
import { entries, entry, hash } from './plan-entries.ts'

const now = 1_000_000
const context: PlanContext = { oursInScope: 100, begunInLastDay: 0, canaries: new Map(), hash }
const plan = (pending: readonly PlanEntry[], patch: Partial<ApprovedPlan> = {}): ApprovedPlan => ({
  id: planId(pending, hash),
  approvedAt: now,
  pending,
  ...patch,
})
const decide = (eligible: readonly PlanEntry[], approved: readonly ApprovedPlan[], counts = true, at = now) =>
  planWith(eligible, approved, () => counts, at, context)

describe('an approved plan (I8)', () => {
  it('starts completely, regardless of the limits, and covers no other entry', () => {
    const { granted, decision } = decide(entries(61), [plan(entries(60))])
    expect(granted[0]?.begin).toEqual(entries(60))
    // The extra entry is subject to the limits, and starts as the canary of its kind.
    expect(decision).toMatchObject({ kind: 'begin', entries: [entry(60)] })
    expect(decide(entries(60), []).decision.kind).toBe('wait')
  })

  it('drops entries that changed, disappeared or got a hold since', () => {
    const eligible = [entry(0), entry(1, { fingerprint: 'changed' }), entry(2, { rule: 'orphan.gave-up' })]
    const { granted } = decide(eligible, [plan(entries(4))])
    expect(granted[0]).toMatchObject({ begin: [entry(0)], dropped: [entry(1), entry(2), entry(3)], pending: [] })
  })

  it('drops an entry shown as running that is now stopped, under a new hash; older entries without states are compared without them', () => {
    const [shown, stopped] = [entry(0, { states: 'machine i-1: running' }), entry(0, { states: 'machine i-1: stopped' })]
    expect(decide([stopped], [plan([shown])]).granted[0]).toMatchObject({ begin: [], dropped: [shown] })
    expect(planId([shown], hash)).not.toBe(planId([stopped], hash))
    expect(decide([shown], [plan([shown])]).granted[0]).toMatchObject({ begin: [shown], dropped: [] })
    expect(decide([stopped], [plan([entry(0)])]).granted[0]).toMatchObject({ begin: [stopped], dropped: [] })
  })

  it('waits for entries that no complete inventory has covered, and then drops or starts them', () => {
    const first = decide([entry(0)], [plan(entries(2))], false)
    expect(first.granted[0]).toMatchObject({ begin: [entry(0)], dropped: [], pending: [entry(1)] })
    const left = plan(first.granted[0]?.pending ?? [])
    expect(decide([entry(1)], [left]).granted[0]).toMatchObject({ begin: [entry(1)], dropped: [] })
    expect(decide([], [left]).granted[0]).toMatchObject({ begin: [], dropped: [entry(1)] })
  })

  it('expires after a day', () => {
    const old = plan(entries(2), { approvedAt: now - approvalMs })
    expect(decide(entries(2), [old]).granted[0]).toMatchObject({ begin: [], dropped: entries(2), pending: [] })
    expect(decide(entries(2), [{ ...old, approvedAt: now - approvalMs + 1 }]).granted[0]).toMatchObject({ begin: entries(2) })
  })

  it('starts an entry only once if two approved plans name it', () => {
    const { granted } = decide(entries(3), [plan(entries(2)), plan(entries(3))])
    expect(granted.flatMap((one) => one.begin)).toEqual(entries(3))
  })
})
