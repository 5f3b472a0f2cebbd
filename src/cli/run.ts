/** `leasehold run -- CMD`: runs a command in a new box, and deletes the box when the command ends. */
import { join, posix, relative } from 'node:path'
import type { Command } from 'commander'
import type { BoxContext } from '../box/context.ts'
import { hasCode } from '../box/errors.ts'
import { isGone } from '../box/lease/get.ts'
import { detachInBox, type Downloaded, type PrepareOptions, runInBox, type RunResult } from '../leasing/run.ts'
import { checkSync } from '../box/transfer/sync-options.ts'
import { beat } from '../client/heartbeat.ts'
import { formatDuration } from '../lib/duration.ts'
import { hex } from '../lib/ids.ts'
import { quote } from '../lib/shell-variables.ts'
import { capSeconds } from '../model/lease/clocks.ts'
import type { BackendView, LeaseView } from '../model/wire/index.ts'
import { isCloud, providerNames } from '../providers/registry.ts'
import { boxContext } from './leasing/box-context.ts'
import { keepClaims, type ClaimKeeper } from './leasing/claim-keeper.ts'
import { createLease } from './leasing/create-lease.ts'
import { releaseAfterRun } from './leasing/release-after-run.ts'
import { leaseRequest, withLeaseOptions } from './leasing/request.ts'
import { readRunOptions, type RunOptions } from './leasing/run-options.ts'
import { underInterrupts } from './leasing/supervise.ts'
import { findLease, markReady } from './leasing/use-box.ts'
import { hasEnded, named } from './output/lease-text.ts'
import { applyRepoFile, type Defaulted, withRepoOptions } from './repo/defaults.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import type { RenewedLease } from '../leasing/direct/types.ts'
import { asCliError, CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { patiently } from './support/http.ts'
import { catchInterrupts, Interrupted, signalStatus, type Interrupts } from './support/interrupts.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'
import type { Session } from '../leasing/session.ts'
import { withTransferOptions } from './transfer/flags.ts'

export const withConnectTimeout = (command: Command): Command =>
  command.option('--connect-timeout <duration>', 'how long to wait for an SSH box to accept connections (default 5m)', positiveDuration)

export const define = (command: Command, cli: Cli): void => {
  command
    .usage('[options] (-- <command> | --job <name> --) [arguments...]')
    .argument('[command...]', 'the command and its arguments, after --')
    .passThroughOptions()
    .option('--job <name>', "run this job of .leasehold.yml at the repository's root; arguments are appended to its command")
    .option('-d, --detach', 'start the command, print the lease and return; the lease then lives until its TTL')
    .option('--replace', "with --detach and --id, stop the lease's running detached command first")
    .option('--timeout <duration>', "terminate the command's process group after this time, download, and exit 124", positiveDuration)
    .option('--id <id|slug>', 'run in an existing lease, which is not released afterwards')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('--keep', 'keep a new lease and its box after the command exits; "leasehold stop" deletes it')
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
    'run --detach --ttl 4h --sync -- make soak',
    'run --id brave-otter --timeout 20m -- make bench',
    'run --id brave-otter --detach --replace --sync -- npm start',
    'run --fleet ci -- make test',
    'run --provider docker --image node:24 --sync --env CI=true --download coverage -- npm test',
    'run --sync-git --download "reports/**/*.xml" -- make check',
  )
  command.addHelpText(
    'after',
    "\nExits with the command's status, or:\n  2      invalid usage or input, missing approval, or another repository has claimed the lease\n  124    the command reached --timeout\n  125    run itself failed, the connection was lost, or an install or download failed\n  126    the command is not executable\n  127    the command was not found\n  128+n  the command was terminated by signal n",
  )
  command.exitOverride((error) => {
    if (error.code === 'commander.unknownOption') cli.say('put options for the command or job after "--", or see "leasehold run --help"')
    throw error
  })
  act(command, async (flags, ...words) => {
    const defaulted = await applyRepoFile(cli, 'run', flags, words).catch(ownFailure)
    cli.exitCode = await run(cli, defaulted, 'run')
  })
}

