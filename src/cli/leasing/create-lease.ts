import type { LeaseRequest } from '../../client/create.ts'
import type { AcquireOptions } from '../../leasing/acquire.ts'
import { acquireLease, type LeaseHandle } from '../../leasing/handle.ts'
import type { Holder } from '../../leasing/holder.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'

/** Creates a lease, and shows the provider's steps meanwhile. */
export const acquireWithProgress = (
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
  return cli.waiting(flags, () => printable(shown ?? usual).replace(/^./, (first) => first.toUpperCase()), acquiring)
}
