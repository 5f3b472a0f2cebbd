import { describe, expect, it } from 'vitest'
import { known, unread } from '../../../../src/model/prune/sweep/facts.ts'
import {
  countsAsPlan,
  gateOf,
  gateText,
  type Gate,
  type GateApplication,
  type GateSnapshot,
} from '../../../../src/model/prune/sweep/gate.ts'

const planned = (application: string, more: Partial<GateApplication> = {}): GateApplication => ({
  application,
  clusterId: 'A',
  specHash: 'spec',
  commit: 'c1',
  plan: { clusterId: 'A', specHash: 'spec', commit: 'c1', releases: [`${application}-web`] },
  ...more,
})
const snapshot = (more: Partial<GateSnapshot> = {}): GateSnapshot => ({
  load: known(true),
  failed: [],
  applications: [planned('edge'), planned('shop')],
  draining: [],
  overrides: [],
  ...more,
})
const heldBy = (gate: Gate): string[] =>
  gate.kind === 'held' ? gate.by.map((one) => `${one.code} ${one.application ?? '-'}`) : [gate.kind]
const never = planned('shop', { plan: null })

describe('the gate of a sweep', () => {
  it('is open once all that is wanted is planned, with what the same snapshot declares (prune R20, R22)', () => {
    const gate = gateOf(snapshot(), 'A')
    expect(gate).toMatchObject({
      kind: 'open',
      ground: {
        clusterId: 'A',
        declared: [
          { clusterId: 'A', release: 'edge-web', application: 'edge' },
          { clusterId: 'A', release: 'shop-web', application: 'shop' },
        ],
        overridden: [],
      },
    })
  })

  it('declares each place of an application once, as a Swarm compares names (prune R22, R80)', () => {
    const twice = planned('edge', { plan: { clusterId: 'A', specHash: 'spec', commit: 'c1', releases: ['web', 'WEB'] } })
    const gate = gateOf(snapshot({ applications: [twice] }), 'A')
    expect(gate.kind === 'open' && gate.ground.declared).toHaveLength(1)
  })

  it('is held by a load that failed, whatever is planned (prune R20, R24, cases C1, C4)', () => {
    expect(heldBy(gateOf(snapshot({ load: unread('the host answers with a web page') }), 'A'))).toEqual(['load-failed -'])
    expect(gateOf(snapshot({ load: unread('down'), applications: [] }), 'A').kind).toBe('held')
  })

  it('is held by each of (b), (c) and (d), and names who it is (prune R20, R21)', () => {
    expect(heldBy(gateOf(snapshot({ failed: [{ application: 'edge', why: 'no' }] }), 'A'))).toEqual(['diff-failed edge'])
    expect(heldBy(gateOf(snapshot({ applications: [planned('edge'), never] }), 'A'))).toEqual(['never-planned shop'])
    expect(heldBy(gateOf(snapshot({ draining: [{ application: 'old', clusterId: 'A' }] }), 'A'))).toEqual(['draining old'])
    const text = gateText(gateOf(snapshot({ applications: [never], draining: [{ application: 'old', clusterId: null }] }), 'A'), null)
    expect(text).toMatch(/^blocked: shop: it has not been planned yet; old: /)
  })

  it('holds on a plan of another spec, commit or Swarm, and on a commit that this pass could not find out (prune R30)', () => {
    for (const stale of [{ specHash: 'other' }, { commit: 'c2' }, { commit: null }, { clusterId: 'B' }, { clusterId: null }]) {
      expect(countsAsPlan(planned('edge', stale))).toBe(false)
    }
    expect(countsAsPlan(planned('edge'))).toBe(true)
    for (const stale of [{ specHash: 'other' }, { commit: 'c2' }, { commit: null }, { clusterId: null }])
      expect(heldBy(gateOf(snapshot({ applications: [planned('edge', stale), planned('shop')] }), 'A'))).toEqual(['plan-outdated edge'])
  })

  it('of one Swarm is not held by what goes to another one (prune R76; 7.2; case prune 17)', () => {
    const elsewhere = planned('shop', { clusterId: 'B', plan: null })
    const draining = [{ application: 'old', clusterId: 'B' }]
    expect(gateOf(snapshot({ applications: [planned('edge'), elsewhere], draining }), 'A').kind).toBe('open')
    // What it declared before it went there is no plan for where it goes.
    const outdated = gateOf(snapshot({ applications: [planned('edge'), planned('shop', { clusterId: 'B' })] }), 'A')
    expect(outdated.kind === 'open' && outdated.ground.desired).toMatchObject([
      { releases: ['edge-web'] },
      { clusterId: 'B', releases: null },
    ])
    expect(heldBy(gateOf(snapshot({ applications: [planned('edge'), elsewhere], draining }), 'B'))).toEqual([
      'never-planned shop',
      'draining old',
    ])
  })

  it('lets a person’s override pass exactly what was shown, and nothing else (prune R30)', () => {
    const override = { id: 'o1', application: 'shop', code: 'never-planned' as const, specHash: 'spec', commit: 'c1' }
    const with_ = (more: object, application = never): Gate =>
      gateOf(snapshot({ applications: [planned('edge'), application], overrides: [{ ...override, ...more }] }), 'A')
    const open = with_({})
    expect(open).toMatchObject({ kind: 'open', ground: { overridden: [override] } })
    for (const other of [{ application: 'edge' }, { specHash: 'x' }, { commit: 'c2' }, { code: 'plan-outdated' }])
      expect(with_(other).kind).toBe('held')
    // What it declared last still spares.
    const outdated = planned('shop', { commit: 'c2' })
    const gate = with_({ code: 'plan-outdated', commit: 'c2' }, outdated)
    expect(gate.kind === 'open' && gate.ground.declared.map((one) => one.release)).toEqual(['edge-web', 'shop-web'])
  })

  it('lets nobody pass a failed load, a failed change or work that is under way (prune R20)', () => {
    const all = gateOf(
      snapshot({ load: unread('x'), failed: [{ application: 'edge', why: 'y' }], draining: [{ application: 'old', clusterId: 'A' }] }),
      'A',
    )
    expect(all.kind === 'held' && all.by.map((one) => one.overridable)).toEqual([null, null, null])
  })

  it('of a set that declares nothing needs a person’s approval of just that plan (prune R18, case C6)', () => {
    const nothing = planned('edge', { plan: { clusterId: 'A', specHash: 'spec', commit: 'c1', releases: [] } })
    for (const applications of [[], [nothing]]) {
      const gate = gateOf(snapshot({ applications }), 'A')
      expect(gate).toMatchObject({ kind: 'needs-approval', reason: 'empty set' })
      expect(gateText(gate, 'abc')).toContain('needs-approval(empty set)')
      expect(gateText(gate, 'abc')).toContain('leasehold prune apply --approve abc')
    }
    // It is the set that is empty, not what goes to one Swarm.
    expect(gateOf(snapshot(), 'B').kind).toBe('open')
  })
})
