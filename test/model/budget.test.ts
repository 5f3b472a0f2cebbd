import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  burstOf,
  createShare,
  demands,
  isLimited,
  applyRateReport,
  refilled,
  reserve,
  type Budget,
  type RateReport,
  withRemaining,
} from '../../src/model/budget.ts'

const t0 = 1_780_000_000_000
const throttled = (retryAfterMs: number | null = null): RateReport => ({
  throttled: true,
  retryAfterMs,
  limit: null,
  remaining: null,
  resetMs: null,
})
const headers = (limit: number, remaining: number, resetMs: number): RateReport => ({
  throttled: false,
  retryAfterMs: null,
  limit,
  remaining,
  resetMs,
})

/** Requests one call every 10 ms from `from` on, and counts the grants. */
const spend = (given: Budget, operation: 'create' | 'read' | 'delete', limit: number | null, from: number, ms: number) => {
  let budget = given
  let granted = 0
  for (let at = from; at < from + ms; at += 10) {
    const answer = reserve(budget, operation, 1, limit, at)
    budget = answer.budget
    granted += answer.granted
  }
  return { budget, granted }
}

describe('a budget', () => {
  it('without a limit grants every request and stays unlimited', () => {
    expect(isLimited({}, 'delete', null, t0)).toBe(false)
    expect(reserve({}, 'delete', 10_000, null, t0)).toMatchObject({ granted: 10_000, until: null })
  })

  it('honours the retry delay of the provider, up to an hour', () => {
    const waits = (ms: number) => (applyRateReport({}, 'delete', throttled(ms), 5, t0).delete?.blockedUntil ?? 0) - t0
    expect([waits(600_000), waits(365 * 86_400_000)]).toEqual([600_000, 3_600_000])
  })

  it('with a setting grants that rate over time, and reports when the next call is allowed', () => {
    const { budget, granted } = spend({}, 'create', 10, t0, 60_000)
    expect(granted).toBeGreaterThanOrEqual(600)
    expect(granted).toBeLessThanOrEqual(600 + burstOf(10))
    const refused = reserve(budget, 'create', 1, 10, t0 + 60_000)
    const until = refused.granted === 0 ? refused.until : reserve(refused.budget, 'create', 100, 10, t0 + 60_000).until
    const next = until ?? reserve(reserve(budget, 'create', 100, 10, t0 + 60_000).budget, 'create', 1, 10, t0 + 60_000).until
    expect(next).toBeGreaterThan(t0 + 60_000)
    expect(next).toBeLessThanOrEqual(t0 + 60_000 + 110)
  })

  it('reserves a share for creates that deletes and reads cannot use up', () => {
    const afterReads = spend({}, 'read', 10, t0, 30_000).budget
    const { budget } = spend(afterReads, 'delete', 10, t0 + 30_000, 30_000)
    const at = t0 + 59_995
    expect(reserve(budget, 'delete', 1, 10, at).granted).toBe(0)
    expect(reserve(budget, 'create', 100, 10, at).granted).toBeGreaterThanOrEqual(Math.floor(burstOf(10) * createShare))
    // Negative twin: creates may use all of it.
    const byCreates = spend({}, 'create', 10, t0, 60_000).budget
    expect(reserve(byCreates, 'create', 1, 10, at).granted).toBe(0)
  })

  it.each([
    ['delete', 0.75],
    ['removalRead', 0.75],
    ['read', 0],
  ])('gives %s a share of %d while creates take every free call', (demand, share) => {
    let budget: Budget = {}
    const granted = { create: 0, [demand]: 0 }
    for (let at = t0; at < t0 + 200_000; at += 50)
      for (const one of ['create', demand]) {
        const answer = reserve(budget, one, 100, 4, at)
        budget = answer.budget
        granted[one] += answer.granted
      }
    expect(granted[demand] / 800).toBeCloseTo(share, 1)
    expect(granted.create / 800).toBeCloseTo(1 - share, 1)
  })

  it('halves the rate when throttled, and recovers gradually until it is unlimited', () => {
    const once = applyRateReport({}, 'delete', throttled(), 40, t0)
    expect(once.delete).toMatchObject({ rate: 20, peak: 40, throttles: 1, blockedUntil: t0 + 1000 })
    const twice = applyRateReport(once, 'delete', throttled(), 40, t0 + 5_000)
    expect(twice.delete?.rate).toBeCloseTo(10.5)
    expect(twice.delete?.blockedUntil).toBe(t0 + 7_000)
    const bucket = twice.delete
    if (!bucket) throw new Error('no bucket')
    const rates = [10, 30, 60, 120].map((seconds) => refilled(bucket, t0 + 5_000 + seconds * 1000).rate)
    for (const [i, rate] of rates.entries()) expect(rate).toBeGreaterThan(i === 0 ? 10.5 : (rates[i - 1] ?? 0))
    expect(refilled(bucket, t0 + 600_000).rate).toBeNull()
    expect(isLimited(twice, 'delete', null, t0 + 600_000)).toBe(false)
    // Other classes are not affected.
    expect(isLimited(twice, 'create', null, t0 + 5_000)).toBe(false)
  })

  it('counts throttled responses to concurrent calls as one', () => {
    let budget: Budget = {}
    for (let i = 0; i < 50; i++) budget = applyRateReport(budget, 'read', throttled(), 64, t0 + i)
    expect(budget.read?.throttles).toBe(1)
    expect(budget.read?.rate).toBeCloseTo(32, 0)
  })

  it('pauses for the retry delay of the provider, even with tokens available', () => {
    const budget = applyRateReport({}, 'create', throttled(90_000), 12, t0)
    expect(reserve(budget, 'create', 1, null, t0 + 89_999)).toMatchObject({ granted: 0, until: t0 + 90_000 })
    const after = reserve(budget, 'create', 1, null, t0 + 90_000)
    expect(after.granted).toBe(1)
  })

  it('follows the headers: waits for the reset if no calls remain, spreads a few until then, and ignores many', () => {
    expect(applyRateReport({}, 'read', headers(100, 0, 30_000), 5, t0).read?.blockedUntil).toBe(t0 + 30_000)
    expect(applyRateReport({}, 'read', headers(100, 20, 40_000), 5, t0).read?.rate).toBe(0.5)
    const none: Budget = {}
    expect(applyRateReport(none, 'read', headers(100, 80, 40_000), 5, t0)).toBe(none)
  })

  it('takes unused grants back into the bucket, and repays borrowed calls first', () => {
    const { budget } = spend({}, 'create', 10, t0, 60_000)
    const at = t0 + 60_000
    expect(reserve(budget, 'create', 5, 10, at, 6).granted).toBeGreaterThanOrEqual(5)
    const indebted = reserve(budget, 'create', 1, 10, at, -15)
    expect(indebted.granted).toBe(0)
    expect(indebted.until).toBeGreaterThan(at + 1_400)
  })

  it('never grants more than rate and burst allow, in whatever order classes ask', () => {
    fc.assert(
      fc.property(
        fc.array(
          fc.record({
            operation: fc.constantFrom(...demands),
            most: fc.integer({ min: 1, max: 50 }),
            afterMs: fc.integer({ min: 0, max: 500 }),
          }),
          { maxLength: 200 },
        ),
        fc.integer({ min: 1, max: 50 }),
        (asked, limit) => {
          let budget: Budget = {}
          let now = t0
          let granted = 0
          for (const { operation, most, afterMs } of asked) {
            now += afterMs
            const answer = reserve(budget, operation, most, limit, now)
            budget = answer.budget
            granted += answer.granted
            expect(answer.until === null).toBe(answer.granted > 0)
            const borrowed = burstOf(limit) * (1 - createShare)
            expect(granted).toBeLessThanOrEqual(burstOf(limit) + borrowed + ((now - t0) / 1000) * limit + 1e-6)
          }
        },
      ),
    )
  })
})

it('saves up an account burst, keeps a quarter for creates, and never assumes more than the service has left', () => {
  const granted = (budget, operation, now = 0) => reserve(budget, operation, 1000, 1, now, 0, 200).granted
  expect([granted({}, 'delete'), granted({}, 'create')]).toEqual([150, 200])
  const low = withRemaining({}, 30, 1, 0, 200)
  expect([granted(low, 'delete'), granted(low, 'create'), granted(low, 'read'), granted(low, 'read', 60_000)]).toEqual([30, 20, 0, 30])
  expect(granted(withRemaining(low, 100, 1, 0, 200), 'create')).toBe(20)
})
