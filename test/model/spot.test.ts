import { expect, it } from 'vitest'
import { nextPlacement } from '../../src/model/provision/machine.ts'
import { withSpotFallback } from '../../src/model/provision/spot.ts'

/** The placements that an instance tries while each is rejected with the next code. */
const tried = (codes, { settings = { spotFallback: true }, choice = { market: 'spot' }, isRemembered = false } = {}) => {
  const placements = ['a', 'b'].map((location) => ({ location, choice }))
  const rejected = []
  for (;;) {
    const next = nextPlacement(withSpotFallback(placements, rejected, settings), rejected, isRemembered ? placements : [])
    if (!next) return rejected.map((one) => `${one.location} ${one.choice.market ?? 'plain'}`).join(', ')
    rejected.push({ ...next, code: codes[rejected.length % codes.length] })
  }
}

it.each([
  [['capacity'], {}],
  [['quota'], {}],
  [['capacity', 'type_unknown'], {}],
  [['capacity'], { isRemembered: true }],
])('tries every placement as spot, and then once on demand, after %j with %j', (codes, options) => {
  expect(tried(codes, options)).toBe('a spot, b spot, a on-demand, b on-demand')
})

it('does not fall back by default, for another cause, or from on-demand', () => {
  expect(tried(['capacity'], { settings: {} })).toBe('a spot, b spot')
  expect(tried(['image_unknown'])).toBe('a spot, b spot')
  expect(tried(['capacity'], { choice: {} })).toBe('a plain, b plain')
})
