/** The way into a lease's box: its address, the login, and the connection that commands and transfers share. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Channel, Open } from '../lib/remote/marked.ts'
import { closeShared } from '../lib/remote/shared-ssh.ts'
import type { LoginProblem } from '../lib/remote/spawn.ts'
import { formatDuration } from '../lib/duration.ts'
import type { Access, AccessAnswer, LeaseView } from '../model/wire/index.ts'
import type { ClaimStore } from '../store/claims.ts'
import { type Box, inBox, NotReached } from './script.ts'
import type { Cli, Flags } from '../cli/support/cli.ts'
import { CliError, exitCodes, messageOf } from '../cli/support/errors.ts'
import { patiently } from '../cli/support/http.ts'
import type { BoxDoor, EnterOptions } from '../cli/support/io.ts'
import { hasEnded } from '../cli/output/lease-text.ts'
import { checkAccess, leasePath } from './lease/get.ts'
import type { Session } from '../cli/support/session.ts'
import { waitForSetup } from './setup.ts'

export interface Visitor {
  cli: Cli
  session: Session
  claims: ClaimStore
  lease: LeaseView
  /** `id` is set if the lease existed before this command. `startFolder` replaces the caller's folder. */
  flags: Flags
  /** Prints unless `--quiet` is set. */
  say: (text: string) => void
}

export interface Entrance {
  door: BoxDoor
  access: Access
  /** Starts the user's command, as a process that stands for it on this machine. */
  spawn(words: string[], options: EnterOptions): ChildProcess
  /** For helper scripts, which need no such process. */
  box(signal: AbortSignal): Box
  /** The same box, with a working folder below this one's. */
  below(path: string): Entrance
}

/** The provider reports that the box cannot be entered. Nothing was started in it. */
export class DeadBox extends CliError {
  readonly why: string

  constructor(message: string, why: string) {
    super(message, exitCodes.runFailed)
    this.why = why
  }
}

/** Whether the box no longer exists or is being deleted. */
export const isGone = (lease: LeaseView): boolean =>
  (hasEnded(lease) || lease.cleanup.state !== 'none') && lease.releaseDeletesServer !== false && lease.cleanup.state !== 'held'

const cannotEnterText = ({ lease, flags }: Visitor, why: string, exists = true): string => {
  // `run` releases a lease that it created.
  const advice = flags['id'] !== undefined && exists ? `; release the lease with "leasehold stop ${lease.slug}"` : ''
  return `cannot enter the box of lease ${lease.id} (${lease.slug}): ${why}${advice}`
}
const failure = (text: string): CliError => new CliError(text, exitCodes.runFailed)

export const channelOf = (child: ChildProcess): Channel => ({
  stdin: child.stdin,
  stdout: child.stdout as Readable,
  stderr: child.stderr,
  closed: once(child, 'close').then(
    ([code]) => code as number | null,
    () => null,
  ),
  close: () => {
    child.kill('SIGKILL')
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream?.destroy()
  },
})

const entranceOf = (visitor: Visitor, door: BoxDoor, first: Access, options: EnterOptions): Entrance => {
  let connection: Promise<Open> | undefined
  const at = (access: Access): Entrance => {
    const spawn: Entrance['spawn'] = (words, more) => {
      try {
        return door.spawnInBox(access, words, { ...options, ...more })
      } catch (error) {
        throw failure(cannotEnterText(visitor, messageOf(error)))
      }
    }
    const open: Open = async (words) =>
      door.connect ? (await (connection ??= door.connect(first, options)))(words) : channelOf(spawn(words, { stdio: 'pipe' }))
    const isLocal = access.kind === 'docker' ? access.host.startsWith('unix:') : access.kind !== 'ssh' && access.kind !== 'exec'
    return {
      door,
      access,
      spawn,
      box: (signal) => ({ open, folder: door.connect && 'folder' in access ? access.folder : null, isLocal, signal }),
      below: (path) => at('folder' in access ? { ...access, folder: posix.join(access.folder, path) } : access),
    }
  }
  return at(first)
}

type Found = [entrance: Entrance, options: EnterOptions, setupFolder: string | undefined]

const findEntrance = async (visitor: Visitor, signal: AbortSignal, renew: boolean): Promise<Found> => {
  const { cli, session, lease, claims } = visitor
  const query = renew ? { renew: 'true' } : {}
  const request = { ...patiently, query, deadlineMs: 30_000, signal }
  const { access, holder, setupFolder } = await session.client.get<AccessAnswer>(`${leasePath(lease.id)}/access`, request)
  if (access.kind === 'none') throw failure(`cannot run commands in lease ${lease.id} (${lease.slug}): ${access.why}`)
  const { environment } = cli.io
  const cwd = (visitor.flags['startFolder'] as string | undefined) ?? cli.io.folder
  if (!existsSync(cwd)) throw failure(`the working directory ${cwd} no longer exists: change to another one`)
  const isRemote = access.kind === 'ssh' || access.kind === 'exec'
  // Without a token of its own, a remote box must not get that of an outer `run`.
  const own = { env: { ...environment, LEASEHOLD_LEASE_TOKEN: holder?.leaseToken }, lease: lease.id }
  const files = isRemote ? { privateFolder: claims.privateFiles(lease.id).folder } : {}
  const options = { cwd, ...(holder || isRemote ? { ...own, ...files } : { env: environment }) }
  return [entranceOf(visitor, await cli.io.door(access), access, options), options, setupFolder]
}

