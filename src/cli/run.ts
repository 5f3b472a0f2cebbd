/** `leasehold run -- CMD`: runs a command in a new box, and deletes the box when the command ends. */
import type { Command } from 'commander'
import { hasCode } from '../box/errors.ts'
import { checkSync, type SyncOptions } from '../box/transfer/sync-options.ts'
import { newDownloadFolder } from '../box/tree/pairing.ts'
import { ApiError } from '../client/errors.ts'
import { hasEnded } from '../client/leases.ts'
import { attachLease, leaveIdle } from '../leasing/handle.ts'
import type { Holder } from '../leasing/holder.ts'
import { reportMode } from '../leasing/mode.ts'
import { detachInBox, type PrepareOptions, runInBox, type RunResult, syncBackOnly } from '../leasing/run/index.ts'
import type { Session } from '../leasing/session.ts'
import { wakeIfExpired } from '../leasing/stopped.ts'
import { fetchAdvice, reportEarlierEdits } from '../leasing/unreturned.ts'
import type { Refused } from '../leasing/use.ts'
import { adviseFormerBox, formerBoxOf, withTreeName } from '../leasing/work-tree.ts'
import { formatDuration } from '../lib/duration.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import { stopAdvice } from '../model/lease/stopped.ts'
import { isTreeName, thisTree } from '../model/lease/tree-name.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { endUnusedLease, isUnsaved, leaveRunning, releaseOrKeep, reportSyncBack, type Run } from './leasing/after-run.ts'
import { holderOf } from './leasing/box-context.ts'
import { acquireWithProgress } from './leasing/create-lease.ts'
import { checkFallback } from './leasing/fallback.ts'
import { hintAtFirstWord } from './leasing/first-word.ts'
import { leaseRequest, withLeaseOptions } from './leasing/request.ts'
import { readRunOptions, type RunOptions } from './leasing/run-options.ts'
import { findReused } from './leasing/stop-many.ts'
import { underInterrupts } from './leasing/supervise.ts'
import { findLease } from './leasing/use-box.ts'
import { expectedProvider } from './repo/place.ts'
import { applyRepoFile, type Defaulted, withRepoOptions } from './repo/defaults.ts'
import { missingInstallHint } from './repo/starter.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { asCliError, CliError, exitCodes, messageOf } from './support/errors.ts'
import { catchInterrupts, Interrupted, signalStatus } from './support/interrupts.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'
import { withEnvFiles } from './transfer/env-file.ts'
import { withTransferOptions } from './transfer/flags.ts'

export const withConnectTimeout = (command: Command): Command =>
  command.option('--connect-timeout <duration>', 'how long to wait for a box to accept connections (default 5m)', positiveDuration)

export const define = (command: Command, cli: Cli): void => {
  command
    .usage('[options] (-- <command> | --job <name> --) [arguments...]')
    .argument('[command...]', 'the command and its arguments, after --')
    .passThroughOptions()
    .option('--job <name>', "run this job of .leasehold.yml at the repository's root; arguments are appended to its command")
    .option('-d, --detach', 'start the command, print the lease and return; the lease then lives until its TTL')
    .option('--replace', "let the sync overwrite an uncollected job's files; with --detach, also stop the running command")
    .option('--timeout <duration>', "terminate the command's process group after this time, download, and exit 124", positiveDuration)
    .option('--id <id|slug>', 'run in an existing lease, which is not released afterwards')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('--keep', 'keep a new lease and its box after the command exits, until "leasehold stop"; with a coordinator it also expires')
    .option('--keep-on-failure', 'if the command fails, leave the lease to expire instead of releasing it')
    .option('--no-wait', 'do not wait for the deletion of the box')
    .option('-q, --quiet', 'print only warnings and errors')
  withJson(withConnection(withRepoOptions(withLeaseOptions(withTransferOptions(withConnectTimeout(command))))))
  command.option('--no-install', "skip the file's install command")
  examples(
    command,
    'run -- make test',
    'run --ttl 2h --idle 10m -- sh -c "make && make check"',
    'run --job test',
    'run --reuse dev --sync -- npm test',
    'run --watch --port auto -- npm run dev',
    'run --sync-back -- npx prettier --write .',
    'run --detach --ttl 4h --sync -- make soak',
    'run --id brave-otter --timeout 20m -- make bench',
    'run --id brave-otter --detach --replace --job dev',
    'run --fleet ci -- make test',
    'run --provider docker --image node:24 --sync --env CI=true --download coverage -- npm test',
    'run --sync-git --download "reports/**/*.xml" -- make check',
  )
  command.addHelpText(
    'after',
    "\nExits with the command's status, or:\n  2      invalid usage or input, missing approval, or another repository has claimed the lease\n  124    the command reached --timeout\n  125    run itself failed, the lease, box or connection ended first, or an install, download, --watch or --sync-back failed;\n         also instead of 0, if another checkout or branch changed the box's files meanwhile\n  126    the command is not executable\n  127    the command was not found\n  128+n  the command was terminated by signal n",
  )
  act(command, async (flags, ...words) => {
    const defaulted = await applyRepoFile(cli, 'run', await withEnvFiles(flags, cli), words).catch(ownFailure)
    cli.exitCode = await run(cli, defaulted, 'run')
  })
}

