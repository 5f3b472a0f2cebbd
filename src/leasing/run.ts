/** One command in a lease's box: connect, sync, run, sync back, download. The lease is renewed throughout, and never released here. */
import { type Command, type CommandOptions, type CommandResult, gitVariables, startCommand } from '../box/command.ts'
import type { Connection } from '../box/connection.ts'
import { replaceDetached } from '../box/detached/index.ts'
import { type BoxError, hasCode } from '../box/errors.ts'
import { raiseIdleTimeout, restoreIdleTimeout } from '../box/idle-timeout.ts'
import { explainEnd } from '../box/lease/explain-end.ts'
import { checkAccess, getLease, isGone } from '../box/lease/get.ts'
import { programName, recordRun } from '../box/lease/record-run.ts'
import { ensureServices, warnOfStoppedServices } from '../box/services.ts'
import { replacedWarning } from '../box/transfer/report.ts'
import { fileTimeNow } from '../box/transfer/stale.ts'
import type { SyncOptions } from '../box/transfer/sync-options.ts'
import { takeTree, type Tree } from '../box/tree/index.ts'
import type { Returned } from '../box/tree/return-files.ts'
import { notePlainCommand } from '../box/tree/running.ts'
import { unsavedOf } from '../box/unsaved.ts'
import { messageOf } from '../client/errors.ts'
import { hasEnded } from '../client/leases.ts'
import { usesTerminal } from '../lib/remote/relay.ts'
import { notesOf } from '../model/direct/auto-cleanup.ts'
import { keepsFiles } from '../model/lease/stopped.ts'
import { isTreeName } from '../model/lease/tree-name.ts'
import type { Install } from '../model/repo/defaults.ts'
import type { Unsaved } from '../model/repo/unsaved.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { OpenEntry } from '../store/unsaved.ts'
import type { LeaseHandle } from './handle.ts'
import type { Holder } from './holder.ts'
import { isOverdue } from './mode.ts'
import {
  below,
  type Downloaded,
  downloadLeft,
  type DownloadOptions,
  editsLeft,
  noteLostCommand,
  returnEdits,
  saveResults,
  type SyncedBack,
} from './results.ts'
import { isCi } from './settings/load.ts'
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

export interface RunOptions extends PrepareOptions, Pick<CommandOptions, 'stdio' | 'ignoredSignals' | 'timeoutMs'> {
  download?: DownloadOptions | null
  /** Waits for the command in place of `runInBox`, for example to pass signals on. */
  supervise?: (command: Command) => Promise<CommandResult>
}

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
    // Only on a Unix socket does a closed session prove that its client has gone.
    const endsWithClient = isTreeName(handle.lease.reuse ?? '') && connection.shell(signal).isLocal
    const run = { program: programName(options.words), withoutClient: endsWithClient ? 'end' : 'continue' } as const
    const earlierEdits = handle.isNew ? 'stay' : 'return'
    const tree = sync
      ? await takeTree(handle.holder, connection, { ...sharingOf(handle), sync, install, variables, run, earlierEdits, signal })
      : undefined
    return { subfolder: tree?.subfolder ?? '', variables, tree, processFile: tree?.processFile }
  } finally {
    clearTimeout(preparing)
  }
}

/** Only a caller that asked for the box by its reuse name waits for other checkouts. */
export const sharingOf = ({ isNew, reused, lease }: LeaseHandle): { isUnused: boolean; waits: boolean } => ({
  isUnused: isNew && !reused && lease.fleet === null,
  waits: isNew && lease.reuse !== undefined,
})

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

/** The provider cannot be asked about a lease that has ended meanwhile, so the lease is then read by itself. */
const recheckLease = async ({ client }: Holder, known: LeaseView): Promise<LeaseView> => {
  const checked = await checkAccess(client, known)
  return checked === known ? getLease(client, known.id, undefined, AbortSignal.timeout(5000)).catch(() => known) : checked
}

/** Direct mode has a grace period instead, and in CI no client comes back for the edits. */
const outlastPauses = async (handle: LeaseHandle, { renewal }: RunOptions): Promise<void> => {
  const { holder } = handle
  if (holder.direct || isCi(holder.environment) || renewal?.idleTimeoutSeconds !== undefined) return
  handle.lease = await raiseIdleTimeout(holder, handle.lease)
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
  let endPlainCommand: (() => void) | undefined
  let left: { edits: Returned['state']; download: Unsaved | null } = { edits: 'saved', download: null }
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
      if (tree?.ownRun) await outlastPauses(handle, options)
      else if (!handle.isOwn) endPlainCommand = await notePlainCommand(holder, lease.id)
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
    // With nothing to save, the round trip of the release overlaps the steps below.
    if (!tree?.ownRun && !options.download) void tree?.release()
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
    const hasFailed = saved.downloaded.state === 'failed' || saved.syncedBack.state === 'failed'
    const latest = hasFailed && !hasEnded(lease) ? await recheckLease(holder, end.lease) : end.lease
    if (wereReplaced === null && !handle.isOwn && !options.signal.aborted && !isGone(latest))
      holder.reporter.warn("could not check whether another checkout replaced the box's files during the command")
    if (hasFailed && isGone(latest)) await leaseEnd.report('ended', null)
    return { ...end, ...saved, subfolder, lease: latest }
  } finally {
    downloadEntry?.close(left.download)
    void tree?.release(left.edits)
    tree?.abandon()
    endPlainCommand?.()
    await use.end()
    if (left.edits === 'saved') handle.lease = await restoreIdleTimeout(holder, handle.lease)
  }
}

/** Brings back the edits of earlier runs, and sends nothing. */
export const syncBackOnly = async (handle: LeaseHandle, options: PrepareOptions & { sync: SyncOptions }): Promise<SyncedBack> => {
  const use = await handle.use({ ...options, as: 'command' })
  try {
    return await returnEdits(handle, use.connection, { sync: options.sync, signal: options.signal })
  } finally {
    await use.end()
    handle.lease = await restoreIdleTimeout(handle.holder, handle.lease)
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
