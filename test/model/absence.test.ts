import { describe, expect, it } from 'vitest'
import { absenceCountsFrom } from '../../src/model/absence.ts'

describe('a not-found', () => {
  const deadlineAt = 60_000
  it('counts six times the visibility after the create had ended at the latest (decisions, Defaults)', () => {
    expect(absenceCountsFrom({ deadlineAt, knownAt: null }, 10)).toBe(120_000)
  })
  it('counts earlier where its identity was on record before the deadline, and never later for that', () => {
    expect(absenceCountsFrom({ deadlineAt, knownAt: 5_000 }, 10)).toBe(65_000)
    expect(absenceCountsFrom({ deadlineAt, knownAt: 900_000 }, 10)).toBe(120_000)
  })
  it('counts at once where everything is shown at once', () => {
    expect(absenceCountsFrom({ deadlineAt, knownAt: null }, 0)).toBe(0)
  })
})