interface Run {
  cli: Cli
  session: Session
  keeper: ClaimKeeper
  interrupts: Interrupts
  box: BoxContext
  options: RunOptions
  /** Only for the lease request and the output format. */
  flags: Flags
}

/** How many dead boxes of a fleet one run replaces. */
const mostReplacements = 5

export const run = async (cli: Cli, defaulted: Defaulted, purpose: RunOptions['purpose']): Promise<number> => {
  const { flags } = defaulted
  const options = readRunOptions(defaulted, purpose, cli.io)
  const folder = options.startFolder ?? cli.io.folder
  // Bad input must not cost a box. With an existing one, the work tree is read only once, during the sync.
  if (options.id === undefined && options.sync) await checkSync({ folder, environment: cli.io.environment }, options.sync)
  const session = await cli.session(flags).catch(ownFailure)
  const box = boxContext(cli, session, flags, folder)
  const { token, url } = session.settings
  if (session.direct && token.value !== null && !flags['direct'] && url.value !== 'none')
    cli.warn(
      `running from this machine in direct mode: a token is set (${token.origin}), but no coordinator is; set LEASEHOLD_URL, or pass --direct`,
    )
  else if (session.direct) box.reporter.info('running in direct mode (no coordinator)')
  await options.approve?.(session)
  const interrupts = catchInterrupts()
  const context = { cli, session, keeper: keepClaims(cli, session), interrupts, box, options, flags }
  try {
    for (let replaced = 0; ; replaced += 1) {
      const status = await runInLease(context, replaced < mostReplacements).catch(ownFailure)
      if (status === 'replace') continue
      const [first = ''] = options.words
      if (status !== 0 && options.job === undefined && options.jobs?.includes(first))
        cli.say(`"${first}" ran as a program; for the job of that name, use "leasehold run --job ${first}"`)
      return status
    }
  } catch (error) {
    if (error instanceof Interrupted) return signalStatus(error.signal)
    throw error
  } finally {
    interrupts.close()
  }
}

const runInLease = async (context: Run, mayReplace: boolean): Promise<number | 'replace'> => {
  const { cli, session, keeper, options } = context
  const reused = options.id !== undefined
  let lease = await (options.id === undefined ? create(context) : findLease(session, keeper, options.id, options.purpose))
  if (reused) warnOfUnusedFlags(context, lease)
  let isInUse = !reused
  let result: RunResult
  try {
    await options.approve?.(session, lease.provider)
    const unlock = await session.direct?.lockRun(lease.id)
    try {
      if (reused) lease = await renew(context, lease)
      isInUse = true
      result = await (options.detach ? detach : runToEnd)(context, lease)
    } finally {
      unlock?.()
    }
  } catch (error) {
    const dead = hasCode(error, 'box_dead') ? error : null
    const isDead = dead !== null && !reused
    if (isDead && lease.fleet !== null && mayReplace) {
      cli.warn(`the box of lease ${lease.id} from fleet ${lease.fleet} cannot be used, so another is taken: ${dead.why}`)
      await releaseAfterRun({ ...context, lease, wait: false, quiet: true, deletes: true })
      return 'replace'
    }
    const isFailedInstall = hasCode(error, 'install_failed')
    const stays = reused || (options.keep && !isDead) || (options.keepOnFailure && isFailedInstall)
    // The labels of a dead box cannot always be written, and the error already says why.
    if (stays && isInUse) await markReady(dead ? { warn: () => {} } : cli, session, lease)
    if (stays && !reused) cli.warn(`kept lease ${lease.id}; release it with "leasehold stop ${lease.id}"`)
    const wait = session.direct !== undefined && isCloud(lease.provider)
    if (!stays) await releaseAfterRun({ ...context, lease, wait, quiet: true, deletes: isDead })
    if (!isFailedInstall) throw error
    for (const line of error.message.split(/\r?\n/)) cli.say(line.replaceAll('\t', '  '))
    throw new CliError('the command was not run, because the install failed; --no-install skips it')
  }
  if (options.detach && result.status === 0) return leaveRunning(context, lease, result)
  const lacksFiles = !reused && options.sync === null && lease.provider !== 'process'
  if (result.status !== 0 && options.job !== undefined && lacksFiles)
    cli.say('the job ran without your files; to send them, add "sync: true" to .leasehold.yml, or pass --sync')
  await releaseOrKeep(context, lease, result)
  if (result.endedBy === 'timeout' && result.state !== 'unknown') return exitCodes.timedOut
  return isUnsaved(result.downloaded) && result.status === 0 ? exitCodes.runFailed : result.status
}