export const run = async (cli: Cli, defaulted: Defaulted, purpose: RunOptions['purpose']): Promise<number> => {
  const { flags } = defaulted
  const options = readRunOptions(defaulted, purpose, cli.io)
  const folder = options.startFolder ?? cli.io.folder
  let opening: Promise<Session> | undefined
  const openSession = (): Promise<Session> => {
    opening ??= cli.session(flags).catch(ownFailure)
    return opening
  }
  // A fetch sends nothing, and the create reports a failed prediction better.
  const sendsTo = async (): Promise<string | undefined> =>
    options.words.length === 0 ? undefined : expectedProvider(await openSession(), flags).catch(() => undefined)
  // Bad input must not cost a box. With an existing one, the work tree is read while the box lists its files.
  const checkTree = async (): Promise<void> => {
    if (options.sync) options.sync.checked = await checkSync({ folder, environment: cli.io.environment }, options.sync, sendsTo)
  }
  const mayReuse = Boolean(flags['reuse']) && options.sync !== null && options.words.length > 0
  if (options.id === undefined && !mayReuse) await checkTree()
  if (options.ports) await (await import('../box/ports/index.ts')).checkExactPorts(options.ports.named)
  const session = await openSession()
  const holder = holderOf(cli, session, flags, folder)
  const runsHere = options.id === undefined && (await checkFallback(cli, session, flags).catch(ownFailure))
  if (runsHere) holder.reporter.info(`the command runs on this computer, in ${folder} (direct mode, provider process)`)
  reportMode(holder, { isChosen: flags['direct'] === true, mayBeWarm: runsHere || options.id !== undefined || Boolean(flags['reuse']) })
  if (options.id === undefined && options.job === undefined) await hintAtFirstWord(cli, holder, options.words)
  await options.approve?.(session)
  const intent = options.reclaim ? 'reclaim' : 'use'
  const interrupts = catchInterrupts()
  try {
    if (options.sync && options.words.length === 0) {
      const id = options.id ?? (await wakeReused(holder, flags, intent))
      return await retrySyncBack({ cli, handle: await findLease(holder, id, 'inspect'), interrupts, options, flags }, options.sync)
    }
    const handle = await (options.id === undefined
      ? acquireWithProgress(cli, flags, holder, leaseRequest(flags, session.settings), {
          intent,
          isForCommand: true,
          installs: options.install !== undefined,
          beforeCreate: mayReuse ? checkTree : undefined,
          signal: interrupts.abortOnNext(),
        })
      : findLease(holder, options.id, purpose))
    const status = await runInLease({ cli, handle, interrupts, options, flags })
    const [first = ''] = options.words
    if (status !== 0 && options.job === undefined && options.jobs?.includes(first))
      cli.say(`"${first}" ran as a program; for the job of that name, use "leasehold run --job ${first}"`)
    return status
  } catch (error) {
    if (options.sync && error instanceof ApiError && error.code === 'lease_expired')
      return ownFailure(await adviseAfterExpiry(holder, options, error))
    if (!(error instanceof Interrupted)) return ownFailure(error)
    cli.say(interruptedText(error.signal))
    return signalStatus(error.signal)
  } finally {
    interrupts.close()
  }
}

/** The error advises a new run, whose sync would replace the edits that a `--sync-back` is to bring. @returns the error to report */
const adviseAfterExpiry = async (holder: Holder, { id, sync }: RunOptions, error: ApiError): Promise<Error> => {
  await reportEarlierEdits(holder)
  const handle = id !== undefined && sync?.back ? await attachLease(holder, id).catch(() => null) : null
  if (!handle?.lease.expired?.wakes) return error
  return new CliError(`lease ${handle.lease.id} has expired, and --id does not start its box again. ${fetchAdvice(holder, handle.lease)}`)
}

