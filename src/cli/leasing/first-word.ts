/** `docker run` and `kubectl exec` take a name before the command, which `run` reads as the program. It may be one, so this only warns. */
import type { BoxContext } from '../../box/context.ts'
import { getLease } from '../../box/lease/get.ts'
import { hasEnded } from '../../client/leases.ts'
import type { Cli } from '../support/cli.ts'

export const hintAtFirstWord = async (cli: Cli, { client, claims }: BoxContext, [first = '', second]: readonly string[]): Promise<void> => {
  const problem = `"${first}" will run as a program in a new box`
  if (/^\w[\w./-]*:[\w.-]+$/.test(first)) return cli.warn(`${problem}; for an image, use "leasehold run --image ${first} -- COMMAND"`)
  // An ordinary command line must not cost a request.
  if (second !== '--' && !claims.list().claims.some(({ slug, leaseID }) => slug === first || leaseID === first)) return
  const lease = await getLease(client, first, undefined, AbortSignal.timeout(5000)).catch(() => null)
  if (lease && !hasEnded(lease)) cli.warn(`${problem}; for the lease of that name, use "leasehold run --id ${first} -- COMMAND"`)
}
