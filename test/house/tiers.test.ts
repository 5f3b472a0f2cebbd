import { globSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { tierPatterns } from '../support/tiers.ts'

const cwd = join(import.meta.dirname, '../..')

/** `{a,b}.ts` becomes `a.ts` and `b.ts`, so that one stale name cannot hide behind another. */
const alternativesOf = (pattern) => {
  const [braces, names] = /\{([^}]*)\}/.exec(pattern) ?? []
  return braces ? names.split(',').flatMap((name) => alternativesOf(pattern.replace(braces, name))) : [pattern]
}

const stale = (patterns) => patterns.flatMap(alternativesOf).filter((pattern) => globSync(pattern, { cwd }).length === 0)

it('has a file for every name in the lists of the tiers', () => {
  expect(stale(tierPatterns)).toEqual([])
})

it('would find a stale name beside a right one', () => {
  expect(stale(['test/house/{tiers,moved}.test.ts'])).toEqual(['test/house/moved.test.ts'])
})