/** The id of the lease that has the reuse name. No box is created. */
const wakeReused = async (holder: Holder, flags: Flags, intent: 'use' | 'reclaim'): Promise<string> => {
  const request = await withTreeName(holder, leaseRequest(flags, holder.settings))
  const lease = await findReused(holder, request.reuse ?? '').catch(async (error: unknown) => {
    if (error instanceof CliError && flags['reuse'] === thisTree) error.message += await adviseFormerBox(holder)
    throw error
  })
  await wakeIfExpired(holder, lease, request, intent)
  return lease.id
}

const notFoundStatus = 127

/** A warm run that syncs does not name its lease. With `--id`, the summary of a sync takes that line's place. */
const announceLease = ({ cli, handle, options }: Run, lease: LeaseView): void => {
  const { reporter } = handle.holder
  const isImplied = options.sync !== null && (lease.provider !== 'process' || handle.origin === 'reused')
  if (handle.origin === 'created') reporter.info(`lease ${lease.id} (${lease.slug})`)
  else if (!hasEnded(lease) && !isImplied) reporter.info(`reusing lease ${lease.id} (${lease.slug})`)
  if (lease.accessWarning !== null) cli.warn(lease.accessWarning)
}

const approveAndRun = async (context: Run): Promise<RunResult | Refused> => {
  const { handle, options } = context
  try {
    await options.approve?.(handle.holder, handle.lease)
  } catch (error) {
    if (handle.origin === 'attached') return { kind: 'refused', error }
    throw error
  }
  const prepare: Prepare = {
    ...prepareOptions(options),
    summary: handle.origin === 'created' ? 'always' : 'if-large',
    onTaken: (lease) => announceLease(context, lease),
  }
  return options.detach ? detach(context, prepare) : runToEnd(context, prepare)
}

const failBeforeCommand = async (context: Run, error: unknown): Promise<never> => {
  if (!hasEnded(context.handle.lease)) await endUnusedLease(context, error)
  if (!hasCode(error, 'install_failed')) throw error
  for (const line of error.message.split(/\r?\n/)) context.cli.say(line.replaceAll('\t', '  '))
  throw new CliError('the command was not run, because the install failed; --no-install skips it')
}

const runInLease = async (context: Run): Promise<number> => {
  const { cli, handle, options } = context
  const { holder } = handle
  if (handle.origin === 'attached') warnOfUnusedFlags(context, handle.lease)
  const result = await approveAndRun(context).catch((error: unknown) => failBeforeCommand(context, error))
  if (result.kind === 'refused') throw result.error
  if (options.detach && result.status === 0) return leaveRunning(context, result)
  const lacksFiles = handle.origin === 'created' && options.sync === null && handle.lease.provider !== 'process'
  if (result.status !== 0 && options.job !== undefined && lacksFiles)
    cli.say('the job ran without your files; to send them, add "sync: true" to .leasehold.yml, or pass --sync')
  if (result.status === notFoundStatus && options.sync && !options.install && !options.skipsInstall && handle.lease.provider !== 'process')
    for (const hint of missingInstallHint(repositoryRoot(holder.folder))) cli.say(hint)
  await reportSyncBack(context, result)
  await releaseOrKeep(context, result)
  if (result.endedBy === 'timeout' && result.state !== 'unknown') return exitCodes.timedOut
  const isServer = options.isServer === true || options.watch !== undefined || options.ports !== undefined
  const isDoubtful = result.filesReplaced === true && !isServer
  return (isUnsaved(result) || isDoubtful) && result.status === 0 ? exitCodes.runFailed : result.status
}

const retrySyncBack = async (context: Run, sync: SyncOptions): Promise<number> => {
  const { handle, options, interrupts } = context
  const syncedBack = await syncBackOnly(handle, { ...prepareOptions(options), sync, signal: interrupts.abortOnNext() })
  await leaveIdle(handle)
  await reportSyncBack(context, { syncedBack, lease: handle.lease })
  if (syncedBack.state !== 'saved') return exitCodes.runFailed
  // With other options or on another branch, a reuse name means another box than the one with the edits.
  const elsewhere = options.id === undefined && syncedBack.edits === 'saved' ? await reportEarlierEdits(handle.holder) : []
  const isEmptyTreeFetch = options.id === undefined && syncedBack.changes === 0 && isTreeName(handle.lease.reuse ?? '')
  const former = isEmptyTreeFetch ? await formerBoxOf(handle.holder).catch(() => null) : null
  if (former) handle.holder.reporter.notice(former.text)
  if (elsewhere.length > 0 && syncedBack.changes === 0) return exitCodes.runFailed
  if (handle.lease.reuse === undefined && syncedBack.edits === 'saved')
    handle.holder.reporter.info(`the box still exists; delete it with ${stopAdvice(handle.lease)}`)
  return exitCodes.ok
}

type Prepare = Omit<PrepareOptions, 'signal'>