const isUnsaved = ({ state }: Downloaded): boolean => state === 'failed' || state === 'skipped'

const prepareOptions = ({ options }: Run): Omit<PrepareOptions, 'signal'> => ({
  words: options.words,
  variables: options.variables,
  job: options.job,
  sync: options.sync,
  install: options.install,
  isNew: options.id === undefined,
  connectTimeoutMs: options.connectTimeout,
  failedSetup: options.purpose === 'inspect' ? 'warn' : 'fail',
})

const runToEnd = async (context: Run, lease: LeaseView): Promise<RunResult> => {
  const { cli, session, box, options, interrupts } = context
  const { downloads: paths, downloadTo, timeout } = options
  const to = downloadTo ?? join(cli.io.folder, `leasehold-${lease.slug}-${hex(3)}`)
  const missing = options.downloadsAreOptional ? 'skip' : 'fail'
  const result = await runInBox(box, lease, {
    ...prepareOptions(context),
    ...underInterrupts(interrupts, box.reporter),
    stdio: cli.io.stdio ?? 'inherit',
    timeoutMs: timeout,
    download: paths.length === 0 ? null : { paths, to, isNewFolder: downloadTo === null, missing },
    // An existing lease was marked when it was renewed.
    beforeCommand: async () => options.id === undefined && session.direct?.touch(lease.id, { state: 'running' }),
  })
  const { downloaded } = result
  if (result.endedBy === 'timeout') cli.say(`the command timed out after ${formatDuration(timeout ?? 0)}`)
  if (downloaded.state === 'skipped')
    cli.say(`nothing was downloaded, because ${downloaded.why === 'box-gone' ? 'the box is gone' : 'the command may still be running'}`)
  if (downloaded.state === 'failed')
    cli.say(`--download failed: ${downloaded.error instanceof Interrupted ? 'it was interrupted' : messageOf(downloaded.error)}`)
  return result
}

const detach = async (context: Run, lease: LeaseView): Promise<RunResult> => {
  const { cli, box, options, interrupts } = context
  const ifRunning = options.replace ? 'replace' : 'fail'
  const { subfolder, unconfirmed } = await detachInBox(box, lease, {
    ...prepareOptions(context),
    ifRunning,
    signal: interrupts.abortOnNext(),
  })
  if (unconfirmed !== null) cli.say(unconfirmed)
  const status = unconfirmed === null ? 0 : exitCodes.runFailed
  return { state: 'unknown', status, problem: unconfirmed, endedBy: null, subfolder, downloaded: { state: 'not-wanted' }, lease }
}

