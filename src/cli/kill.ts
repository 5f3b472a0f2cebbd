/** `leasehold kill ID`: stops the lease's detached command. */
import type { Command } from 'commander'
import { recordEnd, stopDetached } from '../box/detached/index.ts'
import { type DetachedResult, readStoppedDetached } from '../box/detached/stopped.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { noDetachedCommand, requireClaim, useBox } from './leasing/use-box.ts'
import { withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Stop the command that "leasehold run --detach" started: send SIGTERM to it and to what it left running, and SIGKILL after 10 s. The lease and ' +
        'the output stay; "leasehold stop" releases the lease.',
    )
    .argument('<id|slug>')
    .option('--reclaim', "take over the lease's claim from another repository")
  withJson(withConnection(withConnectTimeout(command)))
  examples(command, 'kill brave-otter')
  act(command, (flags, id = '') =>
    useBox(
      cli,
      flags,
      id,
      'read',
      async ({ handle, context, connection, signal }) => {
        await requireClaim(handle, flags)
        const { killed, detached } = await stopDetached(context, connection, signal)
        if (detached === null) return noDetachedCommand(context, connection.lease)
        await recordEnd(context, connection, detached, signal)
        showOutcome(cli, flags, connection.lease, detached, killed ? 'killed' : 'ended')
      },
      async ({ holder, lease }, access, signal) => {
        const detached = (await readStoppedDetached(lease, access, signal)) ?? noDetachedCommand(holder, lease)
        if (detached.isRunning)
          throw new CliError(`lease ${lease.id} has expired, so its command cannot be signalled; it ends when the box stops`)
        showOutcome(cli, flags, lease, detached, 'box-stopped')
      },
    ),
  )
}

const showOutcome = (
  cli: Cli,
  flags: Flags,
  lease: LeaseView,
  { program, job, ended }: DetachedResult,
  outcome: 'killed' | 'ended' | 'box-stopped',
): void => {
  const name = job ?? program
  const status = ended ? `exit status ${ended.exitStatus}` : 'no exit status'
  const texts = {
    killed: `Stopped ${name} (${status}).`,
    ended: `${name} had already ended (${status}). Processes that left its session, such as a daemon, are not ended.`,
    'box-stopped': `${name} had already ended (${status}), and its box has stopped.`,
  }
  const result = { leaseID: lease.id, program, job: job ?? null, killed: outcome === 'killed', exitStatus: ended?.exitStatus ?? null }
  cli.show(flags, result, () => `${texts[outcome]}\n`)
}
