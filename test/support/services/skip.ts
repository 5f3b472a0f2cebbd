/** Suites that need a real service. The quick run skips them. The full run fails them if the service is missing. */
import { describe, it } from 'vitest'
import { fullRun } from '../full-run.ts'

export type Suite = (title: string, body: () => void) => void

/**
 * Returns `describe` if the suite can run, otherwise a suite of one test that is skipped or fails and names the package to install.
 * @example serviceOr('PostgreSQL', inject('postgres').url !== null, 'apt-get install postgresql')('the store', () => {…})
 */
export const serviceOr = (name: string, available: boolean, install: string): Suite => {
  if (fullRun && available) return (title, body) => void describe(title, body)
  return (title) =>
    void describe(title, () => {
      it.runIf(fullRun)(`needs ${name}`, () => {
        throw new Error(`install it with: ${install}`)
      })
    })
}