/** No client will send heartbeats, so the idle timeout is raised to its maximum. A direct box is marked ready, so that its TTL ends it. */
const leaveRunning = async (context: Run, lease: LeaseView, result: RunResult): Promise<number> => {
  const { cli, session, box, options, flags } = context
  const body = { idleTimeoutSeconds: capSeconds }
  const renewing = session.direct?.touch(lease.id, { ...body, state: 'ready' }) ?? beat(session.client, lease.id, body, patiently)
  const renewed = await renewing.catch(async (error: unknown) => {
    await releaseOrKeep(context, lease, result)
    throw new CliError(`the command was started, but the idle timeout of ${lease.id} could not be lifted: ${messageOf(error)}`)
  })
  const name = named(flags, lease)
  cli.show(flags, renewed, () => `${lease.id}\n`)
  const unguarded = unguardedText(session, renewed, name)
  if (unguarded !== null) cli.warn(unguarded)
  else box.reporter.info(`lease ${lease.id} (${lease.slug}) lives until its TTL at ${renewed.expiresAt}, even after the command ends`)
  box.reporter.info(`read the output with "leasehold logs ${name} --follow", release the lease with "leasehold stop ${name}"`)
  if (options.skippedDownloads?.length)
    cli.warn(
      `--detach does not download the job's files; after it ends, fetch them with "${copyCommand(context, result, options.skippedDownloads)}"`,
    )
  return exitCodes.ok
}

/** Releases a lease of this run's own, but only if nothing can be lost with its box. */
const releaseOrKeep = async (context: Run, lease: LeaseView, result: RunResult): Promise<void> => {
  const { cli, session, box, options, flags } = context
  const info = (text: string): void => box.reporter.info(text)
  const name = named(flags, lease)
  const reused = options.id !== undefined
  const release = { ...context, lease, wait: options.wait !== false, quiet: options.quiet === true }
  if (hasEnded(lease)) return info(`the box of ${lease.id} is still retained; delete it with "leasehold stop ${lease.id}"`)
  if (isGone(result.lease)) return reused ? undefined : releaseAfterRun(release)
  const wasInterrupted = result.endedBy === 'interrupt'
  const unfinished = isUnsaved(result.downloaded) || (result.state === 'unknown' && !wasInterrupted)
  const hasFailed = (result.status !== 0 || result.endedBy === 'timeout') && !wasInterrupted
  if (!(reused || options.keep || unfinished || (options.keepOnFailure && hasFailed))) return releaseAfterRun(release)
  const marked = await markReady(cli, session, lease)
  const { accessWarning } = result.lease
  if (reused && !unfinished) info(`lease ${lease.id} (${lease.slug}) is still active; release it with "leasehold stop ${name}"`)
  else if (options.keep && !unfinished) info(keptText(session, lease, name))
  else cli.say(notReleasedText(context, marked ?? result.lease, result, accessWarning === lease.accessWarning || accessWarning === null))
}

const keptText = ({ direct }: Session, lease: LeaseView, name: string): string =>
  `kept ${lease.id}: use it with "leasehold run --id ${name} -- COMMAND", release it with "leasehold stop ${name}"; ` +
  (direct ? 'it is not deleted automatically' : `without a heartbeat it expires at ${lease.expiresAt}`)

/** Without a coordinator, only the box's own guard can end it. Null if it will. */
const unguardedText = ({ direct }: Session, lease: RenewedLease, name: string): string | null =>
  direct !== undefined && (lease.keep || lease.accessWarningCode === 'guard_unarmed')
    ? `Nothing will end its box, which ${isCloud(lease.provider) ? 'is billed' : 'runs'} until "leasehold stop ${name}"`
    : null

/** The command that copies paths, relative to where the run started, out of its box. */
const copyCommand = ({ cli, box, options, flags }: Run, { lease, subfolder }: RunResult, paths: readonly string[]): string => {
  const start = lease.provider === 'process' ? relative(cli.io.folder, box.folder) : subfolder
  const sources = paths.map((path) => `${lease.slug}:${posix.join(start, path)}`)
  const words = [...sources, `${options.downloadTo ?? `leasehold-${lease.slug}`}/`].map((word) =>
    /^[\w./:-]+$/.test(word) ? word : quote(word),
  )
  return `leasehold cp ${words.join(' ')}${flags['direct'] ? ' --direct' : ''}`
}

