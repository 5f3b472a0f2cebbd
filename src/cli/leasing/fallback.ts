/** In direct mode, a request that names no place gets the built-in backend `local`, which runs commands on this computer. */
import type { Session } from '../../leasing/session.ts'
import { hasUsedRealBox, isDefaultChosen } from '../../leasing/used-boxes.ts'
import type { BackendView } from '../../model/wire/index.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'

/** `barred`: the repository has used real boxes, so `process` needs an explicit choice. `none`: the user has chosen the default. */
export const readFallback = async (cli: Cli, { direct, client, settings }: Session): Promise<'none' | 'allowed' | 'barred'> => {
  const data = settings.data.value
  if (!direct || process.platform !== 'linux' || isDefaultChosen(data)) return 'none'
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends')
  if (!backends.some(({ isDefault, name, provider }) => isDefault && name === 'local' && provider === 'process')) return 'none'
  return hasUsedRealBox(data, cli.io.folder) ? 'barred' : 'allowed'
}

/**
 * @param flags of a request for a new or reused lease, with the repository's defaults
 * @returns whether the request falls back to a process box. @throws a usage error if that is barred
 */
export const checkFallback = async (cli: Cli, session: Session, flags: Flags): Promise<boolean> => {
  if (['provider', 'backend', 'fleet'].some((name) => flags[name] !== undefined)) return false
  const fallback = await readFallback(cli, session)
  if (fallback !== 'barred') return fallback === 'allowed'
  throw usageError(
    'no provider was chosen. This repository has used boxes before, and the default, process, would run commands on this computer, in your own folder. ' +
      'Pass --provider, such as "--provider docker" or "--provider process", or set "provider" in .leasehold.yml',
  )
}
