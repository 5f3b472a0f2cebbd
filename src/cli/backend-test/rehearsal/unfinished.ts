/** Finds the rehearsals that still have a folder, without loading the engine. */
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Settings } from '../../../model/settings/config.ts'
import type { DoctorCheck } from '../../../model/wire/index.ts'
import { messageOf } from '../../support/errors.ts'

export const rehearsalsFolder = ({ data }: Settings): string => join(data.value, 'rehearsals')

export const rehearsalIds = (settings: Settings): string[] => {
  const folder = rehearsalsFolder(settings)
  return existsSync(folder) ? readdirSync(folder).filter((name) => /^[0-9a-f]{12}$/.test(name)) : []
}

/** No other command shows a rehearsal's machines, because they belong to its own installation. */
export const rehearsalChecks = (settings: Settings): DoctorCheck[] => {
  const remedy = 'run "leasehold backend test local --cleanup", which covers every backend and leaves a running test alone'
  const warning = (message: string): DoctorCheck[] => [{ name: 'backend test', level: 'warning', message, remedy }]
  try {
    return rehearsalIds(settings).length === 0 ? [] : warning('a test with --full has not finished, so its machines may still exist')
  } catch (error) {
    return warning(`cannot look for unfinished tests: ${messageOf(error)}`)
  }
}
