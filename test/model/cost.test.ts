import { expect, it } from 'vitest'
import { csv } from '../../src/cli/output/csv.ts'
import { tablePrice } from '../../src/model/cost.ts'

it.each([
  [{ type: 'a', market: 'spot' }, 1],
  [{ type: 'a' }, 3],
  [{ type: 'free' }, 0],
  [{ type: 'constructor' }, 5],
  [{}, 5],
])('finds the table entry for %j', (choice, perHour) => {
  expect(tablePrice({ prices: { 'a/spot': 1, a: 3, free: 0, default: 5 }, currency: 'USD' }, choice)?.perHour).toBe(perHour)
})

it('has no price for a type that the table lacks', () =>
  expect(tablePrice({ prices: { a: 3 }, currency: 'USD' }, { type: 'b' })).toBeNull())

it('writes CSV in which text cannot become a formula or another cell', () => {
  expect(csv([['=1+1', '+a', '-a', ' @a', 'a;=b', 'a-b,"c"', 1.5, null]])).toBe(`"'=1+1","'+a","'-a","' @a","a;'=b","a-b,""c""",1.5,\r\n`)
  expect(csv([['\t=a\r\n=b']])).toMatch(/^"[^=\t\r\n][^\t\r\n]*"\r\n$/)
})
