import { describe, expect, it } from 'vitest'
import { ownedBy } from '../../../../src/model/swarm/owner.ts'
import {
  departed,
  optInProblem,
  stampForSweep,
  type ApplicationPolicy,
  type Departed,
  type DepartedInput,
  type OwnedRelease,
} from '../../../../src/swarm/model/sweep/departed.ts'
import { emptiedBy, type ReleaseOutcome } from '../../../../src/swarm/model/sweep/emptied.ts'
import { known } from '../../../../src/swarm/model/sweep/facts.ts'
import { gateOf, type GateApplication, type SweepBasis } from '../../../../src/swarm/model/sweep/gate.ts'
import { handoverOf } from '../../../../src/swarm/model/sweep/handover.ts'

const owned = (release: string, application: string | null, more: Partial<OwnedRelease> = {}): OwnedRelease => ({
  clusterId: 'A',
  release,
  uid: `uid-${release}`,
  application,
  state: 'active',
  wave: null,
  createdAt: 0,
  doubts: [],
  ...more,
})
const app = (application: string, releases: readonly string[], clusterId = 'A'): GateApplication => ({
  application,
  clusterId,
  specHash: 's',
  commit: 'c',
  plan: { clusterId, specHash: 's', commit: 'c', releases },
})
const policy = (application: string, more: Partial<ApplicationPolicy> = {}): ApplicationPolicy => ({
  application,
  automated: true,
  prune: true,
  pruneVolumes: false,
  converged: true,
  ...more,
})
const groundOf = (applications: readonly GateApplication[], clusterId = 'A'): SweepBasis => {
  const gate = gateOf({ load: known(true), failed: [], applications, draining: [], overrides: [] }, clusterId)
  if (gate.kind === 'held') throw new Error('held')
  return gate.ground
}
const sweep = (applications: readonly GateApplication[], releases: readonly OwnedRelease[], more: Partial<DepartedInput> = {}): Departed =>
  departed({
    ground: groundOf(applications),
    owned: releases,
    policies: applications.map((one) => policy(one.application)),
    optIn: { prune: true, pruneVolumes: false },
    ownStack: null,
    ...more,
  })
const names = (found: Departed): string[] => found.candidates.map((one) => `${one.release} ${one.reason}`)
const codes = (found: Departed): string[] => found.spared.map((one) => `${one.release} ${one.code}`)

