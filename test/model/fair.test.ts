import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { fairShares, projectsAFetch, shareAlone } from '../../src/model/pipeline/fair.ts'

const names = fc.uniqueArray(fc.string({ unit: fc.constantFrom('a', 'b', 'c', 'd'), minLength: 1, maxLength: 4 }), { maxLength: 40 })

describe('shares of a fetch', () => {
  it('go to each project in turn, never exceed the free slots, and skip a project that has its share while others wait', () => {
    fc.assert(
      fc.property(
        names,
        fc.integer({ min: 1, max: 100 }),
        fc.integer({ min: 0, max: 400 }),
        fc.array(fc.nat(60)),
        fc.string(),
        (due, free, more, busy, after) => {
          const inWork = new Map(due.map((project, i): [string, number] => [project, busy[i] ?? 0]))
          const capacity = free + more
          const shares = fairShares(due, inWork, free, capacity, after)
          expect(shares.reduce((sum, one) => sum + one.limit, 0)).toBeLessThanOrEqual(free)
          expect(new Set(shares.map((one) => one.project)).size).toBe(shares.length)
          for (const { project, limit } of shares) {
            expect(due).toContain(project)
            expect(limit).toBeGreaterThanOrEqual(1)
            const part = due.length === 1 ? shareAlone(capacity) : Math.max(1, Math.floor(capacity / due.length))
            expect((inWork.get(project) ?? 0) + limit).toBeLessThanOrEqual(part)
          }
        },
      ),
    )
  })

  it('reach every project within the minimum number of fetches, regardless of alphabetical order', () => {
    fc.assert(
      fc.property(names, (due) => {
        const served = new Set<string>()
        let after = ''
        for (let fetch = 0; fetch < Math.ceil(due.length / projectsAFetch); fetch++) {
          const shares = fairShares(due, new Map(), projectsAFetch, 1_000, after)
          for (const { project } of shares) served.add(project)
          after = shares.at(-1)?.project ?? ''
        }
        expect(served).toEqual(new Set(due))
      }),
    )
  })

  it('leave a fifth of the slots free when only one project has work', () => {
    expect(fairShares(['a'], new Map([['a', 350]]), 150, 500, 'a')).toEqual([{ project: 'a', limit: 50 }])
    expect(fairShares(['a'], new Map([['a', 400]]), 100, 500, 'a')).toEqual([])
  })
})
