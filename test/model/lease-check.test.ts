import { expect, it } from 'vitest'
import { decideCheck, type CheckFacts } from '../../src/model/lease/check.ts'

const first: CheckFacts = { askedAt: 100_000, countsFrom: 100_000, notFoundSince: null, visibilitySeconds: 30 }
const second: CheckFacts = { ...first, notFoundSince: 100_000, askedAt: 130_000 }
const tooNew: CheckFacts = { ...first, askedAt: 99_999 }

it.each([
  ['a machine that is present again', 'present', second, 'present'],
  ['a terminated machine, however new', 'terminated', tooNew, 'lost'],
  ['a failed read after a not-found', 'unknown', second, 'unchanged'],
  ['a not-found while the machine may be too new to be visible', 'not-found', tooNew, 'unchanged'],
  ['a second not-found while it may be too new', 'not-found', { ...second, countsFrom: 130_001 }, 'unchanged'],
  ['the first not-found', 'not-found', first, 'suspect'],
  ['a second not-found 1 ms within the visibility window', 'not-found', { ...second, askedAt: 129_999 }, 'suspect'],
  ['a second not-found one visibility window later', 'not-found', second, 'lost'],
  ['no visibility window, 999 ms later', 'not-found', { ...second, visibilitySeconds: 0, askedAt: 100_999 }, 'suspect'],
  ['no visibility window, 1 s later', 'not-found', { ...second, visibilitySeconds: 0, askedAt: 101_000 }, 'lost'],
] as const)('decides on %s', (_what, read, facts, decision) => {
  expect(decideCheck(read, facts)).toBe(decision)
})