const notReleasedText = (context: Run, lease: RenewedLease, result: RunResult, isReachable: boolean): string => {
  const { session, options, flags } = context
  const name = named(flags, lease)
  const canIdleOut = lease.idleTimeoutSeconds < lease.ttlSeconds
  const idle = canIdleOut ? `after ${formatDuration(lease.idleTimeoutSeconds * 1000)} without use, or ` : ''
  const end = unguardedText(session, lease, name) ?? `It expires ${idle}at its TTL`
  if (!isReachable) return `lease ${lease.id} was not released. ${end}. Delete it with "leasehold stop ${name}"`
  const missing = result.downloaded.state === 'failed' ? result.downloaded.missing : []
  const present = options.downloads.filter((path) => !missing.includes(path))
  const again =
    options.downloads.length === 0 ? '' : `download with "${copyCommand(context, result, present.length > 0 ? present : ['PATH'])}", `
  return `lease ${lease.id} was not released. ${end}. Inspect the box with "leasehold ssh ${name}", ${again}or delete it with "leasehold stop ${name}"`
}

/** Maps errors other than bad input to 125, so they cannot be mistaken for the command's own status. */
export const ownFailure = (error: unknown): never => {
  if (error instanceof Interrupted || hasCode(error, 'command_not_found', 'command_not_executable')) throw error
  if (asCliError(error)?.exitCode === exitCodes.usage) throw error
  throw new CliError(messageOf(error), exitCodes.runFailed)
}

/** These flags are accepted with `--id` for compatibility. Only a create can mark a lease keep. */
const warnOfUnusedFlags = ({ cli, options, flags }: Run, lease: LeaseView): void => {
  const warn = (flag: string, more = ''): void => cli.warn(`${flag} has no effect with --id: lease ${lease.id} is not released${more}`)
  if (options.keep && !lease.keep)
    warn('--keep', `, but it is not marked keep and still expires; add time with "leasehold extend ${named(flags, lease)} --by DURATION"`)
  if (options.keepOnFailure) warn('--keep-on-failure')
  if (options.wait === false) warn('--no-wait')
}

/** Process boxes, the default, need Linux. */
const requireRemoteDefault = async ({ client }: Session): Promise<void> => {
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends')
  if (backends.some(({ isDefault, provider }) => isDefault && provider !== 'process')) return
  const others = providerNames.filter((name) => name !== 'process' && name !== 'simulated').join(', ')
  throw usageError(
    `the default provider, process, needs Linux, and this platform is ${process.platform}. Pass --provider with one of ${others}; ` +
      'or set a default with "leasehold backend add NAME --provider PROVIDER --default"; or use a coordinator with --url',
  )
}

const create = async ({ cli, session, keeper, box, flags, interrupts }: Run): Promise<LeaseView> => {
  const request = leaseRequest(flags, session.settings)
  if (session.direct && process.platform !== 'linux' && !request.provider && !request.backend) await requireRemoteDefault(session)
  const { lease } = await createLease(flags, { cli, ...session, keeper, request, fixedID: null, signal: interrupts.abortOnNext() })
  box.reporter.info(`lease ${lease.id} (${lease.slug})`)
  return lease
}

/** In direct mode, the same write of the box's labels marks it as running a command, because clouds limit such writes. */
const renew = async ({ session: { client, direct }, keeper, box, options }: Run, lease: LeaseView): Promise<LeaseView> => {
  if (hasEnded(lease)) return lease
  const intent = options.reclaim ? 'reclaim' : 'use'
  const idle = options.idleSeconds
  const body = idle === undefined ? {} : { idleTimeoutSeconds: idle }
  if (!direct) await keeper.use(lease, intent)
  const touched = await (direct ? direct.touch(lease.id, { ...body, intent, state: 'running' }) : beat(client, lease.id, body, patiently))
  box.reporter.info(`reusing lease ${touched.id} (${touched.slug})`)
  return touched
}
