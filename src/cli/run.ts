/** `leasehold run -- CMD`: runs a command in a new box, and deletes the box when the command ends. */
import type { Command } from 'commander'
import { beat } from '../client/heartbeat.ts'
import { formatDuration } from '../lib/duration.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isCloud } from '../providers/registry.ts'
import { keepClaims, type ClaimKeeper } from './support/claim-keeper.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { createLease } from './support/create-lease.ts'
import { asCliError, CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { patiently } from './support/http.ts'
import { catchInterrupts, Interrupted, signalStatus, type Interrupts } from './support/interrupts.ts'
import { hasEnded, named } from './support/lease-text.ts'
import { getLease } from './support/leases.ts'
import { examples, positiveDuration, withConnection } from './support/options.ts'
import { releaseAfterRun } from './support/release-after-run.ts'
import { idleSeconds, leaseRequest, withLeaseOptions } from './support/request.ts'
import type { Session } from './support/session.ts'
import { visitBox, type Visited } from './support/visit.ts'
import { readTransfer, withTransferOptions } from './transfer/options.ts'

export const withConnectTimeout = (command: Command): Command =>
  command.option('--connect-timeout <duration>', 'how long to wait for an SSH box to accept connections (default 5m)', positiveDuration)

export const define = (command: Command, cli: Cli): void => {
  command
    .usage('[options] -- <command> [arguments...]')
    .argument('[command...]', 'the command and its arguments, after --')
    .passThroughOptions()
    .option('--id <id|slug>', 'run in an existing lease, which is not released afterwards')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('--keep', 'keep the lease and its box after the command exits; "leasehold stop" deletes it')
    .option('--keep-on-failure', 'if the command fails, leave the lease to expire instead of releasing it')
    .option('--no-wait', 'do not wait for the deletion of the box')
    .option('-q, --quiet', 'print only warnings and errors')
  withConnection(withLeaseOptions(withTransferOptions(withConnectTimeout(command))))
  examples(
    command,
    'run -- make test',
    'run --ttl 2h --idle 10m -- sh -c "make && make check"',
    'run --id brave-otter -- make bench',
    'run --fleet ci -- make test',
    'run --provider docker --image node:24 --sync --env CI=true --download coverage -- npm test',
  )
  command.addHelpText(
    'after',
    "\nExits with the command's status, or:\n  2      invalid usage or input, or another repository has claimed the lease\n  125    run itself failed, or a download did\n  126    the command is not executable\n  127    the command was not found\n  128+n  the command was terminated by signal n",
  )
  act(command, async (flags, ...words) => {
    cli.exitCode = await run(cli, flags, words)
  })
}

export const run = async (cli: Cli, flags: Flags, words: string[]): Promise<number> => {
  if (words.length === 0) throw usageError('no command: leasehold run [options] -- COMMAND')
  if (words[0] === '') throw usageError('the command name is empty: leasehold run [options] -- COMMAND')
  refuseContradictions(flags)
  const transfer = readTransfer(flags, cli.io)
  const session = await cli.session(flags).catch(ownFailure)
  if (session.direct) say(cli, flags, 'running in direct mode (no coordinator)')
  const keeper = keepClaims(cli, session)
  const interrupts = catchInterrupts()
  try {
    const reused = typeof flags['id'] === 'string'
    const lease = await (reused ? reuse(cli, session, keeper, flags) : create(cli, session, keeper, flags, interrupts)).catch(ownFailure)
    const name = named(flags, lease)
    const release = { cli, session, keeper, lease, interrupts }
    const visit = { ...release, claims: keeper.store, words, transfer, flags, say: (text: string) => say(cli, flags, text) }
    let visited: Visited
    try {
      const unlock = await session.direct?.lockRun(lease.id)
      visited = await visitBox(visit).finally(unlock)
    } catch (error) {
      if (reused || flags['keep']) await markReady(cli, session, lease)
      else await releaseAfterRun({ ...release, wait: session.direct !== undefined && isCloud(lease.provider), quiet: true })
      if (!reused && flags['keep']) cli.warn(`kept lease ${lease.id}; release it with "leasehold stop ${lease.id}"`)
      return ownFailure(error)
    }
    const { status, unasked, downloadFailed } = visited
    const inspect = downloadFailed || (flags['keepOnFailure'] === true && status !== 0 && unasked)
    if (reused || flags['keep'] || inspect) await markReady(cli, session, lease)
    if (hasEnded(lease)) say(cli, flags, `the box of ${lease.id} is still retained; delete it with "leasehold stop ${lease.id}"`)
    else if (reused) say(cli, flags, `lease ${lease.id} (${lease.slug}) is still active; release it with "leasehold stop ${name}"`)
    else if (flags['keep']) say(cli, flags, keptText(session, lease, name))
    else if (inspect) cli.say(notReleasedText(lease, name))
    else await releaseAfterRun({ ...release, wait: flags['wait'] !== false, quiet: flags['quiet'] === true })
    return downloadFailed && status === 0 ? exitCodes.runFailed : status
  } catch (error) {
    if (error instanceof Interrupted) return signalStatus(error.signal)
    throw error
  } finally {
    interrupts.close()
  }
}

const say = (cli: Cli, flags: Flags, text: string): void => {
  if (!flags['quiet']) cli.say(text)
}

const keptText = ({ direct }: Session, lease: LeaseView, name: string): string =>
  `kept ${lease.id}: use it with "leasehold run --id ${name} -- COMMAND", release it with "leasehold stop ${name}"; ` +
  (direct ? 'it is not deleted automatically' : `without a heartbeat it expires at ${lease.expiresAt}`)

const notReleasedText = (lease: LeaseView, name: string): string =>
  `lease ${lease.id} was not released. It expires after ${formatDuration(lease.idleTimeoutSeconds * 1000)} without use, or at its TTL. ` +
  `Inspect the box with "leasehold ssh ${name}", or delete it with "leasehold stop ${name}"`

/** A direct box that stays is idle from now on (leases R98). Never throws: the command's status stands. */
const markReady = async (cli: Cli, { direct }: Session, lease: LeaseView): Promise<void> => {
  if (!hasEnded(lease)) await direct?.touch(lease.id, { state: 'ready' }).catch((error: unknown) => cli.warn(messageOf(error)))
}

/** 125 for what is not the command's fault nor bad input's, so that it can't be taken for the command's own status. */
const ownFailure = (error: unknown): never => {
  if (error instanceof Interrupted) throw error
  if (asCliError(error)?.exitCode === exitCodes.usage) throw error
  throw new CliError(messageOf(error), exitCodes.runFailed)
}

const onlyForNew = ['ttl', 'slug', 'provider', 'backend', 'fleet', 'project', 'label', 'type', 'image', 'region', 'disk', 'spot'] as const

const refuseContradictions = (flags: Flags): void => {
  if (flags['id'] === undefined) {
    if (flags['reclaim']) throw usageError('--reclaim requires --id')
    return
  }
  if (flags['id'] === '') throw usageError('--id must not be empty')
  const wrong = onlyForNew.find((name) => flags[name] !== undefined)
  if (wrong) throw usageError(`--${wrong} only applies to a new lease and cannot be combined with --id`)
}

const create = async (cli: Cli, session: Session, keeper: ClaimKeeper, flags: Flags, interrupts: Interrupts): Promise<LeaseView> => {
  const request = leaseRequest(flags, session.settings)
  const { lease } = await createLease(flags, { cli, ...session, keeper, request, fixedID: null, signal: interrupts.abortOnNext() })
  say(cli, flags, `lease ${lease.id} (${lease.slug})`)
  return lease
}

const reuse = async (cli: Cli, { client, direct }: Session, keeper: ClaimKeeper, flags: Flags): Promise<LeaseView> => {
  const lease = await getLease(client, flags['id'] as string, keeper.store)
  const isRetained = lease.releaseDeletesServer === false && lease.cleanup.state === 'none'
  if (isRetained && flags['entersRetained']) return lease
  if (hasEnded(lease)) {
    await keeper.settle(lease)
    throw new CliError(
      `lease ${lease.id} (${lease.slug}) has ended (state ${lease.state})${isRetained ? `; "leasehold ssh ${lease.id}" enters its retained box` : ''}`,
    )
  }
  if (lease.state === 'provisioning')
    throw new CliError(`lease ${lease.id} is not ready yet; wait with "leasehold status ${lease.id} --wait"`)
  const intent = flags['reclaim'] ? 'reclaim' : 'use'
  const idle = idleSeconds(flags)
  const body = idle === undefined ? {} : { idleTimeoutSeconds: idle }
  if (!direct) await keeper.use(lease, intent)
  const touched = await (direct ? direct.touch(lease.id, { ...body, intent }) : beat(client, lease.id, body, patiently))
  say(cli, flags, `reusing lease ${touched.id} (${touched.slug})`)
  return touched
}
