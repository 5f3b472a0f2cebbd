/** `leasehold logs ID`: the output of the lease's detached command, read from its box. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { outputReader, readExisting } from '../box/detached/follow.ts'
import { type Detached, recordEnd } from '../box/detached/index.ts'
import { defaultConnectMs } from '../box/login.ts'
import { readServiceLog } from '../box/services.ts'
import { replacedWarning } from '../box/transfer/report.ts'
import { leasePath } from '../client/leases.ts'
import { attachLease } from '../leasing/handle.ts'
import { formatDuration } from '../lib/duration.ts'
import type { AccessAnswer } from '../model/wire/index.ts'
import { holderOf } from './leasing/box-context.ts'
import { noDetachedCommand, useBox, type UsedBox } from './leasing/use-box.ts'
import { ownFailure, withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description('Print the output of the command that "leasehold run --detach" started in a lease. The box keeps its last 12 to 20 MB.')
    .argument('<id|slug>')
    .option('--service <name>', "print the log of one of the box's services instead")
    .option('-f, --follow', "print new output until the command ends, and exit with the command's status")
    .option('-n, --tail <lines>', 'start with the last lines instead of all output', wholeNumber(0))
    .option('-q, --quiet', 'print only the output, warnings and errors')
  withJson(withConnection(withConnectTimeout(command)))
  examples(
    command,
    'logs brave-otter --follow',
    'logs brave-otter --tail 50',
    'logs brave-otter --service db',
    'logs brave-otter --tail 0 --json',
  )
  command.addHelpText('after', '\nWith --follow, its own failures exit 125. An interrupt leaves the command running.')
  act(command, async (flags, id = '') => {
    if (flags['follow'] && flags.json) throw usageError('--follow cannot be combined with --json')
    if (typeof flags['service'] === 'string') return printServiceLog(cli, flags, id, flags['service'])
    const reading = useBox(cli, flags, id, 'read', (box) => printLogs(cli, flags, box))
    await (flags['follow'] ? reading.catch(ownFailure) : reading)
  })
}

const printServiceLog = async (cli: Cli, flags: Flags, identifier: string, service: string): Promise<void> => {
  const { follow, tail } = flags as { follow?: true; tail?: number }
  const { lease, holder } = await attachLease(holderOf(cli, await cli.session(flags), flags), identifier)
  const { access } = await holder.client.get<AccessAnswer>(`${leasePath(lease.id)}/access`)
  const lines: string[] = []
  const onLine = (line: string): void => (flags.json ? void lines.push(`${line}\n`) : cli.io.out(`${line}\n`))
  await readServiceLog(access, service, { follow, tail, onLine, signal: new AbortController().signal })
  cli.show(flags, { leaseID: lease.id, service, output: lines.join('') }, () => '')
}

const waitSeconds = 10
/** Between reads, so that a command that prints all the time does not cause a session for each line. */
const pauseMs = 200

/** Latin-1 maps each byte to one character, so no byte changes. */
const lastLines = (output: Buffer, count: number): Buffer => {
  const lines = output.toString('latin1').split(/(?<=\n)/)
  return Buffer.from(count === 0 ? '' : lines.slice(-count).join(''), 'latin1')
}

const printLogs = async (cli: Cli, flags: Flags, { context, connection, signal }: UsedBox): Promise<void> => {
  const { follow, tail, connectTimeout = defaultConnectMs } = flags as { follow?: true; tail?: number; connectTimeout?: number }
  const read = outputReader(context, connection, { signal, patienceMs: follow ? connectTimeout : 0 })
  const next = async (seconds: number): Promise<Detached> => (await read(seconds)) ?? noDetachedCommand(connection.lease)
  let part = (await readExisting(read)) ?? noDetachedCommand(connection.lease)
  const output = tail === undefined ? part.output : lastLines(part.output, tail)
  const { program, job } = part
  const facts = {
    leaseID: connection.lease.id,
    program,
    job: job ?? null,
    state: part.state,
    exitStatus: null,
    durationMs: null,
    ...part.ended,
    ...(part.filesReplaced && { filesReplaced: true }),
  }
  if (flags.json) cli.show(flags, { ...facts, output: output.toString() }, () => '')
  else cli.io.out(output)
  while (follow && (part.state === 'running' || part.hasMore)) {
    if (!part.hasMore) await sleep(pauseMs, undefined, { signal })
    part = await next(waitSeconds)
    cli.io.out(part.output)
  }
  await recordEnd(context, connection, part, signal)
  if (part.filesReplaced) cli.warn(replacedWarning)
  const { state, ended } = part
  const name = job ?? program
  const lost = `${name} left no exit status, because ${part.wasRestarted ? 'the box was restarted' : 'the process that watched it has ended'}`
  if (state === 'lost' && follow) throw new CliError(lost)
  if (state === 'lost') return cli.warn(lost)
  if (follow) cli.exitCode = ended?.exitStatus ?? exitCodes.runFailed
  if (flags['quiet'] || flags.json) return
  cli.say(ended ? `${name} exited with status ${ended.exitStatus} after ${formatDuration(ended.durationMs)}` : `${name} is still running`)
}
