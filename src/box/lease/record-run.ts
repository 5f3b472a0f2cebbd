/** Reports a command to the coordinator's event feed. Its arguments and output are never sent. */
import { messageOf } from '../../client/errors.ts'
import { leasePath } from '../../client/leases.ts'
import type { RunReport } from '../../model/wire/runs.ts'
import type { BoxContext } from '../context.ts'

/** The file name alone. A command that was quoted as one word, such as `TOKEN=x make`, is cut where its arguments begin. */
export const programName = ([first = '']: readonly string[]): string =>
  (first.split(/[\s=]/)[0]?.split('/').at(-1) ?? '').replaceAll(/[^\w.+@-]/g, '_').slice(0, 100) || 'unknown'

/**
 * Never throws and is not retried, so that it neither changes the command's status nor delays the release for long.
 * @returns false if the event is missing and a later report may succeed
 */
export const recordRun = async ({ client, reporter }: BoxContext, leaseID: string, body: RunReport): Promise<boolean> => {
  try {
    await client.call('POST', `${leasePath(leaseID)}/runs`, { body, deadlineMs: 3000 })
    return true
  } catch (error) {
    reporter.warn(`the command was not recorded as an event: ${messageOf(error)}`)
    return false
  }
}