describe('undeclared releases', () => {
  it('are candidates if they are owned, their application has left, and no plan declares them', () => {
    const found = sweep([app('edge', ['web'])], [owned('web', 'edge'), owned('old', 'gone'), owned('other', null)])
    expect(names(found)).toEqual(['old departed'])
    expect(codes(found)).toEqual(['other unowned', 'web declared'])
  })

  it('are spared by any application that declares them, whatever their stamp', () => {
    const found = sweep([app('new', ['web'])], [owned('web', 'old'), owned('WEB2', 'old')])
    expect(codes(found)).toEqual(['web handover'])
    expect(names(found)).toEqual(['WEB2 departed'])
    expect(codes(sweep([app('new', ['Web'])], [owned('wEB', 'old')]))).toEqual(['wEB handover'])
    expect(codes(sweep([app('new', ['web'])], [owned('web', null)]))).toEqual(['web declared'])
  })

  it('are never candidates if they are unowned', () => {
    for (const applications of [[], [app('edge', ['x'])], [app('edge', ['x'], 'B')]])
      expect(names(sweep(applications, [owned('web', null)]))).toEqual([])
  })

  it('with the same name on another Swarm are not swept and spare nothing', () => {
    const releases = [owned('web', 'b', { clusterId: 'B' })]
    const ground = groundOf([app('a', ['web'], 'A')], 'B')
    expect(names(sweep([app('a', ['web'], 'A')], releases, { ground }))).toEqual(['web departed'])
    expect(names(sweep([app('a', ['web'], 'A')], releases))).toEqual([])
  })

  it('of an application with a new destination count as moved only once it has converged there', () => {
    const applications = [app('edge', ['web'], 'B')]
    const of = (converged: boolean): Departed => sweep(applications, [owned('web', 'edge')], { policies: [policy('edge', { converged })] })
    expect(names(of(true))).toEqual(['web moved'])
    expect([names(of(false)), codes(of(false))]).toEqual([[], ['web not-converged']])
    expect(codes(sweep(applications, [owned('web', 'edge')], { policies: [] }))).toEqual(['web not-converged'])
  })

  it('that their application dropped are orphaned, and deleted only if it opted in', () => {
    const of = (more: Partial<ApplicationPolicy>, optIn = { prune: false, pruneVolumes: false }): unknown =>
      sweep([app('edge', ['web'])], [owned('web', 'edge'), owned('old', 'edge')], { policies: [policy('edge', more)], optIn }).candidates
    expect(of({})).toMatchObject([{ release: 'old', reason: 'orphaned', mode: 'delete', volumes: 'keep' }])
    expect(of({ pruneVolumes: true })).toMatchObject([{ mode: 'delete', volumes: 'delete' }])
    expect(of({ prune: false, pruneVolumes: true }, { prune: true, pruneVolumes: true })).toMatchObject([
      { mode: 'report', volumes: 'keep' },
    ])
  })

  it('are only reported without the controller’s opt-in', () => {
    const of = (prune: boolean, pruneVolumes: boolean): unknown =>
      sweep([app('edge', ['web'])], [owned('old', 'gone')], { optIn: { prune, pruneVolumes } }).candidates
    expect(of(false, false)).toMatchObject([{ release: 'old', mode: 'report', volumes: 'keep' }])
    expect(of(true, false)).toMatchObject([{ mode: 'delete', volumes: 'keep' }])
    expect(of(true, true)).toMatchObject([{ mode: 'delete', volumes: 'delete' }])
    expect(optInProblem({ prune: false, pruneVolumes: true })).toMatch(/prune too/)
    expect(optInProblem({ prune: true, pruneVolumes: true })).toBeNull()
  })

  it('with doubtful records are spared, without affecting the others', () => {
    const found = sweep([app('edge', ['web'])], [owned('old', 'gone', { doubts: ['a record can not be read'] }), owned('older', 'gone')])
    expect(names(found)).toEqual(['older departed'])
    expect(found.spared).toMatchObject([{ release: 'old', code: 'doubtful', warn: true }])
  })

  it('that are the controller’s own stack are spared, with a warning', () => {
    const releases = [owned('Leasehold', 'gone'), owned('old', 'gone')]
    const found = sweep([app('edge', ['web'])], releases, { ownStack: 'leasehold' })
    expect(names(found)).toEqual(['old departed'])
    expect(found.spared).toMatchObject([{ release: 'Leasehold', code: 'own-stack', warn: true }])
    expect(names(sweep([app('edge', ['web'])], releases))).toHaveLength(2)
  })

  it('that two applications declare are spared, and both are named', () => {
    const found = sweep([app('a', ['web']), app('b', ['web'])], [owned('web', 'gone')])
    expect(found.spared).toMatchObject([{ code: 'contested', warn: true, why: expect.stringContaining('a and b') }])
  })

  it('are ordered by application, and within each from the last wave to the first', () => {
    const releases = [
      owned('c', 'y', { wave: 1 }),
      owned('b', 'x', { wave: 0, createdAt: 1 }),
      owned('d', 'x', { wave: 2, createdAt: 2 }),
      owned('e', 'x', { wave: 0, createdAt: 5 }),
      owned('a', 'y', { wave: 0 }),
    ]
    const order = ['c', 'a', 'd', 'e', 'b']
    for (const list of [releases, releases.toReversed()])
      expect(sweep([app('edge', ['web'])], list).candidates.map((one) => one.release)).toEqual(order)
  })

  it('of an application whose Swarm is unknown are spared', () => {
    const ground: SweepBasis = { ...groundOf([app('shop', ['x'])]), desired: [{ application: 'edge', clusterId: null, releases: [] }] }
    const found = sweep([app('shop', ['x'])], [owned('web', 'edge'), owned('old', 'gone')], { ground })
    expect([names(found), codes(found)]).toEqual([['old departed'], ['web unknown']])
  })

  it('are all candidates under an empty app set, in a plan that needs approval', () => {
    expect(names(sweep([], [owned('web', 'edge')]))).toEqual(['web departed'])
  })
})