/** Asks the provider about the box. @returns its warning. @throws DeadBox if the box is gone */
const askProvider = async (visitor: Visitor): Promise<string | null> => {
  const lease = await checkAccess(visitor.session.client, visitor.lease)
  if (!isGone(lease)) return lease.accessWarning
  const why = lease.failureError ?? `the lease is ${lease.state}`
  throw new DeadBox(cannotEnterText(visitor, why, false), why)
}

/** `ssh` only warns of a failed script, so that the box can be inspected. */
const waitedForSetup = (
  { cli, claims, lease, flags, say }: Visitor,
  entrance: Entrance,
  folder: string,
  signal: AbortSignal,
): Promise<boolean> => {
  const spawn = (words: string[]): ChildProcess => entrance.spawn(words, { stdio: 'pipe' })
  const showLog = (line: string): void => cli.say(`setup: ${line}`)
  return waitForSetup({ folder, notes: claims.privateFiles(lease.id).folder, spawn, signal, say, showLog }).catch((error: unknown) => {
    if (!flags['entersRetained'] || signal.aborted) throw error
    cli.warn(messageOf(error))
    return false
  })
}

const defaultConnectMs = 300_000
/** How long an earlier connection may take to answer before a new one replaces it. */
const reusedMs = 5000
const newTokens = 2

/**
 * Logs in, which is retried because sshd can start, and a granted key arrive, after the lease is active. The address is read again each
 * time, because it can change.
 * @param prepare the first work in the box, which must be safe to repeat. It also shows whether a reused connection still works.
 */
export const enterBox = async (
  visitor: Visitor,
  signal: AbortSignal,
  prepare?: (entrance: Entrance, box: Box) => Promise<Entrance>,
): Promise<Entrance> => {
  const { lease, flags } = visitor
  const limitMs = (flags['connectTimeout'] as number | undefined) ?? defaultConnectMs
  let deadline = performance.now() + limitMs
  const dead = (why: string): DeadBox => new DeadBox(cannotEnterText(visitor, why), why)
  const isFromPool = lease.fleet !== null && flags['id'] === undefined
  // A pool's box may have died while it waited, and a login to a dead address would only time out.
  let warning = isFromPool ? await askProvider(visitor) : null
  let refused: LoginProblem | null = null
  for (let tries = 0, tokens = 0; ; tries += 1) {
    const found: Found = await findEntrance(visitor, signal, refused !== null).catch(async (error: unknown) => {
      signal.throwIfAborted()
      if (tries > 0) await askProvider(visitor)
      throw refused ? failure(cannotEnterText(visitor, refused.why)) : error
    })
    const [entrance, options, setupFolder] = found
    const { door, access } = entrance
    if (warning !== null && !door.login) throw dead(warning)
    const problem = await (async () => door.login?.(access, options, signal))().catch((error: unknown): LoginProblem => ({
      why: messageOf(error),
      retry: false,
    }))
    signal.throwIfAborted()
    if (setupFolder && (!problem || problem === 'reused') && (await waitedForSetup(visitor, entrance, setupFolder, signal))) {
      // A connection keeps the groups that its user had at login, and the script may have added some.
      closeShared(visitor.claims.privateFiles(lease.id).folder, 'stop')
      deadline = performance.now() + limitMs
      continue
    }
    if (!problem) return (await prepare?.(entrance, entrance.box(signal))) ?? entrance
    if (problem === 'reused') {
      const box = { ...entrance.box(signal), startMs: reusedMs }
      try {
        return prepare ? await prepare(entrance, box) : (await inBox(box, ':'), entrance)
      } catch (error) {
        if (!(error instanceof NotReached)) throw error
        closeShared(visitor.claims.privateFiles(lease.id).folder, 'stop')
        continue
      }
    }
    if (tries % 5 === 0 || !problem.retry) warning = await askProvider(visitor)
    // A box that is not new has booted already, so a warning from its provider means that waiting will not help.
    const isFinal = flags['id'] !== undefined || (isFromPool && !warning?.startsWith('failed to refresh'))
    if (warning !== null && isFinal && (problem.retry || problem.tokenRefused)) throw dead(warning)
    refused = problem.tokenRefused && (tokens += 1) <= newTokens ? problem : null
    if (refused) continue
    if (!problem.retry) throw failure(cannotEnterText(visitor, problem.why))
    if (performance.now() > deadline)
      throw failure(
        cannotEnterText(visitor, `no SSH connection within ${formatDuration(limitMs)} (${problem.why}). ${warning ?? problem.advice}`),
      )
    if (tries === 0) visitor.say(lease.fleet === null ? `waiting for SSH (${problem.why})` : 'waiting for the box to install the SSH key')
    await sleep(Math.min(500 * (tries + 1), 3000), undefined, { signal }).catch(() => signal.throwIfAborted())
  }
}

/** A process box works in this machine's folders. */
export const sharesFiles = ({ access }: Entrance): boolean => access.kind === 'namespace' || access.kind === 'session'
