import { describe, expect, it } from 'vitest'
import { absenceCountsFrom } from '../../src/model/provision/absence.ts'

describe('a not-found', () => {
  const deadlineAt = 60_000
  it('counts six visibility windows after the latest end of the create', () => {
    expect(absenceCountsFrom({ deadlineAt, knownAt: null }, 10)).toBe(120_000)
  })
  it('counts earlier, never later, if the identity was recorded before the deadline', () => {
    expect(absenceCountsFrom({ deadlineAt, knownAt: 5_000 }, 10)).toBe(65_000)
    expect(absenceCountsFrom({ deadlineAt, knownAt: 900_000 }, 10)).toBe(120_000)
  })
  it('counts at once on a provider without a consistency window', () => {
    expect(absenceCountsFrom({ deadlineAt, knownAt: null }, 0)).toBe(0)
  })
})
