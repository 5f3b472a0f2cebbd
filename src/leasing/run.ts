/** One command in a lease's box: connect, sync, run, sync back, download. The lease is renewed throughout, and never released here. */
import { posix } from 'node:path'
import { type Command, type CommandOptions, type CommandResult, gitVariables, startCommand } from '../box/command.ts'
import type { Connection } from '../box/connection.ts'
import type { BoxContext } from '../box/context.ts'
import { replaceDetached } from '../box/detached/index.ts'
import { type BoxError, hasCode } from '../box/errors.ts'
import { explainEnd } from '../box/lease/explain-end.ts'
import { checkAccess, getLease, isGone } from '../box/lease/get.ts'
import { programName, recordRun } from '../box/lease/record-run.ts'
import { ensureServices, warnOfStoppedServices } from '../box/services.ts'
import type { Confinement } from '../box/transfer/confine.ts'
import { download, hideFromGit } from '../box/transfer/download.ts'
import { replacedWarning, reportTransfer } from '../box/transfer/report.ts'
import { fileTimeNow, staleWarning } from '../box/transfer/stale.ts'
import type { SyncOptions } from '../box/transfer/sync-options.ts'
import { isProcessBox } from '../box/transport.ts'
import { syncBack, takeTree, type Tree } from '../box/tree/index.ts'
import { protectionOf } from '../box/tree/pairing.ts'
import { noteFetched, unsavedOf } from '../box/unsaved.ts'
import { messageOf } from '../client/errors.ts'
import { hasEnded } from '../client/leases.ts'
import { usesTerminal } from '../lib/remote/relay.ts'
import { notesOf } from '../model/direct/auto-cleanup.ts'
import { keepsFiles } from '../model/lease/stopped.ts'
import type { Install } from '../model/repo/defaults.ts'
import type { Unsaved } from '../model/repo/unsaved.ts'
import type { OpenEntry } from '../store/unsaved.ts'
import type { LeaseHandle } from './handle.ts'
import { isOverdue } from './mode.ts'
import { warnBeforeTtl } from './ttl-warning.ts'
import type { UseOptions } from './use.ts'

export interface PrepareOptions extends Omit<UseOptions, 'as'> {
  words: string[]
  variables?: Record<string, string>
  /** The command's name in `.leasehold.yml`, for the event feed. */
  job?: string | undefined
  sync?: SyncOptions | null
  /** Runs after the sync. */
  install?: Install | undefined
}

export interface DownloadOptions {
  /** Paths or patterns below the command's folder. */
  paths: string[]
  to: string
  /** The folder is new and this run's own, so git should ignore it. */
  isNewFolder: boolean
  confinement?: Confinement | undefined
  missing: 'fail' | 'skip'
}

export interface RunOptions extends PrepareOptions, Pick<CommandOptions, 'stdio' | 'ignoredSignals' | 'timeoutMs'> {
  download?: DownloadOptions | null
  /** Waits for the command in place of `runInBox`, for example to pass signals on. */
  supervise?: (command: Command) => Promise<CommandResult>
}

export type Downloaded =
  | { state: 'saved' | 'not-wanted' }
  | { state: 'skipped'; why: 'box-gone' | 'command-running' }
  /** `missing`: the requested paths that the box does not have. */
  | { state: 'failed'; error: unknown; missing: string[] }

export type SyncedBack =
  | { state: 'saved' | 'not-wanted' }
  /** The edits are still in the box. After `refused`, a retry would not help. After a conflict, `savedTo` has a copy of them. */
  | { state: 'failed' | 'refused'; why: string; savedTo?: string | null }

export interface RunResult extends CommandResult {
  /** Where the command started, below the box's working folder. */
  subfolder: string
  downloaded: Downloaded
  syncedBack: SyncedBack
}

