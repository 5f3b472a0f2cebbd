/** Finds the rehearsals that still have a folder, without loading the engine. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Settings } from '../../../model/settings/config.ts'
import type { DoctorCheck } from '../../../model/wire/index.ts'
import { messageOf } from '../../support/errors.ts'

export const rehearsalsFolder = ({ data }: Settings): string => join(data.value, 'rehearsals')

export const rehearsalIds = (settings: Settings): string[] => {
  const folder = rehearsalsFolder(settings)
  return existsSync(folder) ? readdirSync(folder).filter((name) => /^[0-9a-f]{12}$/.test(name)) : []
}

/** The file in a rehearsal's folder that names the tested backend. Older versions wrote none. */
export const backendFile = 'backend'

const testedBackend = (folder: string): string | undefined => {
  const file = join(folder, backendFile)
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined
}

const warning = (message: string, backend = 'local'): DoctorCheck => ({
  name: 'backend test',
  level: 'warning',
  message,
  remedy: `run "leasehold backend test ${backend} --cleanup", which covers every backend and leaves a running test alone`,
})

/** No list has a rehearsal's machines, because they belong to its own installation. */
export const rehearsalChecks = (settings: Settings): DoctorCheck[] => {
  try {
    const backends = new Set(rehearsalIds(settings).map((id) => testedBackend(join(rehearsalsFolder(settings), id))))
    return [...backends].map((backend) =>
      warning(`a test ${backend ? `of backend ${backend} ` : ''}with --full has not finished, so its machines may still exist`, backend),
    )
  } catch (error) {
    return [warning(`cannot look for unfinished tests: ${messageOf(error)}`)]
  }
}
