/** In direct mode, a request that names no place gets a process box, which runs commands on this computer. */
import type { Session } from '../../leasing/session.ts'
import { hasUsedRealBox } from '../../leasing/used-boxes.ts'
import type { BackendView } from '../../model/wire/index.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'

/**
 * @param flags of a request for a new or reused lease, with the repository's defaults
 * @returns whether the request falls back to a process box. @throws a usage error if the repository has used real boxes
 */
export const checkFallback = async (cli: Cli, { direct, client, settings }: Session, flags: Flags): Promise<boolean> => {
  if (!direct || process.platform !== 'linux' || ['provider', 'backend', 'fleet'].some((name) => flags[name] !== undefined)) return false
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends')
  if (backends.some(({ isDefault }) => isDefault)) return false
  if (!hasUsedRealBox(settings.data.value, cli.io.folder)) return true
  throw usageError(
    'no provider was chosen. This repository has used boxes before, and the default, process, would run commands on this computer, in your own folder. ' +
      'Pass --provider, such as "--provider docker" or "--provider process", or set "provider" in .leasehold.yml',
  )
}
