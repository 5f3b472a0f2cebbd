/** What `run` does between getting a lease and releasing it: connect, sync, run the command and download, with heartbeats throughout. */
import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { heartbeatWarning, keepBeating } from '../../client/heartbeat.ts'
import { releaseDoor } from '../../lib/remote/spawn.ts'
import { hex } from '../../lib/ids.ts'
import { lookUpCommand } from '../../lib/shell-lookup.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { download, hideFromGit } from '../../box/transfer/download.ts'
import { workspaceVariable } from '../../box/transfer/git.ts'
import { type Box, NotReached } from '../../box/script.ts'
import type { Transfer } from '../transfer/options.ts'
import type { Transferred } from '../../box/transfer/report.ts'
import { syncTree } from '../../box/transfer/sync.ts'
import type { WorkTree } from '../../box/transfer/work-tree.ts'
import { startDetached, Unconfirmed } from '../../box/detached/index.ts'
import { type Entrance, enterBox, isGone, sharesFiles, type Visitor } from '../../box/connect.ts'
import { asCliError, CliError, exitCodes, messageOf } from '../support/errors.ts'
import { Interrupted, type Interrupts } from '../support/interrupts.ts'
import { explainEnd } from '../../box/lease/explain-end.ts'
import { hasEnded } from '../output/lease-text.ts'
import { checkAccess } from '../../box/lease/get.ts'
import { programName, recordRun } from '../../box/lease/record-run.ts'
import { type Ended, superviseCommand } from './supervise.ts'
import { printable } from '../output/text.ts'

export interface Visit extends Visitor {
  words: string[]
  transfer: Transfer
  /** The work tree for `--sync`, which may still be being read. */
  tree?: Promise<WorkTree> | undefined
  interrupts: Interrupts
}

export interface Visited extends Ended {
  /** Something that was requested has not been saved. */
  downloadFailed: boolean
  /** The lease as last read. */
  latest: LeaseView
}

const failure = (text: string): CliError => new CliError(text, exitCodes.runFailed)

const ignoring = (signals: NodeJS.Signals[], words: string[]): string[] => {
  const trap = `trap '' ${signals.map((signal) => signal.slice(3)).join(' ')}`
  return signals.length === 0 ? words : ['/bin/sh', '-c', `${trap}\n${lookUpCommand}exec "$@"`, 'leasehold', ...words]
}

/** Under the GitHub Action, a warning becomes an annotation of the job. */
const report = ({ cli, say }: Visit, { summary, warnings }: Transferred): void => {
  say(summary)
  for (const text of warnings)
    if (cli.io.environment[workspaceVariable] === undefined) cli.warn(text)
    else cli.io.err(`::warning::${printable(text).replaceAll('%', '%25')}\n`)
}

/** A process box runs in the caller's own folder, so it needs no sync. @returns the entrance to the folder that matches the caller's */
const sync = async (visit: Visit, tree: Promise<WorkTree>, entrance: Entrance, box: Box): Promise<Entrance> => {
  if (sharesFiles(entrance)) return (await tree, entrance)
  try {
    report(visit, await syncTree(box, tree, visit.claims.privateFiles(visit.lease.id).synced))
  } catch (error) {
    box.signal.throwIfAborted()
    if (asCliError(error) || (error instanceof NotReached && box.startMs)) throw error
    throw failure(`--sync failed, so the command was not run: ${messageOf(error)}`)
  }
  return entrance.below((await tree).prefix)
}

/** A pod's volume belongs to root, and git refuses a repository in another user's folder. */
const trustEveryOwner = { GIT_CONFIG_COUNT: '1', GIT_CONFIG_KEY_0: 'safe.directory', GIT_CONFIG_VALUE_0: '*' }

const variablesOf = ({ flags, transfer }: Visit, { access }: Entrance): Record<string, string> => ({
  ...(flags['syncGit'] && access.kind === 'exec' ? trustEveryOwner : {}),
  ...transfer.variables,
})

/** The command's local process. It can be loaded while the sync waits for the network. */
const commandOf = (visit: Visit) => {
  const { words, interrupts, flags } = visit
  let held: ChildProcess | undefined
  const spawn = (entrance: Entrance, more = {}): ChildProcess => {
    const variables = variablesOf(visit, entrance)
    const given = Object.keys(variables).length > 0 ? { variables } : {}
    return entrance.spawn(ignoring(interrupts.ignored, words), { stdio: 'inherit', ...given, ...more })
  }
  const discard = (): void => void (held?.kill('SIGKILL'), (held = undefined))
  return {
    discard,
    load: (entrance: Entrance): void =>
      void (discard(), entrance.door.connect && !flags['detach'] && (held = spawn(entrance, { held: true }).on('error', () => {}))),
    start: (entrance: Entrance): ChildProcess => {
      const child = held && releaseDoor(held) ? held : spawn(entrance)
      held = undefined
      return child
    },
  }
}

