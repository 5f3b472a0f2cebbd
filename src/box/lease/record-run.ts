/** Reports a command to the coordinator's event feed. Its arguments and output are never sent. */
import { leasePath } from '../../client/leases.ts'
import type { RunReport } from '../../model/wire/runs.ts'
import type { Cli } from '../../cli/support/cli.ts'
import { messageOf } from '../../cli/support/errors.ts'
import { ApiError, type Client } from '../../cli/support/http.ts'

/** The file name alone. A command that was quoted as one word, such as `TOKEN=x make`, is cut where its arguments begin. */
export const programName = ([first = '']: readonly string[]): string =>
  (first.split(/[\s=]/)[0]?.split('/').at(-1) ?? '').replaceAll(/[^\w.+@-]/g, '_').slice(0, 100) || 'unknown'

/** Never throws and is not retried, so that it neither changes the command's status nor delays the release for long. */
export const recordRun = async (cli: Cli, client: Client, leaseID: string, body: RunReport): Promise<void> => {
  await client.call('POST', `${leasePath(leaseID)}/runs`, { body, deadlineMs: 3000 }).catch((error: unknown) => {
    // An older coordinator has no such route.
    if (!(error instanceof ApiError && error.status === 404)) cli.warn(`the command was not recorded as an event: ${messageOf(error)}`)
  })
}
