/** The paths that a written timer depends on, and `doctor`'s check of them. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { messageOf } from '../support/errors.ts'

export const timerFolder = (data: string): string => join(data, 'timer')

/** A JSON array. */
export const pathsFile = (data: string): string => join(timerFolder(data), 'paths.json')

/** Folders of `npx` and its kin, of version managers, and of one Homebrew version. */
const temporaryFolder = /^(\/private)?\/(tmp|var\/tmp|var\/folders)\/|\/(_npx|dlx|\.?(nvm|fnm|volta|asdf|nodenv|mise)|Cellar)\//

export const isTemporary = (path: string): boolean => temporaryFolder.test(path)

/** Empty if no timer was written. */
export const timerChecks = (data: string): DoctorCheck[] => {
  if (!existsSync(pathsFile(data))) return []
  const name = 'cleanup timer'
  const remedy = 'run "leasehold init --timer" again, and the commands that it prints'
  try {
    const gone = (JSON.parse(readFileSync(pathsFile(data), 'utf8')) as string[]).filter((path) => !existsSync(path))
    if (gone.length > 0) return [{ name, level: 'error', message: `the timer cannot run without ${gone.join(' and ')}`, remedy }]
    return [{ name, level: 'ok', message: `the paths in ${timerFolder(data)} exist; whether it is enabled was not checked`, remedy: null }]
  } catch (error) {
    return [{ name, level: 'warning', message: `cannot read ${pathsFile(data)}: ${messageOf(error)}`, remedy }]
  }
}
