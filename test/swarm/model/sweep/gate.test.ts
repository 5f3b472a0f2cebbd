import { describe, expect, it } from 'vitest'
import { known, unread } from '../../../../src/swarm/model/sweep/facts.ts'
import {
  countsAsPlan,
  gateOf,
  gateText,
  type Gate,
  type GateApplication,
  type GateSnapshot,
} from '../../../../src/swarm/model/sweep/gate.ts'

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
  it('is open once every application is planned, with the declarations of the same snapshot', () => {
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

  it('declares each release of an application once, ignoring case', () => {
    const twice = planned('edge', { plan: { clusterId: 'A', specHash: 'spec', commit: 'c1', releases: ['web', 'WEB'] } })
    const gate = gateOf(snapshot({ applications: [twice] }), 'A')
    expect(gate.kind === 'open' && gate.ground.declared).toHaveLength(1)
  })

  it('is blocked by a failed load, whatever is planned', () => {
    expect(heldBy(gateOf(snapshot({ load: unread('the host answers with a web page') }), 'A'))).toEqual(['load-failed -'])
    expect(gateOf(snapshot({ load: unread('down'), applications: [] }), 'A').kind).toBe('held')
  })

  it('is blocked by a failed change, a missing plan and a draining application, and names each', () => {
    expect(heldBy(gateOf(snapshot({ failed: [{ application: 'edge', why: 'no' }] }), 'A'))).toEqual(['diff-failed edge'])
    expect(heldBy(gateOf(snapshot({ applications: [planned('edge'), never] }), 'A'))).toEqual(['never-planned shop'])
    expect(heldBy(gateOf(snapshot({ draining: [{ application: 'old', clusterId: 'A' }] }), 'A'))).toEqual(['draining old'])
    const text = gateText(gateOf(snapshot({ applications: [never], draining: [{ application: 'old', clusterId: null }] }), 'A'))
    expect(text).toMatch(/^blocked: shop: it has not been planned yet; old: /)
  })

  it('is blocked by a plan for another spec, commit or Swarm, and by an unresolved commit', () => {
    for (const stale of [{ specHash: 'other' }, { commit: 'c2' }, { commit: null }, { clusterId: 'B' }, { clusterId: null }]) {
      expect(countsAsPlan(planned('edge', stale))).toBe(false)
    }
    expect(countsAsPlan(planned('edge'))).toBe(true)
    for (const stale of [{ specHash: 'other' }, { commit: 'c2' }, { commit: null }, { clusterId: null }])
      expect(heldBy(gateOf(snapshot({ applications: [planned('edge', stale), planned('shop')] }), 'A'))).toEqual(['plan-outdated edge'])
  })

  it('of one Swarm is not blocked by an application that targets another', () => {
    const elsewhere = planned('shop', { clusterId: 'B', plan: null })
    const draining = [{ application: 'old', clusterId: 'B' }]
    expect(gateOf(snapshot({ applications: [planned('edge'), elsewhere], draining }), 'A').kind).toBe('open')
    // Its plan for the previous Swarm is not valid for the new one.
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

  it('accepts an override only for exactly the state that was shown', () => {
    const override = { id: 'o1', application: 'shop', code: 'never-planned' as const, specHash: 'spec', commit: 'c1' }
    const with_ = (more: object, application = never): Gate =>
      gateOf(snapshot({ applications: [planned('edge'), application], overrides: [{ ...override, ...more }] }), 'A')
    const open = with_({})
    expect(open).toMatchObject({ kind: 'open', ground: { overridden: [override] } })
    for (const other of [{ application: 'edge' }, { specHash: 'x' }, { commit: 'c2' }, { code: 'plan-outdated' }])
      expect(with_(other).kind).toBe('held')
    // Its last declared releases are still spared.
    const outdated = planned('shop', { commit: 'c2' })
    const gate = with_({ code: 'plan-outdated', commit: 'c2' }, outdated)
    expect(gate.kind === 'open' && gate.ground.declared.map((one) => one.release)).toEqual(['edge-web', 'shop-web'])
  })

  it('allows no override of a failed load, a failed change or work in progress', () => {
    const all = gateOf(
      snapshot({ load: unread('x'), failed: [{ application: 'edge', why: 'y' }], draining: [{ application: 'old', clusterId: 'A' }] }),
      'A',
    )
    expect(all.kind === 'held' && all.by.map((one) => one.overridable)).toEqual([null, null, null])
  })

  it('needs approval of the exact plan if the app set declares nothing', () => {
    const nothing = planned('edge', { plan: { clusterId: 'A', specHash: 'spec', commit: 'c1', releases: [] } })
    for (const applications of [[], [nothing]]) {
      const gate = gateOf(snapshot({ applications }), 'A')
      expect(gate).toMatchObject({ kind: 'needs-approval', reason: 'empty set' })
      expect(gateText(gate, true)).toBe('needs-approval(empty set): the app set declares no releases')
    }
    // Only the whole app set counts as empty, not its part for one Swarm.
    expect(gateOf(snapshot(), 'B').kind).toBe('open')
  })
})
