import { expect, it } from 'vitest'
import { nextPlacement } from '../../src/model/provision/machine.ts'
import { withSpotRules } from '../../src/model/provision/spot.ts'

/** The placements that an instance tries while each is rejected with the next code. */
const tried = (codes, { hasFallback = true, choice = { market: 'spot' }, isRemembered = false } = {}) => {
  const placements = ['a', 'b'].map((location) => ({ location, choice }))
  const rejected = []
  for (;;) {
    const next = nextPlacement(
      withSpotRules(placements, rejected, { hasFallback, hasOneSpotQuota: true }),
      rejected,
      isRemembered ? placements : [],
    )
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
  expect(tried(['capacity'], { hasFallback: false })).toBe('a spot, b spot')
  expect(tried(['image_unknown'])).toBe('a spot, b spot')
  expect(tried(['capacity'], { choice: {} })).toBe('a plain, b plain')
})

it('tries no other spot placement in an account without spot', () => {
  expect(tried(['spot_unavailable', 'capacity', 'capacity'])).toBe('a spot, a on-demand, b on-demand')
  expect(tried(['spot_unavailable'], { hasFallback: false })).toBe('a spot')
})

it.each([
  ['quota', { hasFallback: true, hasOneSpotQuota: true }, 'b large'],
  ['quota', { hasFallback: true, hasOneSpotQuota: false }, 'a small'],
  ['quota', { hasFallback: false, hasOneSpotQuota: true }, 'a small'],
  ['capacity', { hasFallback: true, hasOneSpotQuota: true }, 'a small'],
])('follows a spot refusal for %s, with %j, by %s', (code, rules, expected) => {
  const placements = ['a', 'b'].flatMap((location) => ['large', 'small'].map((type) => ({ location, choice: { type, market: 'spot' } })))
  const rejected = [{ ...placements[0], code }]
  const { location, choice } = nextPlacement(withSpotRules(placements, rejected, rules), rejected, [])
  expect(`${location} ${choice.type}`).toBe(expected)
})
