import fc from 'fast-check'
import { expect, it } from 'vitest'
import { iso } from '../../src/lib/iso-time.ts'

it('formats every time as Date does', () => {
  const times = fc.oneof(fc.integer({ min: -8e15, max: 8e15 }), fc.double({ min: 1.7e12, max: 1.8e12, noNaN: true }))
  fc.assert(
    fc.property(times, (ms) => iso(ms) === new Date(ms).toISOString()),
    { numRuns: 5000, examples: [[0], [-1], [86_399_999], [86_400_000]] },
  )
  expect(() => iso(Number.NaN)).toThrow(RangeError)
})
