/** `leasehold run -- CMD`: a command in a box of its own, which is taken back when the command ends. */
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import type { AccessAnswer, LeaseView } from '../model/wire/index.ts'
import { beat, keepBeating } from './support/beat.ts'
import { keepClaims, type ClaimKeeper } from './support/claim-keeper.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { createLease } from './support/create-lease.ts'
import { CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { ApiError, NoAnswer } from './support/http.ts'
import { catchInterrupts, Interrupted, signalStatus, type Interrupts } from './support/interrupts.ts'
import { explainEnd } from './support/lease-end.ts'
import { hasEnded, named } from './support/lease-text.ts'
import { getLease, leasePath } from './support/leases.ts'
import { examples, withConnection } from './support/options.ts'
import { releaseAfterRun } from './support/release-after-run.ts'
import { idleSeconds, leaseRequest, withLeaseOptions } from './support/request.ts'
import type { BoxDoor } from './support/io.ts'
import type { Session } from './support/session.ts'
import { superviseCommand } from './support/supervise.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .usage('[options] -- <command> [arguments...]')
    .argument('[command...]', 'the command and its arguments, after --')
    .passThroughOptions()
    .option('--id <id|slug>', 'run in an existing lease, which is not released afterwards')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('--keep', 'keep the lease and its box after the command exits; "leasehold stop" deletes it')
    .option('--no-wait', 'do not wait (up to 30s) for the deletion to be verified')
    .option('-q, --quiet', 'print only warnings and errors')
  withConnection(withLeaseOptions(command))
  examples(
    command,
    'run -- make test',
    'run --ttl 2h --idle 10m -- sh -c "make && make check"',
    'run --id brave-otter -- make bench',
    'run --fleet ci -- make test',
  )
  command.addHelpText(
    'after',
    "\nExits with the command's status, or:\n  2      invalid usage or input, or another repository has claimed the lease\n  125    run itself failed\n  126    the command is not executable\n  127    the command was not found\n  128+n  the command was terminated by signal n",
  )
  act(command, async (flags, ...words) => {
    cli.exitCode = await run(cli, flags, words)
  })
}