describe('a rename with a manual policy', () => {
  it('blocks once under the new name, then spares the release in five sweeps and across a restart', () => {
    const unplanned = { ...app('new', ['web']), plan: null }
    const snapshot = { load: known(true as const), failed: [], draining: [], overrides: [] }
    expect(gateOf({ ...snapshot, applications: [unplanned] }, 'A')).toMatchObject({ kind: 'held', by: [{ application: 'new' }] })
    for (let pass = 0; pass < 5; pass++) {
      // Nothing is stored: each sweep, also the first after a restart, gets only the records and the current plans.
      const found = sweep([app('new', ['web'])], [owned('web', 'old')], { policies: [policy('new', { automated: false })] })
      expect(names(found)).toEqual([])
      expect(codes(found)).toEqual(['web handover'])
      expect(emptiedBy(found.candidates, found.spared, new Map())).toEqual({ pruned: [], residual: [], orphaned: [] })
    }
    // If no application declared it, it would be a candidate.
    expect(names(sweep([app('new', ['other'])], [owned('web', 'old')]))).toEqual(['web departed'])
  })

  it('reports which application rewrites the stamp, and when', () => {
    const declared = [{ clusterId: 'A', release: 'web', application: 'new' }]
    const of = (stamped: string | null, automated: boolean): unknown =>
      handoverOf({ clusterId: 'A', release: 'web' }, stamped, declared, () => automated)
    expect(of('old', true)).toMatchObject({ kind: 'pending', from: 'old', to: 'new', restampedBy: 'next-pass' })
    expect(of('old', false)).toMatchObject({ restampedBy: 'person' })
    expect(of('new', false)).toEqual({ kind: 'kept', by: 'new' })
    expect(handoverOf({ clusterId: 'B', release: 'web' }, 'old', declared, () => true)).toEqual({ kind: 'undeclared' })
  })
})

describe('the stamp that a sweep uses', () => {
  const stamp = 'cd/prod/edge:release/web'
  it('is the newest revision’s, or the head’s only for a release that is being deleted', () => {
    expect(stampForSweep('cd/prod/new:release/web', { stamp, state: 'removing' })).toBe('cd/prod/new:release/web')
    expect(stampForSweep(undefined, { stamp, state: 'removing' })).toBe(stamp)
    expect(stampForSweep(undefined, { stamp, state: 'residual' })).toBe(stamp)
    expect(stampForSweep(undefined, { stamp, state: 'active' })).toBeUndefined()
    expect(stampForSweep(undefined, null)).toBeUndefined()
    expect(ownedBy({ release: 'web', stamp }, 'prod')).toBe('edge')
  })
})

describe('applications that a sweep emptied', () => {
  const found = sweep([app('edge', ['web', 'kept'])], [owned('a', 'gone'), owned('b', 'gone'), owned('kept', 'gone')])
  const ends = (a: ReleaseOutcome | null, b: ReleaseOutcome | null): unknown =>
    emptiedBy(
      found.candidates,
      found.spared,
      new Map(Object.entries({ 'uid-a': a, 'uid-b': b }).flatMap(([k, v]) => (v === null ? [] : [[k, v]]))),
    )

  it('count as pruned only when all their releases are gone', () => {
    expect(ends('gone', 'gone')).toEqual({ pruned: ['gone'], residual: [], orphaned: [] })
    for (const other of ['failed', 'under-way', null] as const)
      expect(ends('gone', other)).toEqual({ pruned: [], residual: [], orphaned: ['gone'] })
  })

  it('are residual, not pruned, if something could not be deleted', () => {
    expect(ends('gone', 'residual')).toEqual({ pruned: [], residual: ['gone'], orphaned: [] })
  })

  it('do not count as pruned if a release was spared as doubtful, or if they are back in the app set', () => {
    const doubtful = sweep([app('edge', ['web'])], [owned('a', 'gone'), owned('b', 'gone', { doubts: ['x'] })])
    const all = new Map<string, ReleaseOutcome>([['uid-a', 'gone']])
    expect(emptiedBy(doubtful.candidates, doubtful.spared, all)).toEqual({ pruned: [], residual: [], orphaned: ['gone'] })
    const back = sweep([app('gone', ['b'])], [owned('a', 'gone'), owned('b', 'gone')])
    expect(emptiedBy(back.candidates, back.spared, all)).toEqual({ pruned: [], residual: [], orphaned: [] })
  })
})
