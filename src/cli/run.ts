/** `leasehold run -- CMD`: runs a command in a new box, and deletes the box when the command ends. */
import { join } from 'node:path'
import type { Command } from 'commander'
import { beat } from '../client/heartbeat.ts'
import { formatDuration } from '../lib/duration.ts'
import { capSeconds } from '../model/clocks.ts'
import type { BackendView, LeaseView } from '../model/wire/index.ts'
import { isCloud, providerNames } from '../providers/registry.ts'
import { keepClaims, type ClaimKeeper } from './leasing/claim-keeper.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { createLease } from './leasing/create-lease.ts'
import { NotRunnable } from '../box/detached/index.ts'
import { DeadBox, isGone } from '../box/connect.ts'
import { asCliError, CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { patiently } from './support/http.ts'
import { catchInterrupts, Interrupted, signalStatus, type Interrupts } from './support/interrupts.ts'
import { hasEnded, named } from './output/lease-text.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'
import { releaseAfterRun } from './leasing/release-after-run.ts'
import { idleSeconds, leaseRequest, withLeaseOptions } from './leasing/request.ts'
import type { Session } from './support/session.ts'
import type { Approve } from './repo/approval.ts'
import { applyRepoFile, withRepoOptions } from './repo/defaults.ts'
import { findLease, markReady } from './leasing/use-box.ts'
import { visitBox, type Visited } from './leasing/visit.ts'
import { withTransferOptions } from './transfer/flags.ts'
import { readTransfer, type Transfer } from './transfer/options.ts'

export const withConnectTimeout = (command: Command): Command =>
  command.option('--connect-timeout <duration>', 'how long to wait for an SSH box to accept connections (default 5m)', positiveDuration)

export const define = (command: Command, cli: Cli): void => {
  command
    .usage('[options] (-- <command> | --job <name> --) [arguments...]')
    .argument('[command...]', 'the command and its arguments, after --')
    .passThroughOptions()
    .option('--job <name>', "run this job of .leasehold.yml at the repository's root; arguments are appended to its command")
    .option('-d, --detach', 'start the command, print the lease and return; the lease then lives until its TTL')
    .option('--id <id|slug>', 'run in an existing lease, which is not released afterwards')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('--keep', 'keep a new lease and its box after the command exits; "leasehold stop" deletes it')
    .option('--keep-on-failure', 'if the command fails, leave the lease to expire instead of releasing it')
    .option('--no-wait', 'do not wait for the deletion of the box')
    .option('-q, --quiet', 'print only warnings and errors')
  withJson(withConnection(withRepoOptions(withLeaseOptions(withTransferOptions(withConnectTimeout(command))))))
  examples(
    command,
    'run -- make test',
    'run --ttl 2h --idle 10m -- sh -c "make && make check"',
    'run --job test',
    'run --detach --ttl 4h --sync -- make soak',
    'run --id brave-otter -- make bench',
    'run --fleet ci -- make test',
    'run --provider docker --image node:24 --sync --env CI=true --download coverage -- npm test',
    'run --sync-git --download "reports/**/*.xml" -- make check',
  )
  command.addHelpText(
    'after',
    "\nExits with the command's status, or:\n  2      invalid usage or input, missing approval, or another repository has claimed the lease\n  125    run itself failed, the connection was lost, or a download failed\n  126    the command is not executable\n  127    the command was not found\n  128+n  the command was terminated by signal n",
  )
  act(command, async (flags, ...words) => {
    const defaulted = await applyRepoFile(cli, 'run', flags, words).catch(ownFailure)
    cli.exitCode = await run(cli, defaulted.flags, defaulted.words, defaulted.approve)
  })
}

interface Run {
  cli: Cli
  session: Session
  keeper: ClaimKeeper
  interrupts: Interrupts
  flags: Flags
  words: string[]
  transfer: Transfer
  approve: Approve | undefined
}

/** How many dead boxes of a fleet one run replaces. */
const mostReplacements = 5

export const run = async (cli: Cli, flags: Flags, words: string[], approve?: Approve): Promise<number> => {
  if (words.length === 0) throw usageError('no command: leasehold run [options] -- COMMAND, or leasehold run --job NAME')
  if (words[0] === '') throw usageError('the command name is empty: leasehold run [options] -- COMMAND')
  refuseContradictions(flags)
  const transfer = readTransfer(flags, cli.io)
  // Bad input must not cost a box. With an existing one, the work tree is read only once, while connecting.
  if (flags['id'] === undefined) await transfer.readTree?.(null)
  const session = await cli.session(flags).catch(ownFailure)
  const { token, url } = session.settings
  if (session.direct && token.value !== null && !flags['direct'] && url.value !== 'none')
    cli.warn(
      `running from this machine in direct mode: a token is set (${token.origin}), but no coordinator is; set LEASEHOLD_URL, or pass --direct`,
    )
  else if (session.direct) say(cli, flags, 'running in direct mode (no coordinator)')
  await approve?.(session)
  const interrupts = catchInterrupts()
  const context = { cli, session, keeper: keepClaims(cli, session), interrupts, flags, words, transfer, approve }
  try {
    for (let replaced = 0; ; replaced += 1) {
      const status = await runInLease(context, replaced < mostReplacements).catch(ownFailure)
      if (status !== 'replace') return status
    }
  } catch (error) {
    if (error instanceof Interrupted) return signalStatus(error.signal)
    throw error
  } finally {
    interrupts.close()
  }
}

const runInLease = async (context: Run, mayReplace: boolean): Promise<number | 'replace'> => {
  const { cli, session, keeper, flags, transfer } = context
  const reused = typeof flags['id'] === 'string'
  let lease = await (reused ? findLease(context) : create(context))
  if (reused) warnOfUnusedFlags(context, lease)
  const tree = transfer.readTree?.(join(keeper.store.privateFiles(lease.id).folder, 'git'))
  // The visit reports the error.
  tree?.catch(() => {})
  let isInUse = !reused
  let visited: Visited
  try {
    await context.approve?.(session, lease.provider)
    const unlock = await session.direct?.lockRun(lease.id)
    try {
      if (reused) lease = await renew(context, lease)
      isInUse = true
      visited = await visitBox({ ...context, lease, tree, claims: keeper.store, say: (text) => say(cli, flags, text) })
    } finally {
      unlock?.()
    }
  } catch (error) {
    const isDead = error instanceof DeadBox && !reused
    if (isDead && lease.fleet !== null && mayReplace) {
      cli.warn(`the box of lease ${lease.id} from fleet ${lease.fleet} cannot be used, so another is taken: ${error.why}`)
      await releaseAfterRun({ ...context, lease, wait: false, quiet: true, deletes: true })
      return 'replace'
    }
    const stays = reused || (flags['keep'] && !isDead)
    // The labels of a dead box cannot always be written, and the error already says why.
    if (stays && isInUse) await markReady(error instanceof DeadBox ? { warn: () => {} } : cli, session, lease)
    if (stays && !reused) cli.warn(`kept lease ${lease.id}; release it with "leasehold stop ${lease.id}"`)
    const wait = session.direct !== undefined && isCloud(lease.provider)
    if (!stays) await releaseAfterRun({ ...context, lease, wait, quiet: true, deletes: isDead })
    throw error
  }
  if (flags['detach'] && visited.status === 0) return leaveRunning(context, lease, visited)
  await afterVisit(context, lease, visited)
  return visited.downloadFailed && visited.status === 0 ? exitCodes.runFailed : visited.status
}

/** No client will send heartbeats, so the idle timeout is raised to its maximum. A direct box is marked ready, so that its TTL ends it. */
const leaveRunning = async (context: Run, lease: LeaseView, visited: Visited): Promise<number> => {
  const { cli, session, flags } = context
  const body = { idleTimeoutSeconds: capSeconds }
  const renewing = session.direct?.touch(lease.id, { ...body, state: 'ready' }) ?? beat(session.client, lease.id, body, patiently)
  const renewed = await renewing.catch(async (error: unknown) => {
    await afterVisit(context, lease, visited)
    throw new CliError(`the command was started, but the idle timeout of ${lease.id} could not be lifted: ${messageOf(error)}`)
  })
  const name = named(flags, lease)
  cli.show(flags, renewed, () => `${lease.id}\n`)
  const unguarded = unguardedText(session, renewed, name)
  if (unguarded !== null) cli.warn(unguarded)
  else say(cli, flags, `lease ${lease.id} (${lease.slug}) lives until its TTL at ${renewed.expiresAt}, even after the command ends`)
  say(cli, flags, `read the output with "leasehold logs ${name} --follow", release the lease with "leasehold stop ${name}"`)
  return exitCodes.ok
}

/** Releases a lease of this run's own, but only if nothing can be lost with its box. */
const afterVisit = async (context: Run, lease: LeaseView, { status, unasked, fate, downloadFailed, latest }: Visited): Promise<void> => {
  const { cli, session, flags } = context
  const name = named(flags, lease)
  const reused = flags['id'] !== undefined
  const release = { ...context, lease, wait: flags['wait'] !== false, quiet: flags['quiet'] === true }
  if (hasEnded(lease)) return say(cli, flags, `the box of ${lease.id} is still retained; delete it with "leasehold stop ${lease.id}"`)
  if (isGone(latest)) return reused ? undefined : releaseAfterRun(release)
  const unfinished = downloadFailed || (fate === 'unknown' && unasked)
  const inspect = unfinished || (flags['keepOnFailure'] === true && status !== 0 && unasked)
  if (!(reused || flags['keep'] || inspect)) return releaseAfterRun(release)
  const marked = await markReady(cli, session, lease)
  if (reused && !unfinished) say(cli, flags, `lease ${lease.id} (${lease.slug}) is still active; release it with "leasehold stop ${name}"`)
  else if (flags['keep'] && !unfinished) say(cli, flags, keptText(session, lease, name))
  else
    cli.say(notReleasedText(context, marked ?? latest, name, latest.accessWarning === lease.accessWarning || latest.accessWarning === null))
}

const say = (cli: Cli, flags: Flags, text: string): void => {
  if (!flags['quiet']) cli.say(text)
}

const keptText = ({ direct }: Session, lease: LeaseView, name: string): string =>
  `kept ${lease.id}: use it with "leasehold run --id ${name} -- COMMAND", release it with "leasehold stop ${name}"; ` +
  (direct ? 'it is not deleted automatically' : `without a heartbeat it expires at ${lease.expiresAt}`)

/** Without a coordinator, only the box's own guard can end it. Null if it will. */
const unguardedText = ({ direct }: Session, lease: LeaseView, name: string): string | null =>
  direct !== undefined && (lease.keep || lease.accessWarning?.includes('is not armed'))
    ? `Nothing will end its box, which ${isCloud(lease.provider) ? 'is billed' : 'runs'} until "leasehold stop ${name}"`
    : null

const notReleasedText = ({ session, transfer }: Run, lease: LeaseView, name: string, isReachable: boolean): string => {
  const end =
    unguardedText(session, lease, name) ?? `It expires after ${formatDuration(lease.idleTimeoutSeconds * 1000)} without use, or at its TTL`
  if (!isReachable) return `lease ${lease.id} was not released. ${end}. Delete it with "leasehold stop ${name}"`
  const again = transfer.downloads.length === 0 ? '' : `download with "leasehold run --id ${name} --download PATH -- true", `
  return `lease ${lease.id} was not released. ${end}. Inspect the box with "leasehold ssh ${name}", ${again}or delete it with "leasehold stop ${name}"`
}

/** Maps errors other than bad input to 125, so they cannot be mistaken for the command's own status. */
export const ownFailure = (error: unknown): never => {
  if (error instanceof Interrupted || error instanceof NotRunnable) throw error
  if (asCliError(error)?.exitCode === exitCodes.usage) throw error
  throw new CliError(messageOf(error), exitCodes.runFailed)
}

const onlyForNew = ['ttl', 'slug', 'provider', 'backend', 'fleet', 'project', 'label', 'type', 'image', 'region', 'disk', 'spot'] as const

const refuseContradictions = (flags: Flags): void => {
  if (flags.json && !flags['detach']) throw usageError("--json requires --detach, because the output is otherwise the command's own")
  if (flags['detach']) {
    if (flags['download']) throw usageError('--detach cannot download: fetch the files later with "leasehold cp"')
    if (idleSeconds(flags) !== undefined || flags['keepOnFailure'])
      throw usageError('--detach keeps the lease until its TTL, so --idle and --keep-on-failure do not apply')
  }
  if (flags['id'] === undefined) {
    if (flags['reclaim']) throw usageError('--reclaim requires --id')
    return
  }
  if (flags['id'] === '') throw usageError('--id must not be empty')
  const wrong = onlyForNew.find((name) => flags[name] !== undefined)
  if (wrong) throw usageError(`--${wrong} only applies to a new lease and cannot be combined with --id`)
}

/** These flags are accepted with `--id` for compatibility. Only a create can mark a lease keep. */
const warnOfUnusedFlags = ({ cli, flags }: Run, lease: LeaseView): void => {
  const warn = (flag: string, more = ''): void => cli.warn(`${flag} has no effect with --id: lease ${lease.id} is not released${more}`)
  if (flags['keep'] && !lease.keep)
    warn('--keep', `, but it is not marked keep and still expires; add time with "leasehold extend ${named(flags, lease)} --by DURATION"`)
  if (flags['keepOnFailure']) warn('--keep-on-failure')
  if (flags['wait'] === false) warn('--no-wait')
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

const create = async ({ cli, session, keeper, flags, interrupts }: Run): Promise<LeaseView> => {
  const request = leaseRequest(flags, session.settings)
  if (session.direct && process.platform !== 'linux' && !request.provider && !request.backend) await requireRemoteDefault(session)
  const { lease } = await createLease(flags, { cli, ...session, keeper, request, fixedID: null, signal: interrupts.abortOnNext() })
  say(cli, flags, `lease ${lease.id} (${lease.slug})`)
  return lease
}

/** In direct mode, the same write of the box's labels marks it as running a command, because clouds limit such writes. */
const renew = async ({ cli, session: { client, direct }, keeper, flags }: Run, lease: LeaseView): Promise<LeaseView> => {
  if (hasEnded(lease)) return lease
  const intent = flags['reclaim'] ? 'reclaim' : 'use'
  const idle = idleSeconds(flags)
  const body = idle === undefined ? {} : { idleTimeoutSeconds: idle }
  if (!direct) await keeper.use(lease, intent)
  const touched = await (direct ? direct.touch(lease.id, { ...body, intent, state: 'running' }) : beat(client, lease.id, body, patiently))
  say(cli, flags, `reusing lease ${touched.id} (${touched.slug})`)
  return touched
}
