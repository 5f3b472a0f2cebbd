/** What `run` does between getting a lease and releasing it: connect, sync, run the command and download, with heartbeats throughout. */
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { heartbeatWarning, keepBeating } from '../../client/heartbeat.ts'
import { formatDuration } from '../../lib/duration.ts'
import { hex } from '../../lib/ids.ts'
import { lookUpCommand } from '../../lib/shell-lookup.ts'
import type { Access, AccessAnswer, LeaseView } from '../../model/wire/index.ts'
import type { ClaimStore } from '../../store/claims.ts'
import { download, hideFromGit } from '../transfer/download.ts'
import type { Box } from '../transfer/in-box.ts'
import type { Transfer } from '../transfer/options.ts'
import { syncTree } from '../transfer/sync.ts'
import type { Cli, Flags } from './cli.ts'
import { CliError, exitCodes, messageOf } from './errors.ts'
import { patiently } from './http.ts'
import { Interrupted, type Interrupts } from './interrupts.ts'
import type { BoxDoor, EnterOptions } from './io.ts'
import { explainEnd } from './lease-end.ts'
import { hasEnded } from './lease-text.ts'
import { checkAccess, leasePath } from './leases.ts'
import type { Session } from './session.ts'
import { type Ended, superviseCommand } from './supervise.ts'

export interface Visit {
  cli: Cli
  session: Session
  claims: ClaimStore
  lease: LeaseView
  words: string[]
  transfer: Transfer
  interrupts: Interrupts
  flags: Flags
  /** Prints unless `--quiet` is set. */
  say: (text: string) => void
}

export interface Visited extends Ended {
  downloadFailed: boolean
}

interface Entrance {
  door: BoxDoor
  access: Access
  options: EnterOptions
}

const failure = (text: string): CliError => new CliError(text, exitCodes.runFailed)

const cannotEnter = ({ lease, flags }: Visit, why: string): CliError => {
  // `run` releases a lease that it created.
  const advice = flags['id'] === undefined ? '' : `; release the lease with "leasehold stop ${lease.slug}"`
  return failure(`cannot enter the box of lease ${lease.id} (${lease.slug}): ${why}${advice}`)
}

const findEntrance = async (visit: Visit, signal: AbortSignal): Promise<Entrance> => {
  const { cli, session, lease, claims } = visit
  const { access, holder } = await session.client.get<AccessAnswer>(`${leasePath(lease.id)}/access`, {
    ...patiently,
    deadlineMs: 30_000,
    signal,
  })
  if (access.kind === 'none') throw failure(`cannot run commands in lease ${lease.id} (${lease.slug}): ${access.why}`)
  const cwd = cli.io.folder
  if (!existsSync(cwd)) throw failure(`the working directory ${cwd} no longer exists: change to another one`)
  const { environment } = cli.io
  // Without a token of its own, a remote box must not get that of an outer `run`.
  const own = { env: { ...environment, LEASEHOLD_LEASE_TOKEN: holder?.leaseToken }, lease: lease.id }
  const keyFile = access.kind === 'ssh' ? { keyFile: claims.privateFiles(lease.id).sshKey } : {}
  const options = holder || access.kind === 'ssh' || access.kind === 'exec' ? { ...own, ...keyFile } : { env: environment }
  return { door: await cli.io.door(access), access, options: { cwd, ...options } }
}

const defaultConnectMs = 300_000

/** sshd can start, and a granted key arrive, after the lease is active. The address is read again each time, because it can change. */
const connect = async (visit: Visit, signal: AbortSignal): Promise<Entrance> => {
  const limitMs = (visit.flags['connectTimeout'] as number | undefined) ?? defaultConnectMs
  const deadline = performance.now() + limitMs
  for (let tries = 0; ; tries += 1) {
    const entrance = await findEntrance(visit, signal)
    const { door, access, options } = entrance
    const problem = await (async () => door.probe?.(access, options, signal))().catch((error: unknown) => ({
      why: messageOf(error),
      retry: false,
    }))
    signal.throwIfAborted()
    if (!problem) return entrance
    if (!problem.retry) throw cannotEnter(visit, problem.why)
    // A reused box has booted already, so a warning from its provider means that waiting will not help.
    const ended =
      visit.flags['id'] !== undefined && tries % 10 === 0 ? (await checkAccess(visit.session.client, visit.lease)).accessWarning : null
    if (ended !== null) throw cannotEnter(visit, ended)
    if (performance.now() > deadline)
      throw cannotEnter(
        visit,
        `no SSH connection within ${formatDuration(limitMs)} (${problem.why}). Check that this machine can reach the box and is in the backend's sshCidrs`,
      )
    if (tries === 0)
      visit.say(visit.lease.fleet === null ? `waiting for SSH (${problem.why})` : 'waiting for the box to install the SSH key')
    await sleep(Math.min(500 * (tries + 1), 3000), undefined, { signal }).catch(() => signal.throwIfAborted())
  }
}