const prepareOptions = (options: RunOptions): Prepare => ({
  words: options.words,
  variables: options.variables,
  hasEnvFile: options.envFrom !== undefined,
  job: options.job,
  sync: options.sync,
  install: options.install,
  replacesEdits: options.replace,
  claim: options.reclaim ? 'reclaim' : 'use',
  renewal: options.idleSeconds === undefined ? {} : { idleTimeoutSeconds: options.idleSeconds },
  connectTimeoutMs: options.connectTimeout,
  failedSetup: options.purpose === 'inspect' ? 'warn' : 'fail',
})

const interruptedText = (signal: NodeJS.Signals): string => `the run was interrupted by ${signal}`

/** A command that handles the signal chooses its own status, so `--quiet` then adds nothing to its output. */
const reportInterrupt = ({ cli, handle, interrupts }: Run, result: RunResult): void => {
  const signal = interrupts.first()
  if (signal === null) return
  if (result.status === signalStatus(signal) || isUnsaved(result)) cli.say(interruptedText(signal))
  else if (result.status !== 0) handle.holder.reporter.info(interruptedText(signal))
}

const runToEnd = async (context: Run, prepare: Prepare): Promise<RunResult | Refused> => {
  const { cli, handle, options, interrupts } = context
  const { downloads: paths, downloadTo, timeout } = options
  const to = downloadTo ?? newDownloadFolder(cli.io.folder, handle.lease)
  const missing = options.downloadsAreOptional ? 'skip' : 'fail'
  const result = await runInBox(handle, {
    ...prepare,
    ...underInterrupts(interrupts, handle.holder.reporter),
    stdio: cli.io.stdio ?? 'inherit',
    timeoutMs: timeout,
    watch: options.watch,
    ports: options.ports,
    download: paths.length === 0 ? null : { paths, to, isNewFolder: downloadTo === null, missing, confinement: options.confinement },
  })
  if (result.kind === 'refused') return result
  const { downloaded } = result
  if (result.endedBy === 'timeout') cli.say(`the command timed out after ${formatDuration(timeout ?? 0)}`)
  if (result.endedBy === 'ttl')
    cli.say(`the command was ended before the TTL of ${handle.lease.id}, to save its results. Repeat it with a longer --ttl`)
  reportInterrupt(context, result)
  if (downloaded.state === 'skipped')
    cli.say(`nothing was downloaded, because ${downloaded.why === 'box-gone' ? 'the box is gone' : 'the command may still be running'}`)
  if (downloaded.state === 'failed')
    cli.say(`--download failed: ${downloaded.error instanceof Interrupted ? 'it was interrupted' : messageOf(downloaded.error)}`)
  return result
}

const detach = async ({ cli, handle, options, interrupts }: Run, prepare: Prepare): Promise<RunResult | Refused> => {
  const ifRunning = options.replace ? 'replace' : 'fail'
  const purpose = { role: options.isServer ? 'server' : 'job', downloads: options.skippedDownloads ?? [] } as const
  const detached = await detachInBox(handle, { ...prepare, ifRunning, purpose, signal: interrupts.abortOnNext() })
  if (detached.kind === 'refused') return detached
  const { subfolder, unconfirmed } = detached
  if (unconfirmed !== null) cli.say(unconfirmed)
  const status = unconfirmed === null ? 0 : exitCodes.runFailed
  return {
    kind: 'ran',
    state: 'unknown',
    status,
    problem: unconfirmed,
    endedBy: null,
    subfolder,
    downloaded: { state: 'not-wanted' },
    syncedBack: { state: 'not-wanted' },
    failure: null,
    lease: handle.lease,
  }
}

/** Maps errors other than bad input to 125, so they cannot be mistaken for the command's own status. */
export const ownFailure = (error: unknown): never => {
  if (error instanceof Interrupted || hasCode(error, 'command_not_found', 'command_not_executable')) throw error
  if (asCliError(error)?.exitCode === exitCodes.usage) throw error
  throw new CliError(messageOf(error), exitCodes.runFailed)
}

/** These flags have no effect with `--id`. Only a create can mark a lease keep. */
const warnOfUnusedFlags = ({ cli, options }: Run, lease: LeaseView): void => {
  const warn = (flag: string, more = ''): void => cli.warn(`${flag} has no effect with --id: lease ${lease.id} is not released${more}`)
  if (options.keep && !lease.keep)
    warn('--keep', `, but it is not marked keep and still expires; add time with "leasehold extend ${lease.slug} --by DURATION"`)
  if (options.keepOnFailure) warn('--keep-on-failure')
  if (options.wait === false) warn('--no-wait')
}
