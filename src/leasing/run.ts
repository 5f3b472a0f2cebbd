/** One command in a lease's box: connect, sync, run, download. The lease is renewed throughout, and never released here. */
import { messageOf } from '../client/errors.ts'
import { hasEnded } from '../client/leases.ts'
import type { Install } from '../model/repo/defaults.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { type Command, type CommandOptions, type CommandResult, gitVariables, startCommand, statusesOfDeadBox } from '../box/command.ts'
import { type Connection, connectUnchecked } from '../box/connection.ts'
import type { BoxContext } from '../box/context.ts'
import { replaceDetached } from '../box/detached/index.ts'
import { BoxError, hasCode } from '../box/errors.ts'
import { installIfChanged } from '../box/install.ts'
import { explainEnd } from '../box/lease/explain-end.ts'
import { checkAccess, isGone } from '../box/lease/get.ts'
import { programName, recordRun } from '../box/lease/record-run.ts'
import { keepRenewing } from './renew.ts'
import type { ConnectOptions } from '../box/login.ts'
import { download, hideFromGit } from '../box/transfer/download.ts'
import { reportTransfer } from '../box/transfer/report.ts'
import type { SyncOptions } from '../box/transfer/sync-options.ts'
import { syncWorkTree } from '../box/transfer/sync.ts'
import { isProcessBox } from '../box/transport.ts'

export interface PrepareOptions extends ConnectOptions {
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
  missing: 'fail' | 'skip'
}

export interface RunOptions extends PrepareOptions, Pick<CommandOptions, 'stdio' | 'ignoredSignals' | 'timeoutMs'> {
  download?: DownloadOptions | null
  beforeCommand?: () => Promise<unknown>
  /** Waits for the command in place of `runInBox`, for example to pass signals on. */
  supervise?: (command: Command) => Promise<CommandResult>
}

export type Downloaded =
  | { state: 'saved' | 'not-wanted' }
  | { state: 'skipped'; why: 'box-gone' | 'command-running' }
  /** `missing`: the requested paths that the box does not have. */
  | { state: 'failed'; error: unknown; missing: string[] }

export interface RunResult extends CommandResult {
  /** Where the command started, below the box's working folder. */
  subfolder: string
  downloaded: Downloaded
  /** The lease as last read. */
  lease: LeaseView
}

/** Renews the lease, and reports at most once that it has ended. Before the command starts, that aborts `signal` instead. */
const watchLease = (context: BoxContext, lease: LeaseView, given: AbortSignal) => {
  if (lease.accessWarning !== null) context.reporter.warn(lease.accessWarning)
  const ended = new AbortController()
  let hasStarted = false
  let reporting: Promise<void> | null = null
  const report = (command: 'ended' | 'running', otherwise: string | null): Promise<void> => {
    reporting ??= explainEnd(context.client, lease, command, Date.now()).then((why) => {
      const text = why ?? otherwise
      if (text !== null) context.reporter.warn(text)
    })
    return reporting
  }
  const { stop } = keepRenewing(context, lease, (why) => {
    if (hasStarted) void report('running', `lease ${lease.id} ended while the command was running: ${why}`)
    else ended.abort(new BoxError('lease_ended', `lease ${lease.id} ended before the command started: ${why}`))
  })
  return {
    signal: AbortSignal.any([given, ended.signal]),
    started: () => void (hasStarted = true),
    report,
    reported: () => reporting,
    stop,
  }
}

/** The command's session opens meanwhile. @returns the place and the variables for the command */
const syncOrCheck = async (context: BoxContext, connection: Connection, options: PrepareOptions) => {
  const { sync, install, signal } = options
  const step = sync ? context.reporter.during('sync', syncWorkTree(context, connection, sync, signal)) : connection.check(signal)
  // The sync's own session and git go first.
  const preparing = setTimeout(() => connection.prepareCommand(), sync ? 30 : 0)
  const subfolder = (await step.finally(() => clearTimeout(preparing))) ?? ''
  const variables = { ...gitVariables(connection, sync?.git === true), ...options.variables }
  if (sync && install) await installIfChanged(context, connection, install, { variables, signal })
  return { subfolder, variables }
}

