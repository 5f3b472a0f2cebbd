/** `leasehold logs ID`: the output of the lease's detached command, read from its box. */
import { StringDecoder } from 'node:string_decoder'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { formatDuration } from '../lib/duration.ts'
import { type Detached, type Entered, isFirstToReport, outputStart, readDetached } from '../box/detached/index.ts'
import { explainEnd } from '../box/lease/explain-end.ts'
import { recordRun } from '../box/lease/record-run.ts'
import { useBox, type UsedBox } from './leasing/use-box.ts'
import { hasEnded } from './output/lease-text.ts'
import { ownFailure, withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description('Print the output of the command that "leasehold run --detach" started in a lease. The box keeps its last 12 to 20 MB.')
    .argument('<id|slug>')
    .option('-f, --follow', "print new output until the command ends, and exit with the command's status")
    .option('-n, --tail <lines>', 'start with the last lines instead of all output', wholeNumber(0))
    .option('-q, --quiet', 'print only the output, warnings and errors')
  withJson(withConnection(withConnectTimeout(command)))
  examples(command, 'logs brave-otter --follow', 'logs brave-otter --tail 50', 'logs brave-otter --tail 0 --json')
  command.addHelpText('after', '\nWith --follow, its own failures exit 125. An interrupt leaves the command running.')
  act(command, async (flags, id = '') => {
    if (flags['follow'] && flags.json) throw usageError('--follow cannot be combined with --json')
    const reading = useBox(cli, flags, id, 'read', (box) => printLogs(cli, flags, box))
    await (flags['follow'] ? reading.catch(ownFailure) : reading)
  })
}

const waitSeconds = 10
/** Between reads, so that a command that prints all the time does not cause a session for each line. */
const pauseMs = 200
const mostFailures = 3

/** Each call reads on from the one before, and reconnects if it has to. */
const readerOf = async (cli: Cli, { session, lease, signal, enter }: UsedBox) => {
  const entered: Entered = { entrance: await enter(), leaseID: lease.id, signal }
  let last: Detached | null = null
  const read = async (seconds: number, failures = 0): Promise<Detached | null> => {
    try {
      if (failures > 0) entered.entrance = await enter()
      return await readDetached(entered, last?.next ?? outputStart, seconds)
    } catch (error) {
      signal.throwIfAborted()
      const end = hasEnded(lease) ? null : await explainEnd(session.client, lease, 'ended', Date.now())
      if (end !== null || failures === mostFailures) throw new CliError(end ?? `cannot read the output of ${lease.id}: ${messageOf(error)}`)
      await sleep(pauseMs * 2 ** failures, undefined, { signal })
      return read(seconds, failures + 1)
    }
  }
  const next = async (seconds: number): Promise<Detached> => {
    const part = await read(seconds)
    if (last !== null && part?.id !== last.id) throw new CliError(`the output of ${last.program} was replaced or deleted in the box`)
    if (part === null)
      throw new CliError(
        `lease ${lease.id} (${lease.slug}) has no detached command; start one with "leasehold run --id ${lease.slug} --detach -- COMMAND"`,
        exitCodes.notFound,
      )
    if (part.hasGap) cli.warn('earlier output was deleted, because the box keeps at most 20 MB')
    return (last = part)
  }
  return { entered, next }
}

const lastLines = (text: string, count: number): string =>
  count === 0
    ? ''
    : text
        .split(/(?<=\n)/)
        .slice(-count)
        .join('')

const printLogs = async (cli: Cli, flags: Flags, box: UsedBox): Promise<void> => {
  const { session, lease, signal } = box
  const { entered, next } = await readerOf(cli, box)
  const decoder = new StringDecoder()
  let part = await next(0)
  let output = decoder.write(part.output)
  // A command can write faster than this reads, so the existing output is limited to the box's four segments.
  for (let segments = 1; part.hasMore && segments < 5; segments += 1) output += decoder.write((part = await next(0)).output)
  if (typeof flags['tail'] === 'number') output = lastLines(output, flags['tail'])
  const { program, job } = part
  const facts = { leaseID: lease.id, program, job: job ?? null, state: part.state, exitStatus: null, durationMs: null, ...part.ended }
  cli.show(flags, { ...facts, output }, () => output)
  while (flags['follow'] && (part.state === 'running' || part.hasMore)) {
    if (!part.hasMore) await sleep(pauseMs, undefined, { signal })
    part = await next(waitSeconds)
    cli.io.out(decoder.write(part.output))
  }
  const { state, ended } = part
  const name = job ?? program
  if (ended && (await isFirstToReport(entered).catch(() => false))) await recordRun(cli, session.client, lease.id, { program, job, ended })
  const lost = `${name} no longer runs but left no exit status: it was killed, or the box was restarted`
  if (state === 'lost' && flags['follow']) throw new CliError(lost)
  if (state === 'lost') return cli.warn(lost)
  if (flags['follow']) cli.exitCode = ended?.exitStatus ?? exitCodes.runFailed
  if (flags['quiet'] || flags.json) return
  cli.say(ended ? `${name} exited with status ${ended.exitStatus} after ${formatDuration(ended.durationMs)}` : `${name} is still running`)
}