/** @returns whether everything was saved */
const fetchDownloads = async (visit: Visit, entrance: Entrance): Promise<boolean> => {
  const { cli, flags, lease, transfer, interrupts } = visit
  const folder = transfer.downloadTo ?? join(cli.io.folder, `leasehold-${lease.slug}-${hex(3)}`)
  try {
    const downloading = download(entrance.box(interrupts.abortOnNext()), transfer.downloads, folder, { sharesFiles: sharesFiles(entrance) })
    const result = await cli.waiting(flags, 'Downloading', downloading)
    if (result.files > 0 || result.missing.length === 0 || result.warnings.length > 0) report(visit, result)
    if (result.missing.length > 0 && !flags['downloadsAreOptional']) throw new Error(result.missing.join('; '))
    return true
  } catch (error) {
    cli.say(`--download failed: ${error instanceof Interrupted ? 'it was interrupted' : messageOf(error)}`)
    return false
  } finally {
    if (transfer.downloadTo === null) hideFromGit(folder)
  }
}

export const visitBox = async (visit: Visit): Promise<Visited> => {
  const { cli, session, lease, transfer, tree, interrupts, flags } = visit
  if (lease.accessWarning !== null) cli.warn(lease.accessWarning)
  const cancel = new AbortController()
  const early = AbortSignal.any([interrupts.abortOnNext(), cancel.signal])
  tree?.catch((error: unknown) => cancel.abort(error))
  let running = false
  let told: Promise<void> | null = null
  const tell = async (command: 'ended' | 'running', otherwise: string | null): Promise<void> => {
    const text = (await explainEnd(session.client, lease, command, Date.now())) ?? otherwise
    if (text !== null) cli.warn(text)
  }
  // A retained box has no lease left to renew.
  const beats = hasEnded(lease)
    ? null
    : keepBeating(
        session.client,
        lease,
        (why) => {
          if (running) told ??= tell('running', `lease ${lease.id} ended while the command was running: ${why}`)
          else cancel.abort(failure(`lease ${lease.id} ended before the command started: ${why}`))
        },
        (error, last) => cli.warn(heartbeatWarning(error, last)),
      )
  const command = commandOf(visit)
  try {
    let step = 'Connecting to the box'
    const prepare =
      tree &&
      (async (entered: Entrance, box: Box): Promise<Entrance> => {
        step = 'Syncing files'
        const syncing = sync(visit, tree, entered, box)
        // The sync reports these errors.
        await Promise.race([syncing, tree]).then(
          async () => command.load(entered.below((await tree).prefix)),
          () => {},
        )
        return syncing
      })
    const entrance = await cli.waiting(flags, () => step, enterBox(visit, early, prepare))
    const names = { program: programName(visit.words), job: flags['job'] as string | undefined }
    if (flags['detach']) {
      const detached = { words: visit.words, variables: variablesOf(visit, entrance), job: names.job }
      const visited: Visited = { status: 0, unasked: true, fate: 'unknown', downloadFailed: false, latest: lease }
      try {
        await startDetached({ entrance, leaseID: lease.id, signal: early }, detached)
      } catch (error) {
        if (!(error instanceof Unconfirmed)) throw error
        cli.say(error.message)
        return { ...visited, status: exitCodes.runFailed }
      }
      await recordRun(cli, session.client, lease.id, names)
      return visited
    }
    // An existing lease was marked when it was renewed.
    if (flags['id'] === undefined) await session.direct?.touch(lease.id, { state: 'running' })
    early.throwIfAborted()
    const child = command.start(entrance)
    running = true
    const startedAt = performance.now()
    const ended = await superviseCommand(child, entrance.access, entrance.door, interrupts, visit.say)
    const { status, unasked, fate } = ended
    const result = { durationMs: Math.round(performance.now() - startedAt), exitStatus: fate === 'unknown' ? null : status }
    await recordRun(cli, session.client, lease.id, { ...names, ended: result })
    let latest = lease
    const askProvider = async (): Promise<string | null> => (latest = await checkAccess(session.client, lease)).accessWarning
    // A command may catch the signal that ends its box and exit with any status, but rarely with 0.
    if (beats && unasked && status !== 0) {
      // A box that dies ends its command with a signal, or with a lost connection.
      const warning = [129, 137, 143, exitCodes.runFailed].includes(status) ? await askProvider() : null
      told ??= tell('ended', warning === lease.accessWarning ? null : warning)
    }
    await told
    // An interrupted run has no result to keep.
    if (transfer.downloads.length === 0 || fate === 'not-started' || !(unasked || status === 0))
      return { ...ended, downloadFailed: false, latest }
    if (fate === 'unknown' || isGone(latest)) {
      cli.say(`nothing was downloaded, because ${isGone(latest) ? 'the box is gone' : 'the command may still be running'}`)
      return { ...ended, downloadFailed: true, latest }
    }
    const downloadFailed = !(await fetchDownloads(visit, entrance))
    if (downloadFailed && beats) await askProvider()
    if (isGone(latest)) await (told ??= tell('ended', null))
    return { ...ended, downloadFailed, latest }
  } finally {
    command.discard()
    beats?.stop()
  }
}
