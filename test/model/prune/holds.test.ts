import { describe, expect, it } from 'vitest'
import { holdReasons, judge, type HoldReason, type Judged } from '../../../src/model/prune/holds.ts'

const planned: Judged = {
  application: 'edge',
  state: 'active',
  clusterId: 'A',
  specHash: 's1',
  resolved: 'c1',
  declared: ['web'],
  declaredFrom: { clusterId: 'A', specHash: 's1', commit: 'c1' },
}

describe('what is left over', () => {
  it('may be judged where each application was planned as it is now, also long ago and by another process (prune R30)', () => {
    expect(judge([planned, { ...planned, application: 'shop', declared: [] }])).toEqual({
      heldBy: [],
      desired: [
        { application: 'edge', clusterId: 'A', releases: ['web'] },
        { application: 'shop', clusterId: 'A', releases: [] },
      ],
    })
    expect(judge([])).toEqual({ heldBy: [], desired: [] })
  })

  const cases: Record<HoldReason, Partial<Judged>[]> = {
    leaving: [{ state: 'draining' }, { state: 'draining', declaredFrom: null }],
    'never-planned': [{ state: 'waiting' }, { declared: null, declaredFrom: null }],
    changed: [{ specHash: 's2' }],
    moved: [{ clusterId: 'B' }, { clusterId: null }],
    unresolved: [{ resolved: null }],
    'new-commit': [{ resolved: 'c2' }],
  }
  it.each(holdReasons)(
    'is held by one that is %s, named with why and where; the others’ lists go on counting (prune R20, R21, R22, R30)',
    (reason) => {
      for (const changed of cases[reason]) {
        const one = { ...planned, ...changed, application: 'zoo' }
        const { heldBy, desired } = judge([one, planned])
        expect(heldBy).toMatchObject([{ application: 'zoo', reason, clusterId: one.clusterId }])
        expect(heldBy[0]?.why).toMatch(/^[a-z]/)
        expect(desired).toEqual([
          { application: 'zoo', clusterId: one.clusterId, releases: null },
          { application: 'edge', clusterId: 'A', releases: ['web'] },
        ])
      }
    },
  )

  it('is held by each of several, by name', () => {
    const names = judge(['b', 'c', 'a'].map((application) => ({ ...planned, application, resolved: null }))).heldBy.map(
      (one) => one.application,
    )
    expect(names).toEqual(['a', 'b', 'c'])
  })
})
