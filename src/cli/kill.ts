/** `leasehold kill ID`: stops the lease's detached command. */
import type { Command } from 'commander'
import { recordEnd, stopDetached } from '../box/detached/index.ts'
import { noDetachedCommand, useBox } from './leasing/use-box.ts'
import { withConnectTimeout } from './run.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Stop the command that "leasehold run --detach" started: send SIGTERM to it and to what it left running, and SIGKILL after 10 s. The lease and ' +
        'the output stay; "leasehold stop" releases the lease.',
    )
    .argument('<id|slug>')
  withJson(withConnection(withConnectTimeout(command)))
  examples(command, 'kill brave-otter')
  act(command, (flags, id = '') =>
    useBox(cli, flags, id, 'read', async ({ context, connection, signal }) => {
      const { killed, detached } = await stopDetached(context, connection, signal)
      if (detached === null) return noDetachedCommand(connection.lease)
      await recordEnd(context, connection, detached, signal)
      const { program, job = null, ended } = detached
      const status = ended ? `exit status ${ended.exitStatus}` : 'no exit status'
      const result = { leaseID: connection.lease.id, program, job, killed, exitStatus: ended?.exitStatus ?? null }
      cli.show(flags, result, () =>
        killed ? `Stopped ${job ?? program} (${status}).\n` : `${job ?? program} had already ended (${status}).\n`,
      )
    }),
  )
}
