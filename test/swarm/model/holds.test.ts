import { describe, expect, it } from 'vitest'
import { holdReasons, pruneBlocksOf, type HoldReason, type ApplicationFacts } from '../../../src/swarm/model/holds.ts'

const planned: ApplicationFacts = {
  application: 'edge',
  state: 'active',
  clusterId: 'A',
  specHash: 's1',
  resolved: 'c1',
  declared: ['web'],
  declaredFrom: { clusterId: 'A', specHash: 's1', commit: 'c1' },
}

describe('pruning', () => {
  it('is allowed if every application has a valid plan, even an old one from another process', () => {
    expect(pruneBlocksOf([planned, { ...planned, application: 'shop', declared: [] }])).toEqual({
      blockedBy: [],
      desired: [
        { application: 'edge', clusterId: 'A', releases: ['web'] },
        { application: 'shop', clusterId: 'A', releases: [] },
      ],
    })
    expect(pruneBlocksOf([])).toEqual({ blockedBy: [], desired: [] })
  })

  const cases: Record<HoldReason, Partial<ApplicationFacts>[]> = {
    leaving: [{ state: 'draining' }, { state: 'draining', declaredFrom: null }],
    'never-planned': [{ state: 'waiting' }, { declared: null, declaredFrom: null }],
    changed: [{ specHash: 's2' }],
    moved: [{ clusterId: 'B' }, { clusterId: null }],
    unresolved: [{ resolved: null }],
    'new-commit': [{ resolved: 'c2' }],
  }
  it.each(holdReasons)('is blocked by an application that is %s, with the reason and the Swarm, while other plans stay valid', (reason) => {
    for (const changed of cases[reason]) {
      const one = { ...planned, ...changed, application: 'zoo' }
      const { blockedBy, desired } = pruneBlocksOf([one, planned])
      expect(blockedBy).toMatchObject([{ application: 'zoo', reason, clusterId: one.clusterId }])
      expect(blockedBy[0]?.why).toMatch(/^[a-z]/)
      expect(desired).toEqual([
        { application: 'zoo', clusterId: one.clusterId, releases: null },
        { application: 'edge', clusterId: 'A', releases: ['web'] },
      ])
    }
  })

  it('lists every blocking application, sorted by name', () => {
    const names = pruneBlocksOf(['b', 'c', 'a'].map((application) => ({ ...planned, application, resolved: null }))).blockedBy.map(
      (one) => one.application,
    )
    expect(names).toEqual(['a', 'b', 'c'])
  })
})