const run = async (cli: Cli, flags: Flags, words: string[]): Promise<number> => {
  if (words.length === 0) throw usageError('no command: leasehold run [options] -- COMMAND')
  if (words[0] === '') throw usageError('the command name is empty: leasehold run [options] -- COMMAND')
  refuseContradictions(flags)
  const session = await cli.session(flags).catch(ownFailure)
  if (session.direct) say(cli, flags, 'running in direct mode (no coordinator)')
  const keeper = keepClaims(cli, session)
  const interrupts = catchInterrupts()
  try {
    const reused = typeof flags['id'] === 'string'
    const lease = await (reused ? reuse(cli, session, keeper, flags) : create(cli, session, keeper, flags, interrupts)).catch(ownFailure)
    let status: number
    try {
      const unlock = await session.direct?.lockRun(lease.id)
      status = await runInside(cli, session, lease, words, interrupts, flags).finally(unlock)
    } catch (error) {
      if (!reused && !flags['keep']) await releaseAfterRun({ cli, session, keeper, lease, interrupts, wait: false, quiet: true })
      return ownFailure(error)
    } finally {
      if (reused || flags['keep']) await markReady(cli, session, lease)
    }
    if (reused)
      say(cli, flags, `lease ${lease.id} (${lease.slug}) is still active; release it with "leasehold stop ${named(flags, lease)}"`)
    else if (flags['keep']) say(cli, flags, keptText(session, lease, named(flags, lease)))
    else await releaseAfterRun({ cli, session, keeper, lease, interrupts, wait: flags['wait'] !== false, quiet: flags['quiet'] === true })
    return status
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

/** A direct box that stays is idle from now on (leases R98). Never throws: the command's status stands. */
const markReady = async (cli: Cli, { direct }: Session, lease: LeaseView): Promise<void> => {
  await direct?.touch(lease.id, { state: 'ready' }).catch((error: unknown) => cli.warn(messageOf(error)))
}

/** 125 for what is not the command's fault nor bad input's, so that it can't be taken for the command's own status. */
const ownFailure = (error: unknown): never => {
  if (error instanceof Interrupted) throw error
  if (error instanceof CliError) throw error.exitCode === exitCodes.usage ? error : new CliError(error.message, exitCodes.runFailed)
  throw new CliError(messageOf(error), exitCodes.runFailed)
}

const onlyForNew = ['ttl', 'slug', 'provider', 'backend', 'fleet', 'project', 'label'] as const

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
  if (hasEnded(lease)) {
    await keeper.settle(lease)
    throw new CliError(`lease ${lease.id} (${lease.slug}) has ended (state ${lease.state})`)
  }
  if (lease.state === 'provisioning')
    throw new CliError(`lease ${lease.id} is not ready yet; wait with "leasehold status ${lease.id} --wait"`)
  const intent = flags['reclaim'] ? 'reclaim' : 'use'
  const idle = idleSeconds(flags)
  const body = idle === undefined ? {} : { idleTimeoutSeconds: idle }
  if (!direct) await keeper.use(lease, intent)
  const touched = await (direct ? direct.touch(lease.id, { ...body, intent }) : beat(client, lease.id, body))
  say(cli, flags, `reusing lease ${touched.id} (${touched.slug})`)
  return touched
}

const runInside = async (
  cli: Cli,
  { client, direct }: Session,
  lease: LeaseView,
  words: string[],
  interrupts: Interrupts,
  flags: Flags,
): Promise<number> => {
  if (lease.accessWarning !== null) cli.warn(lease.accessWarning)
  const early = interrupts.abortOnNext()
  const answer = await readAccess(client, lease, early)
  const { access } = answer
  if (access.kind === 'none')
    throw new CliError(`cannot run commands in lease ${lease.id} (${lease.slug}): ${access.why}`, exitCodes.runFailed)
  const door = await cli.io.door(access)
  await direct?.touch(lease.id, { state: 'running' })
  early.throwIfAborted()
  const child = enter(cli, door, answer, lease, words, flags['id'] !== undefined)
  let told: Promise<void> | null = null
  const tell = async (command: 'ended' | 'running', otherwise: string | null): Promise<void> => {
    const text = (await explainEnd(client, lease, command, Date.now())) ?? otherwise
    if (text !== null) cli.warn(text)
  }
  const beats = keepBeating(
    client,
    lease,
    (why) => {
      told ??= tell('running', `lease ${lease.id} ended while the command was running: ${why}`)
    },
    (error, last) => cli.warn(`heartbeat failed, retrying; lease ${last.id} may expire at ${last.expiresAt}: ${messageOf(error)}`),
  )
  try {
    const { status, unasked } = await superviseCommand(child, access, door, interrupts, (text) => say(cli, flags, text))
    beats.stop()
    // A command may catch what ends its box and exit with any status but, as a rule, 0.
    if (unasked && status !== 0) told ??= tell('ended', null)
    await told
    return status
  } catch (error) {
    if (flags['keep']) cli.warn(`kept lease ${lease.id}; release it with "leasehold stop ${lease.id}"`)
    throw error
  } finally {
    beats.stop()
  }
}

const enter = (
  cli: Cli,
  door: BoxDoor,
  { access, holder }: AccessAnswer,
  lease: LeaseView,
  words: string[],
  reused: boolean,
): ChildProcess => {
  const cwd = cli.io.folder
  if (!existsSync(cwd)) throw new CliError(`the working directory ${cwd} no longer exists: change to another one`, exitCodes.runFailed)
  try {
    const own = holder ? { LEASEHOLD_LEASE_TOKEN: holder.leaseToken } : {}
    const env = { ...cli.io.environment, ...own }
    return door.spawnInBox(access, words, { cwd, env, stdio: 'inherit', ...(holder ? { lease: holder.leaseID } : {}) })
  } catch (error) {
    // A lease of this command's own is released by it.
    const advice = reused ? `; release the lease with "leasehold stop ${lease.slug}"` : ''
    throw new CliError(`cannot enter the box of lease ${lease.id} (${lease.slug}): ${messageOf(error)}${advice}`, exitCodes.runFailed)
  }
}

/** Tries again over a restart of the coordinator: the lease is there, and giving up would waste it. */
const readAccess = async (client: Session['client'], lease: LeaseView, signal: AbortSignal): Promise<AccessAnswer> => {
  for (let tries = 0; ; tries += 1) {
    try {
      return await client.get<AccessAnswer>(`${leasePath(lease.id)}/access`, { signal })
    } catch (error) {
      const mayWork = error instanceof NoAnswer || (error instanceof ApiError && error.status >= 500)
      if (!mayWork || tries === 40) throw error
      await new Promise((resolve) => setTimeout(resolve, 250))
    }
  }
}
