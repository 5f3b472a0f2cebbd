import type { LeaseRequest } from '../../client/create.ts'
import type { AcquireOptions } from '../../leasing/acquire.ts'
import { acquireLease, type LeaseHandle } from '../../leasing/handle.ts'
import type { Holder } from '../../leasing/holder.ts'
import { formatDuration } from '../../lib/duration.ts'
import { isTreeName } from '../../model/lease/tree-name.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'

/** The create itself warns about a box with any other reuse name. */
const warnOfIgnoredIdle = (cli: Cli, { lease, origin }: LeaseHandle, { idleTimeoutSeconds: typed }: LeaseRequest): void => {
  if (origin !== 'reused' || !isTreeName(lease.reuse ?? '') || typed === undefined || typed >= lease.idleTimeoutSeconds) return
  const kept = formatDuration(lease.idleTimeoutSeconds * 1000)
  cli.warn(`--idle was not applied: the box of this work tree (${lease.id}) keeps its longer idle timeout of ${kept}`)
}

/** Creates a lease, and shows the provider's steps meanwhile. */
export const acquireWithProgress = async (
  cli: Cli,
  flags: Flags,
  holder: Holder,
  request: LeaseRequest,
  options: AcquireOptions,
): Promise<LeaseHandle> => {
  let shown: string | undefined
  const show = (progress: string | undefined): void => {
    const step = progress?.split(': ')[0]
    if (step !== undefined && step !== shown?.split(': ')[0]) cli.say(step)
    shown = progress
  }
  const usersImage = flags['isRepositorysImage'] ? undefined : request.machine?.image
  const acquiring = acquireLease(holder, request, { ...options, usersImage, onProgress: flags['quiet'] ? undefined : show })
  // A reused box exists already, and a new one may be running while its services start.
  const awaited = ['the box', ...Object.keys(request.services ?? {})]
  const usual = request.reuse === undefined && awaited.length === 1 ? 'Creating the box' : `Waiting for ${awaited.join(' and ')}`
  const handle = await cli.waiting(flags, () => printable(shown ?? usual).replace(/^./, (first) => first.toUpperCase()), acquiring)
  if (!flags['isRepositorysIdle']) warnOfIgnoredIdle(cli, handle, request)
  return handle
}