const downloadResults = async (
  { reporter }: BoxContext,
  connection: Connection,
  { paths, to, isNewFolder, missing: ifMissing }: DownloadOptions,
  { subfolder, signal }: { subfolder: string; signal: AbortSignal },
): Promise<Downloaded> => {
  try {
    const downloading = download(connection.shell(signal, subfolder), paths, to, { sharesFiles: isProcessBox(connection.access) })
    const result = await reporter.during('download', downloading)
    if (result.files > 0 || result.missing.length === 0 || result.warnings.length > 0) reportTransfer(reporter, result)
    if (result.missing.length === 0 || ifMissing === 'skip') return { state: 'saved' }
    return { state: 'failed', error: new Error(result.missing.join('; ')), missing: result.unsaved }
  } catch (error) {
    return { state: 'failed', error, missing: [] }
  } finally {
    if (isNewFolder) hideFromGit(to, (text) => reporter.warn(text))
  }
}

/** @throws only before the command starts: a BoxError, or the reason of `signal` */
export const runInBox = async (context: BoxContext, lease: LeaseView, options: RunOptions): Promise<RunResult> => {
  const { client, reporter } = context
  const watch = watchLease(context, lease, options.signal)
  const { signal } = watch
  let connection: Connection | undefined
  try {
    connection = await reporter.during('connect', connectUnchecked(context, lease, { ...options, signal }))
    const { subfolder, variables } = await syncOrCheck(context, connection, { ...options, signal })

    await options.beforeCommand?.()
    signal.throwIfAborted()
    const command = startCommand(connection, { ...options, subfolder, variables })
    watch.started()
    const startedAt = performance.now()
    const end = await (options.supervise?.(command) ?? command.result)
    if (end.problem !== null) reporter.notice(end.problem)
    const ended = { durationMs: Math.round(performance.now() - startedAt), exitStatus: end.state === 'unknown' ? null : end.status }
    await recordRun(context, lease.id, { program: programName(options.words), job: options.job, ended })

    let latest = lease
    // A command may catch the signal that ends its box and exit with any status, but rarely with 0.
    if (!hasEnded(lease) && end.endedBy === null && end.status !== 0) {
      if (statusesOfDeadBox.includes(end.status)) latest = await checkAccess(client, lease)
      await watch.report('ended', latest.accessWarning === lease.accessWarning ? null : latest.accessWarning)
    }
    await watch.reported()

    const result = (downloaded: Downloaded): RunResult => ({ ...end, subfolder, downloaded, lease: latest })
    // An interrupted run has no result to keep.
    const wasCancelled = (end.endedBy === 'interrupt' || end.endedBy === 'abort') && end.status !== 0
    if (!options.download || end.state === 'not-started' || wasCancelled) return result({ state: 'not-wanted' })
    if (isGone(latest)) return result({ state: 'skipped', why: 'box-gone' })
    if (end.state === 'unknown') return result({ state: 'skipped', why: 'command-running' })
    const downloaded = await downloadResults(context, connection, options.download, { subfolder, signal: options.signal })
    if (downloaded.state === 'failed' && !hasEnded(lease)) latest = await checkAccess(client, lease)
    if (isGone(latest)) await watch.report('ended', null)
    return result(downloaded)
  } finally {
    connection?.close()
    watch.stop()
  }
}

/**
 * Like `runInBox`, but returns once the command runs.
 * @returns `unconfirmed`: why it is unknown whether the command started. @throws if it did not start
 */
export const detachInBox = async (
  context: BoxContext,
  lease: LeaseView,
  options: PrepareOptions & { ifRunning: 'fail' | 'replace' },
): Promise<{ subfolder: string; unconfirmed: string | null }> => {
  const { signal, stop } = watchLease(context, lease, options.signal)
  let connection: Connection | undefined
  try {
    connection = await context.reporter.during('connect', connectUnchecked(context, lease, { ...options, signal }))
    const { subfolder, variables } = await syncOrCheck(context, connection, { ...options, signal })
    try {
      await replaceDetached(context, connection, { ...options, subfolder, variables, signal })
    } catch (error) {
      if (hasCode(error, 'connection_lost')) return { subfolder, unconfirmed: messageOf(error) }
      throw error
    }
    await recordRun(context, lease.id, { program: programName(options.words), job: options.job })
    return { subfolder, unconfirmed: null }
  } finally {
    connection?.close()
    stop()
  }
}