/** The command's session opens meanwhile. @returns the place and the variables for the command, and the tree to release */
const syncOrCheck = async (handle: LeaseHandle, connection: Connection, options: PrepareOptions & Partial<Pick<RunOptions, 'stdio'>>) => {
  const { sync, install, signal } = options
  const variables = { ...gitVariables(connection, sync?.git === true), ...options.variables }
  // A detached command, or one with a terminal, opens a session of its own.
  const need = options.stdio === undefined || usesTerminal(options.stdio) ? undefined : 'certain'
  // The sync's own session and git go first.
  const preparing = setTimeout(() => connection.prepareCommand(need), sync ? 30 : 0)
  try {
    if (!sync) await connection.check(signal)
    if (!sharingOf(handle).isUnused)
      await ensureServices(handle.holder, connection, signal).catch((error: unknown) => {
        if (options.failedSetup !== 'warn' || signal.aborted) throw error
        handle.holder.reporter.warn(messageOf(error))
      })
    const tree = sync
      ? await takeTree(handle.holder, connection, {
          ...sharingOf(handle),
          sync,
          install,
          variables,
          isRun: true,
          program: programName(options.words),
          signal,
        })
      : undefined
    return { subfolder: tree?.subfolder ?? '', variables, tree }
  } finally {
    clearTimeout(preparing)
  }
}

/** Only a caller that asked for the box by its reuse name waits for other checkouts. */
export const sharingOf = ({ isNew, reused, lease }: LeaseHandle): { isUnused: boolean; waits: boolean } => ({
  isUnused: isNew && !reused && lease.fleet === null,
  waits: isNew && lease.reuse !== undefined,
})

const returnEdits = async (
  { holder }: LeaseHandle,
  connection: Connection,
  options: Parameters<typeof syncBack>[2],
): Promise<SyncedBack> => {
  try {
    const returned = await syncBack(holder, connection, options)
    if ('refusal' in returned) return { state: 'refused', why: returned.refusal }
    if (returned.conflicts.length > 0) return { state: 'failed', why: returned.summary, savedTo: returned.savedTo }
    if (returned.written.length + returned.deleted.length === 0 && returned.summary !== '') holder.reporter.info(returned.summary)
    return { state: 'saved' }
  } catch (error) {
    return { state: 'failed', why: options.signal.aborted ? 'it was interrupted' : messageOf(error) }
  }
}

const below = (subfolder: string, paths: readonly string[]): string[] => paths.map((path) => posix.join(subfolder, path))

const editsLeft = (back: SyncedBack): 'saved' | 'unfinished' | 'conflict' => {
  if (!('why' in back)) return 'saved'
  return back.savedTo ? 'conflict' : 'unfinished'
}

const downloadLeft = (downloaded: Downloaded, subfolder: string, wanted: readonly string[]): Unsaved | null => {
  if (downloaded.state === 'saved' || downloaded.state === 'not-wanted') return null
  const paths = downloaded.state === 'failed' && downloaded.missing.length > 0 ? downloaded.missing : wanted
  return { kind: 'download', paths: below(subfolder, paths) }
}

/** After a lost connection, the box may have results even if the run named none. Never throws, so that the command's status is kept. */
const noteLostCommand = ({ holder, lease }: LeaseHandle, end: CommandResult): void => {
  if (end.state !== 'unknown' || end.endedBy === 'interrupt' || isGone(end.lease) || hasCode(end.failure, 'lease_ended')) return
  try {
    if (holder.claims.read(lease.id).kind === 'claim') unsavedOf(holder, lease).add({ kind: 'unknown' })
  } catch (error) {
    holder.reporter.warn(`could not record the unsaved results of ${lease.id}: ${messageOf(error)}`)
  }
}

const downloadResults = async (
  context: BoxContext,
  connection: Connection,
  { paths, to, isNewFolder, confinement, missing: ifMissing }: DownloadOptions,
  { subfolder, since, signal }: { subfolder: string; since: string | null; signal: AbortSignal },
): Promise<Downloaded> => {
  const { reporter } = context
  try {
    const downloading = download(connection.shell(signal, subfolder), paths, to, {
      sharesFiles: isProcessBox(connection.access),
      confinement,
      protection: isNewFolder ? undefined : protectionOf(context, connection.lease),
    })
    const result = await reporter.during('download', downloading)
    if (since !== null) result.warnings.push(...(await staleWarning(connection.shell(signal, subfolder), result.paths, since)))
    if (result.files > 0 || result.missing.length === 0 || result.warnings.length > 0) reportTransfer(reporter, result)
    const fetched = paths.filter((path) => ifMissing === 'skip' || !result.unsaved.includes(path))
    if (result.isWhole) await noteFetched(context, connection, below(subfolder, fetched))
    if (result.missing.length === 0 || ifMissing === 'skip') return { state: 'saved' }
    return { state: 'failed', error: new Error(result.missing.join('; ')), missing: result.unsaved }
  } catch (error) {
    return { state: 'failed', error, missing: [] }
  } finally {
    if (isNewFolder) hideFromGit(to, (text) => reporter.warn(text))
  }
}

