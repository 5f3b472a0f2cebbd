/** Suites that need a real service. The quick tier skips them. The other tiers fail them if the service is missing. */
import { describe, it } from 'vitest'
import { tier } from '../tiers.ts'

export type Suite = (title: string, body: () => void) => void

/**
 * Returns `describe` if the suite can run, otherwise a suite of one test that is skipped or fails and names the package to install.
 * @example serviceOr('PostgreSQL', inject('postgres').url !== null, 'apt-get install postgresql')('the store', () => {…})
 */
export const serviceOr = (name: string, available: boolean, install: string): Suite => {
  if (tier !== 'quick' && available) return (title, body) => void describe(title, body)
  return (title) =>
    void describe(title, () => {
      it.skipIf(tier === 'quick')(`needs ${name}`, () => {
        throw new Error(`install it with: ${install}`)
      })
    })
}

/** Returns `suite` in the release tier, and otherwise one that skips its tests. */
export const forRelease = (suite: Suite): Suite =>
  tier === 'release' ? suite : (title) => void describe(title, () => it.skip('runs in the release tier', () => {}))