const spawnIn = (visit: Visit, { door, access, options }: Entrance, words: string[], more: EnterOptions): ChildProcess => {
  try {
    return door.spawnInBox(access, words, { ...options, ...more })
  } catch (error) {
    throw cannotEnter(visit, messageOf(error))
  }
}

const ignoring = (signals: NodeJS.Signals[], words: string[]): string[] => {
  const trap = `trap '' ${signals.map((signal) => signal.slice(3)).join(' ')}`
  return signals.length === 0 ? words : ['/bin/sh', '-c', `${trap}\n${lookUpCommand}exec "$@"`, 'leasehold', ...words]
}

const boxOf = (visit: Visit, entrance: Entrance, signal: AbortSignal): Box => ({
  spawn: (words) => spawnIn(visit, entrance, words, { stdio: 'pipe' }),
  signal,
})

/** A process box runs in the caller's own folder, so it needs no sync. @returns the entrance to the folder that matches the caller's */
const sync = async (visit: Visit, entrance: Entrance, signal: AbortSignal): Promise<Entrance> => {
  const { cli, flags, claims, lease, transfer } = visit
  const { access } = entrance
  if (transfer.readTree === null || (access.kind !== 'ssh' && access.kind !== 'docker' && access.kind !== 'exec')) return entrance
  const tree = transfer.readTree()
  const record = claims.privateFiles(lease.id).synced
  const syncing = syncTree(boxOf(visit, entrance, signal), tree, record, flags['id'] !== undefined)
  try {
    visit.say(await cli.waiting(flags, 'Syncing files', syncing))
  } catch (error) {
    signal.throwIfAborted()
    throw failure(`--sync failed, so the command was not run: ${messageOf(error)}`)
  }
  return { ...entrance, access: { ...access, folder: posix.join(access.folder, tree.prefix) } }
}

/** @returns whether it succeeded */
const fetchDownloads = async (visit: Visit, entrance: Entrance): Promise<boolean> => {
  const { cli, flags, lease, transfer, interrupts } = visit
  const folder = transfer.downloadTo ?? join(cli.io.folder, `leasehold-${lease.slug}-${hex(3)}`)
  try {
    const box = boxOf(visit, entrance, interrupts.abortOnNext())
    visit.say(await cli.waiting(flags, 'Downloading', download(box, transfer.downloads, folder)))
    return true
  } catch (error) {
    cli.say(`--download failed: ${error instanceof Interrupted ? 'it was interrupted' : messageOf(error)}`)
    return false
  } finally {
    if (transfer.downloadTo === null) hideFromGit(folder)
  }
}

/** A box that dies ends its command with SIGKILL, or with a lost connection. */
const whyBoxEnded = async ({ session, lease }: Visit, status: number): Promise<string | null> =>
  status === 137 || status === exitCodes.runFailed ? (await checkAccess(session.client, lease)).accessWarning : null

export const visitBox = async (visit: Visit): Promise<Visited> => {
  const { cli, session, lease, transfer, interrupts, flags } = visit
  if (lease.accessWarning !== null) cli.warn(lease.accessWarning)
  const leaseEnded = new AbortController()
  const early = AbortSignal.any([interrupts.abortOnNext(), leaseEnded.signal])
  let running = false
  let told: Promise<void> | null = null
  const tell = async (command: 'ended' | 'running', otherwise: () => Promise<string | null> | string): Promise<void> => {
    const text = (await explainEnd(session.client, lease, command, Date.now())) ?? (await otherwise())
    if (text !== null) cli.warn(text)
  }
  // A retained box has no lease left to renew.
  const beats = hasEnded(lease)
    ? null
    : keepBeating(
        session.client,
        lease,
        (why) => {
          if (running) told ??= tell('running', () => `lease ${lease.id} ended while the command was running: ${why}`)
          else leaseEnded.abort(failure(`lease ${lease.id} ended before the command started: ${why}`))
        },
        (error, last) => cli.warn(heartbeatWarning(error, last)),
      )
  try {
    const connected = await cli.waiting(flags, 'Connecting to the box', connect(visit, early))
    if (beats) await session.direct?.touch(lease.id, { state: 'running' })
    const entrance = await sync(visit, connected, early)
    early.throwIfAborted()
    const variables = Object.keys(transfer.variables).length > 0 ? { variables: transfer.variables } : {}
    const child = spawnIn(visit, entrance, ignoring(interrupts.ignored, visit.words), { stdio: 'inherit', ...variables })
    running = true
    const ended = await superviseCommand(child, entrance.access, entrance.door, interrupts, visit.say)
    // A command may catch the signal that ends its box and exit with any status, but rarely with 0.
    if (beats && ended.unasked && ended.status !== 0) told ??= tell('ended', () => whyBoxEnded(visit, ended.status))
    await told
    // An interrupted run has no result to keep.
    const wanted = transfer.downloads.length > 0 && (ended.unasked || ended.status === 0)
    return { ...ended, downloadFailed: wanted && !(await fetchDownloads(visit, entrance)) }
  } finally {
    beats?.stop()
  }
}
