import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  capSeconds,
  defaultIdleSeconds,
  defaultTtlSeconds,
  expiresAt,
  downtimeExtension,
  hardEnd,
  isExpired,
  normaliseSeconds,
} from '../../src/model/lease/clocks.ts'
import { mentions } from '../support/mentions.ts'
import { anyNumber, clocks, time } from './arbitraries.ts'

describe('the TTL and idle timeout of a lease', () => {
  it('expire it at the earlier of createdAt + ttl and lastTouchedAt + idle', () => {
    fc.assert(
      fc.property(clocks, (own) => {
        const end = expiresAt(own)
        expect([own.createdAt + own.ttlSeconds * 1000, own.lastTouchedAt + own.idleSeconds * 1000]).toContain(end)
        expect(end).toBeLessThanOrEqual(own.createdAt + own.ttlSeconds * 1000)
        expect(end).toBeLessThanOrEqual(own.lastTouchedAt + own.idleSeconds * 1000)
      }),
    )
  })

  it('never let a heartbeat or idle timeout extend it past createdAt + ttl', () => {
    fc.assert(
      fc.property(clocks, time, fc.integer({ min: 1, max: capSeconds }), (own, lastTouchedAt, idleSeconds) => {
        expect(expiresAt({ ...own, lastTouchedAt, idleSeconds })).toBeLessThanOrEqual(hardEnd(own))
      }),
    )
  })

  it('never let a later heartbeat shorten it', () => {
    fc.assert(
      fc.property(clocks, fc.nat(), (own, later) => {
        expect(expiresAt({ ...own, lastTouchedAt: own.lastTouchedAt + later })).toBeGreaterThanOrEqual(expiresAt(own))
      }),
    )
  })

  it('expire it exactly at its expiry time, and not a millisecond earlier', () => {
    fc.assert(
      fc.property(time, (end) => {
        expect([isExpired(end, end - 1), isExpired(end, end), isExpired(end, end + 1)]).toEqual([false, true, true])
      }),
    )
  })
})

describe('seconds that a client sends', () => {
  it('always become an integer from 1 s to a day', () => {
    fc.assert(
      fc.property(anyNumber, (value) => {
        const { seconds } = normaliseSeconds('ttlSeconds', value, defaultTtlSeconds)
        expect(Number.isInteger(seconds)).toBe(true)
        expect(seconds).toBeGreaterThanOrEqual(1)
        expect(seconds).toBeLessThanOrEqual(capSeconds)
      }),
    )
  })

  it.each([null, undefined, 0, -0, -1, -86_400, Number.NaN, Infinity, -Infinity])(
    '%s gives the default without a warning, and never means unlimited',
    (value) => {
      expect(normaliseSeconds('ttlSeconds', value, defaultTtlSeconds)).toEqual({ seconds: 5400, warning: null })
      expect(normaliseSeconds('idleTimeoutSeconds', value, defaultIdleSeconds)).toEqual({ seconds: 1800, warning: null })
    },
  )

  it.each([
    [0.0001, 1],
    [0.999, 1],
    [1, 1],
    [1.999, 1],
    [60, 60],
    [89.5, 89],
    [86_399.9, 86_399],
    [86_400, 86_400],
  ])('%d becomes %d: fractions are truncated, to at least 1', (value, seconds) => {
    expect(normaliseSeconds('ttlSeconds', value, defaultTtlSeconds)).toEqual({ seconds, warning: null })
  })

  it.each([86_400.5, 86_401, 1e12, Number.MAX_VALUE])('%d is capped with a warning', (value) => {
    expect(normaliseSeconds('idleTimeoutSeconds', value, defaultIdleSeconds)).toEqual({
      seconds: 86_400,
      warning: mentions('idleTimeoutSeconds', String(value), '86400'),
    })
  })
})

describe('downtime does not count as idle time', () => {
  const now = Date.UTC(2026, 5, 1, 12)

  it('after an hour of downtime, deadlines within it move to two minutes from now', () => {
    expect(downtimeExtension(now - 3_600_000, now)).toEqual({ from: now - 3_600_000, to: now + 120_000, until: now + 120_000 })
  })

  it('a deadline shortly after the gap, which a lost heartbeat would have moved, moves too, but a later one does not', () => {
    expect(downtimeExtension(now - 30_000, now)).toEqual({ from: now - 30_000, to: now + 30_000, until: now + 120_000 })
  })

  it.each([
    ['there was never a mark', null],
    ['the mark is at the current time', now],
    ['the mark is in the future', now + 1],
  ])('nothing moves when %s', (_what, mark) => {
    expect(downtimeExtension(mark, now)).toBeNull()
  })

  it('a deadline before the last mark never moves, and none moves to an earlier time', () => {
    fc.assert(
      fc.property(time, fc.nat({ max: 10 * 86_400_000 }), (mark, gap) => {
        const moved = downtimeExtension(mark, mark + gap)
        if (moved === null) {
          expect(gap).toBe(0)
          return
        }
        expect(moved.from).toBe(mark)
        expect(moved.to).toBeLessThanOrEqual(moved.until)
        expect(moved.until).toBe(mark + gap + 120_000)
      }),
    )
  })
})