const saveResults = async (
  handle: LeaseHandle,
  connection: Connection,
  { sync, download: wanted, signal }: RunOptions,
  { end, tree, ...place }: { end: CommandResult; subfolder: string; since: string | null; tree: Tree | undefined },
): Promise<Pick<RunResult, 'downloaded' | 'syncedBack'>> => {
  const none = { state: 'not-wanted' } as const
  const back = sync?.back && tree?.record ? { sync, signal, base: tree.record, wasAlone: handle.isNew } : null
  const skip = (downloaded: Downloaded, why: string) => ({
    downloaded: wanted ? downloaded : none,
    syncedBack: back ? ({ state: 'failed', why } as const) : none,
  })
  if (end.state === 'not-started') return { downloaded: none, syncedBack: none }
  // An interrupted run has no result to download, but its edits may be wanted.
  if ((end.endedBy === 'interrupt' || end.endedBy === 'abort') && end.status !== 0) return skip(none, 'the command was interrupted')
  if (isGone(end.lease)) return skip({ state: 'skipped', why: 'box-gone' }, 'the box is gone')
  if (end.state === 'unknown') return skip({ state: 'skipped', why: 'command-running' }, 'the command may still be running')
  const syncedBack = back ? await returnEdits(handle, connection, back) : none
  return { syncedBack, downloaded: wanted ? await downloadResults(handle.holder, connection, wanted, { ...place, signal }) : none }
}

/** Reports at most once that the lease has ended. */
const endReporter = ({ holder, lease }: LeaseHandle) => {
  let reporting: Promise<void> | null = null
  const warn = (text: string | null): void => void (text !== null && holder.reporter.warn(text))
  return {
    report(command: 'ended' | 'running', otherwise: string | null): Promise<void> {
      reporting ??= explainEnd(holder.client, lease, command, Date.now()).then((why) => warn(why ?? otherwise))
      return reporting
    },
    reported: () => reporting,
  }
}

/**
 * A renewal has usually marked an existing box. The claim shows whether another run has ended since, and left it idle. A cloud's machine
 * waits for the sync, because a client that dies leaves it the long grace period, which is billed.
 */
const markRunning = async (handle: LeaseHandle, preparing: Promise<unknown>): Promise<void> => {
  if (!handle.isNew || !handle.holder.direct) return
  if (!keepsFiles(handle.lease)) await preparing
  else {
    const read = handle.holder.claims.read(handle.lease.id)
    if (read.kind === 'claim' && notesOf(read.claim).boxState === 'running') return
  }
  await handle.mark('running')
}

/** Another command may have extended the lease since the last heartbeat. */
const noticeExtension = async (handle: LeaseHandle): Promise<void> => {
  const { holder, lease } = handle
  if (handle.isUnrenewed || !isOverdue(holder, lease)) return
  try {
    const latest = await getLease(holder.client, lease.id, undefined, AbortSignal.timeout(5000))
    if (latest.expiresAt > lease.expiresAt) handle.lease = latest
  } catch (error) {
    handle.isUnrenewed = true
    holder.reporter.warn(`could not read lease ${lease.id}: ${messageOf(error)}`)
  }
}

