/** Finds a backend's settings on this computer. A coordinator's API masks them, so it cannot supply them. */
import { join } from 'node:path'
import { findCoordinator } from '../../../leasing/session.ts'
import { errorText } from '../../../lib/redact.ts'
import type { Settings } from '../../../model/settings/config.ts'
import { parseBackends } from '../../../model/settings/declared.ts'
import type { Config } from '../../../providers/contract.ts'
import { peekBackends } from '../../../store/peek-backends.ts'
import { databaseFile } from '../../../store/sqlite/backup.ts'
import { CliError, usageError } from '../../support/errors.ts'

export interface LocalBackend {
  provider: string
  config: Config
  /** The recorded account. Null if none is recorded yet. */
  scope: string | null
  /** Where the settings were found. */
  origin: string
  /** The folder of the installation that has the backend. */
  boxesFolder: string
}

/** The providers of the backends that `run` creates by itself and that need no account, by the backend's name. */
const builtInProviders = new Map([
  ['local', 'process'],
  ['docker', 'docker'],
])

/** Prefers the backend that the plain test would use. @throws CliError if this computer has no settings for it */
export const findLocalBackend = async (settings: Settings, name: string, isDirect: boolean): Promise<LocalBackend> => {
  const { data, databaseUrl, backends, project } = settings
  const pick = <T extends { name: string; project: string }>(all: T[]): T | undefined =>
    all.find((one) => one.name === name && one.project === (project.value ?? one.project))
  const stored = async (boxesFolder: string, url: string | null): Promise<LocalBackend | undefined> => {
    const origin = url === null ? databaseFile(boxesFolder) : `the database of ${databaseUrl.origin}`
    const rows = await peekBackends(url ?? origin).catch((error: unknown) => {
      throw new CliError(`cannot read the backends in ${origin}: ${errorText(error)}`)
    })
    const row = pick(rows)
    return row && { ...row, config: JSON.parse(row.config) as Config, origin, boxesFolder }
  }
  const ofDirectMode = (): Promise<LocalBackend | undefined> => stored(join(data.value, 'direct'), null)
  const ofCoordinator = async (): Promise<LocalBackend | undefined> => {
    const declared = pick(parseBackends(backends.value))
    const applied = await stored(data.value, databaseUrl.value)
    return applied ?? (declared && { config: {}, ...declared, scope: null, origin: backends.origin, boxesFolder: data.value })
  }
  for (const source of isDirect || findCoordinator(settings) === null ? [ofDirectMode, ofCoordinator] : [ofCoordinator, ofDirectMode]) {
    const found = await source()
    if (found) return found
  }
  const provider = builtInProviders.get(name)
  if (provider) return { provider, config: {}, scope: null, origin: 'the defaults', boxesFolder: data.value }
  throw usageError(
    `--full needs the settings of backend "${name}", and this computer has none. Check the name with "leasehold backend list". For a remote coordinator's backend, run the test on that coordinator's host. Or add the backend here with "leasehold backend add NAME --direct --provider PROVIDER"`,
  )
}
