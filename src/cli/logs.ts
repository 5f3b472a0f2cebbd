/** `leasehold logs ID`: the output of the lease's detached command, read from its box. */
import { posix } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { outputReader, readExisting, warnOfGaps } from '../box/detached/follow.ts'
import { recordEnd } from '../box/detached/index.ts'
import { inspectDetached, subfolderOf } from '../box/detached/inspect.ts'
import { findOpenDownloads } from '../box/detached/open-files.ts'
import { noteRead } from '../box/detached/record.ts'
import { type DetachedResult, readStoppedDetached } from '../box/detached/stopped.ts'
import { defaultConnectMs } from '../box/login.ts'
import { readServiceLog } from '../box/services.ts'
import { withStoppedShell } from '../box/stopped-copy.ts'
import { replacedWarning } from '../box/transfer/report.ts'
import { leasePath } from '../client/leases.ts'
import { thenDelete, type JobBox } from '../leasing/collect.ts'
import { attachLease, type LeaseHandle } from '../leasing/handle.ts'
import { runningSource } from '../leasing/run/return.ts'
import { warnReaderBeforeTtl } from '../leasing/ttl-warning.ts'
import { adviseFormerBox } from '../leasing/work-tree.ts'
import { formatDuration } from '../lib/duration.ts'
import { copyAdvice } from '../model/lease/stopped.ts'
import { thisTree } from '../model/lease/tree-name.ts'
import type { Access, AccessAnswer, LeaseView } from '../model/wire/index.ts'
import { holderOf } from './leasing/box-context.ts'
import { finishJob, type JobOptions, releaseJob } from './leasing/end-job.ts'
import { noDetachedCommand, useBox, type UsedBox } from './leasing/use-box.ts'
import { ownFailure, withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { examples, wholeNumber, withConnection, withJson } from './support/options.ts'
import { withDownloadOptions } from './transfer/flags.ts'
import { readTransfer } from './transfer/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description('Print the output of the command that "leasehold run --detach" started in a lease. The box keeps its last 12 to 20 MB.')
    .argument('<id|slug>')
    .option('--service <name>', "print the log of one of the box's services instead")
    .option('-f, --follow', "print new output until the command ends, and exit with the command's status")
    .option('-n, --tail <lines>', 'start with the last lines instead of all output', wholeNumber(0))
    .option('--stop', 'with --follow, release the lease once the command has ended and its output and downloads are saved')
    .option('-q, --quiet', 'print only the output, warnings and errors')
  withJson(withConnection(withConnectTimeout(withDownloadOptions(command))))
  examples(
    command,
    'logs brave-otter --follow',
    'logs brave-otter --follow --download results --stop',
    'logs brave-otter --tail 50',
    'logs brave-otter --service db',
    'logs brave-otter --tail 0 --json',
  )
  command.addHelpText(
    'after',
    "\nWith --follow, its own failures exit 125, and so does a job that succeeded while another checkout or branch\nchanged the box's files. An interrupt leaves the command running.",
  )
  act(command, async (flags, id = '') => {
    if (flags['follow'] && flags.json) throw usageError('--follow cannot be combined with --json')
    const options: JobOptions = { ...flags, ...readTransfer(flags, cli.io) }
    if (endsJob(flags) && flags['service'] !== undefined) throw usageError('--service cannot be combined with --download or --stop')
    if (endsJob(flags) && !flags['follow']) throw usageError('--download and --stop wait for the end of the command: add --follow')
    if (typeof flags['service'] === 'string') return printServiceLog(cli, flags, id, flags['service'])
    let toRelease: LeaseHandle | undefined
    const finish = async (box: JobBox): Promise<void> => {
      toRelease = await finishJob(cli, options, box)
    }
    const reading = useBox(
      cli,
      flags,
      id,
      'read',
      (box) => finish(runningJob(cli, flags, box)),
      async (handle, access, signal) => finish(await stoppedJob(cli, flags, handle, access, signal)),
    )
    const advised = reading.catch(async (error: unknown) => {
      // The branch's box has no command, which may be in its box from before a rename.
      if (id === thisTree && error instanceof CliError && error.exitCode === exitCodes.notFound)
        error.message += await adviseFormerBox(holderOf(cli, await cli.session(flags), flags))
      throw error
    })
    await (flags['follow'] ? advised.catch(ownFailure) : advised)
    if (toRelease) await releaseJob(cli, options, toRelease)
  })
}

const endsJob = (flags: Flags): boolean => Boolean(flags['stop'] ?? flags['download'])

/** A reader that leaves early is a failure only if something depends on the output. */
const print = async ({ io }: Cli, flags: Flags, output: Buffer): Promise<void> => {
  if (!endsJob(flags) || !io.write) io.out(output)
  else if (output.length > 0) await io.write(output)
}