/** @throws only before the command starts: a BoxError, or the reason of `signal` */
export const runInBox = async (handle: LeaseHandle, options: RunOptions): Promise<RunResult> => {
  const { holder } = handle
  const use = await handle.use({ ...options, as: 'command' })
  const { connection, ended } = use
  const { lease } = handle
  const leaseEnd = endReporter(handle)
  const wanted = options.download?.paths ?? []
  let tree: Tree | undefined
  let downloadEntry: OpenEntry | undefined
  let left: { edits: ReturnType<typeof editsLeft>; download: Unsaved | null } = { edits: 'saved', download: null }
  try {
    const { subfolder, since, command } = await use.call(options.signal, async (signal) => {
      const preparing = syncOrCheck(handle, connection, { ...options, signal })
      const marking = markRunning(handle, preparing)
      await Promise.allSettled([preparing, marking])
      const prepared = await preparing
      tree = prepared.tree
      await marking
      const began = handle.reused && options.download ? await fileTimeNow(connection.shell(signal)) : null
      handle.checkTimeout(options.timeoutMs)
      const toDownload: Unsaved = { kind: 'download', paths: below(prepared.subfolder, wanted) }
      if (options.download) downloadEntry = await unsavedOf(holder, lease).open(toDownload)
      signal.throwIfAborted()
      const started = startCommand(connection, { ...options, ...prepared })
      left = { edits: 'unfinished', download: toDownload }
      return { ...prepared, since: began, command: started }
    })
    // The command is not terminated from here, because a hold may keep its box.
    ended.addEventListener('abort', () => {
      void leaseEnd.report('running', `lease ${lease.id} ended while the command was running: ${(ended.reason as BoxError).why}`)
    })
    const startedAt = performance.now()
    const endWatch = warnBeforeTtl(handle)
    const end = await (options.supervise?.(command) ?? command.result).finally(endWatch)
    const durationMs = Math.round(performance.now() - startedAt)
    if (hasCode(end.failure, 'lease_ended')) await leaseEnd.report('ended', end.problem)
    else if (end.problem !== null) holder.reporter.notice(end.problem)
    const exitStatus = end.failure ? null : end.status
    await recordRun(holder, lease.id, { program: programName(options.words), job: options.job, ended: { durationMs, exitStatus } })
    await leaseEnd.reported()
    await noticeExtension(handle)
    if (!end.failure) await warnOfStoppedServices(holder, connection)

    const saved = await saveResults(handle, connection, options, { end, subfolder, since, tree })
    left = { edits: editsLeft(saved.syncedBack), download: downloadLeft(saved.downloaded, subfolder, wanted) }
    if (left.edits === 'saved' && left.download === null) noteLostCommand(handle, end)
    const releasing = tree?.release(left.edits)
    // A box that lost the command would not answer either.
    const wereReplaced = end.state === 'ended' && !end.failure && (await releasing)
    if (wereReplaced) holder.reporter.warn(replacedWarning, 'transfer')
    if (wereReplaced === null && !handle.isOwn && !options.signal.aborted)
      holder.reporter.warn("could not check whether another checkout replaced the box's files during the command")
    const hasFailed = saved.downloaded.state === 'failed' || saved.syncedBack.state === 'failed'
    const latest = hasFailed && !hasEnded(lease) ? await checkAccess(holder.client, lease) : end.lease
    if (hasFailed && isGone(latest)) await leaseEnd.report('ended', null)
    return { ...end, ...saved, subfolder, lease: latest }
  } finally {
    downloadEntry?.close(left.download)
    void tree?.release(left.edits)
    tree?.abandon()
    await use.end()
  }
}

/** Brings back the edits of earlier runs, and sends nothing. */
export const syncBackOnly = async (handle: LeaseHandle, options: PrepareOptions & { sync: SyncOptions }): Promise<SyncedBack> => {
  const use = await handle.use({ ...options, as: 'command' })
  try {
    return await returnEdits(handle, use.connection, { sync: options.sync, signal: options.signal })
  } finally {
    await use.end()
  }
}

/**
 * Like `runInBox`, but returns once the command runs.
 * @returns `unconfirmed`: why it is unknown whether the command started. @throws if it did not start
 */
export const detachInBox = async (
  handle: LeaseHandle,
  options: PrepareOptions & { ifRunning: 'fail' | 'replace' },
): Promise<{ subfolder: string; unconfirmed: string | null }> => {
  const { holder } = handle
  const use = await handle.use({ ...options, as: 'command' })
  const starting = use.call(options.signal, async (signal) => {
    const { subfolder, variables, tree } = await syncOrCheck(handle, use.connection, { ...options, signal })
    try {
      await replaceDetached(holder, use.connection, { ...options, isNew: handle.isOwn, subfolder, variables, signal })
    } catch (error) {
      if (hasCode(error, 'connection_lost')) return { subfolder, unconfirmed: messageOf(error) }
      throw error
    } finally {
      await tree?.release()
    }
    await recordRun(holder, handle.lease.id, { program: programName(options.words), job: options.job })
    return { subfolder, unconfirmed: null }
  })
  try {
    return await starting
  } finally {
    await use.end()
  }
}