const printServiceLog = async (cli: Cli, flags: Flags, identifier: string, service: string): Promise<void> => {
  const { follow, tail } = flags as { follow?: true; tail?: number }
  const handle = await attachLease(holderOf(cli, await cli.session(flags), flags), identifier)
  const { lease, holder } = handle
  const { access } = await holder.client.get<AccessAnswer>(`${leasePath(lease.id)}/access`)
  const lines: string[] = []
  const onLine = (line: string): void => (flags.json ? void lines.push(`${line}\n`) : cli.io.out(`${line}\n`))
  const reading = readServiceLog(access, service, { follow, tail, onLine, signal: new AbortController().signal })
  await reading.finally(follow ? warnReaderBeforeTtl(handle) : undefined)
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

const printExisting = async (cli: Cli, flags: Flags, lease: LeaseView, part: DetachedResult): Promise<void> => {
  const tail = flags['tail'] as number | undefined
  const output = tail === undefined ? part.output : lastLines(part.output, tail)
  const facts = {
    leaseID: lease.id,
    program: part.program,
    job: part.job ?? null,
    state: part.state,
    exitStatus: null,
    durationMs: null,
    ...part.ended,
    ...(part.filesReplaced && { filesReplaced: true }),
  }
  if (flags.json) cli.show(flags, { ...facts, output: output.toString() }, () => '')
  else await print(cli, flags, output)
}

/** @param whyLost why a command that no longer runs may have no exit status */
const reportState = (
  cli: Cli,
  flags: Flags,
  lease: LeaseView,
  { program, job, state, isRunning, ended, filesReplaced, isServer }: DetachedResult,
  whyLost: string,
): void => {
  if (filesReplaced) cli.warn(replacedWarning)
  const name = job ?? program
  const lost = `${name} left no exit status, because ${whyLost}`
  if (state === 'lost' && endsJob(flags)) throw new CliError(`${lost}. ${copyAdvice(lease.id)}${thenDelete(lease)}`)
  if (state === 'lost' && flags['follow']) throw new CliError(lost)
  if (state === 'lost') return cli.warn(lost)
  const isDoubtful = filesReplaced && !isServer && ended?.exitStatus === 0
  if (flags['follow']) cli.exitCode = ended && !isDoubtful ? ended.exitStatus : exitCodes.runFailed
  if (flags['quiet'] || flags.json) return
  if (!ended) return cli.say(`${name} is still running`)
  const left = isRunning ? ', but a process that it started is still running' : ''
  cli.say(`${name} exited with status ${ended.exitStatus} after ${formatDuration(ended.durationMs)}${left}`)
}

const printLogs = async (cli: Cli, flags: Flags, { context, connection, signal }: UsedBox): Promise<DetachedResult> => {
  const { follow, connectTimeout = defaultConnectMs } = flags as { follow?: true; connectTimeout?: number }
  const { lease } = connection
  const read = outputReader(context, connection, { signal, patienceMs: follow ? connectTimeout : 0 })
  let part = (await readExisting(read)) ?? noDetachedCommand(context, lease)
  await printExisting(cli, flags, lease, part)
  while (follow && (part.state === 'running' || part.hasMore)) {
    if (!part.hasMore) await sleep(pauseMs, undefined, { signal })
    part = (await read(waitSeconds)) ?? noDetachedCommand(context, lease)
    await print(cli, flags, part.output)
  }
  await recordEnd(context, connection, part, signal)
  noteRead(context, lease, part)
  reportState(cli, flags, lease, part, part.wasRestarted ? 'the box was restarted' : 'the process that watched it has ended')
  return part
}

const runningJob = (cli: Cli, flags: Flags, box: UsedBox): JobBox => ({
  handle: box.handle,
  signal: box.signal,
  follow: () => printLogs(cli, flags, box).finally(flags['follow'] ? warnReaderBeforeTtl(box.handle) : undefined),
  inspect: () => inspectDetached(box.connection, box.signal),
  findOpen: (wanted) => findOpenDownloads(box.connection, wanted, box.signal),
  source: (subfolder) => runningSource(box.connection, subfolder, box.signal),
})

const stoppedJob = async (cli: Cli, flags: Flags, handle: LeaseHandle, access: Access, signal: AbortSignal): Promise<JobBox> => {
  const { holder, lease } = handle
  const part = await readStoppedDetached(lease, access, signal)
  if (part === null) return noDetachedCommand(holder, lease)
  const workingFolder = access.kind === 'docker' ? access.folder : holder.folder
  return {
    handle,
    signal,
    async follow() {
      await printExisting(cli, flags, lease, part)
      warnOfGaps(holder.reporter, part)
      noteRead(holder, lease, part)
      if (part.isRunning && flags['follow'])
        throw new CliError(`lease ${lease.id} has expired, so its command cannot be followed; it may still be running`)
      reportState(cli, flags, lease, part, 'the box stopped before it ended')
      return part
    },
    inspect: () =>
      Promise.resolve({
        commandID: part.id,
        subfolder: subfolderOf(workingFolder, part.folder),
        hasOtherRun: false,
        leftRunning: [],
        beganAt: '',
      }),
    findOpen: () => Promise.resolve([]),
    source: (subfolder) => ({
      box: { lease, access },
      subfolder,
      withShell: (paths, read) =>
        withStoppedShell({ ...holder, access, signal }, { folder: posix.join(workingFolder, subfolder), paths }, read),
    }),
  }
}
