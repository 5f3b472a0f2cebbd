/** The step that waits for a command, and reports what happened to its lease and its box meanwhile. */
import type { CommandResult } from '../../box/command.ts'
import type { Connection } from '../../box/connection.ts'
import { findLeftRunning, leftRunningWarning } from '../../box/detached/inspect.ts'
import { type BoxError, hasCode } from '../../box/errors.ts'
import { explainEnd } from '../../box/lease/explain-end.ts'
import { getLease } from '../../box/lease/get.ts'
import { programName, recordRun } from '../../box/lease/record-run.ts'
import { warnOfStoppedServices } from '../../box/services.ts'
import { messageOf } from '../../client/errors.ts'
import { isTreeName } from '../../model/lease/tree-name.ts'
import type { LeaseHandle } from '../handle.ts'
import { isOverdue } from '../mode.ts'
import { warnBeforeTtl } from '../ttl-warning.ts'
import type { BoxUse } from '../use.ts'
import { endBeforeTtl, losesFilesAtTtl } from './before-ttl.ts'
import type { RunOptions, Watch } from './options.ts'
import { below, type Started } from './start.ts'

/** Reports at most once that the lease has ended. */
interface EndReporter {
  /** @param otherwise the warning if the lease gives no reason */
  report(command: 'ended' | 'running', otherwise: string | null): Promise<void>
  reported(): Promise<void>
}

export interface Supervised {
  end: CommandResult
  leaseEnd: EndReporter
}

const endReporter = ({ holder, lease }: LeaseHandle): EndReporter => {
  let reporting: Promise<void> | null = null
  const warn = (text: string | null): void => {
    if (text !== null) holder.reporter.warn(text)
  }
  return {
    report(command, otherwise) {
      reporting ??= explainEnd(holder.client, lease, command, Date.now()).then((why) => warn(why ?? otherwise))
      return reporting
    },
    reported: () => reporting ?? Promise.resolve(),
  }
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

/** The part that the library shares: warns before the TTL, and of services that have stopped. */
export const awaitCommand = async (
  handle: LeaseHandle,
  connection: Connection,
  ending: Promise<CommandResult>,
  { watch, endTime }: { watch?: Watch | undefined; endTime?: (() => number) | undefined } = {},
): Promise<{ end: CommandResult; durationMs: number }> => {
  const startedAt = performance.now()
  const renewsBelowSeconds = watch?.ttlSeconds === undefined ? undefined : watch.ttlSeconds / 2
  const end = await ending.finally(warnBeforeTtl(handle, { renewsBelowSeconds, endTime }))
  const durationMs = Math.round(performance.now() - startedAt)
  if (!end.failure && end.endedBy !== 'abort') await warnOfStoppedServices(handle.holder, connection)
  return { end, durationMs }
}

/** Names the files that the command has left in a work tree's box. With nothing to save, it also starts to release the tree. */
const leaveTree = async (
  { lease }: LeaseHandle,
  { tree, subfolder }: Started,
  end: CommandResult,
  { download, signal }: RunOptions,
): Promise<void> => {
  if (!tree || tree.returning) return
  const isReachable = end.state === 'ended' && !end.failure && !signal.aborted
  if (isReachable && isTreeName(lease.reuse ?? '')) await tree.nameNewFiles?.(below(subfolder, download?.paths ?? []), signal)
  if (!download) void tree.release(end.endWord)
}

/** A background process may still be writing the files to download. Never rejects. */
const warnOfLeftRunning = async (
  { holder }: LeaseHandle,
  connection: Connection,
  { command }: Started,
  { job, words, signal }: RunOptions,
): Promise<void> => {
  try {
    const leader = await command.leader
    const left = leader ? await findLeftRunning(connection, leader, signal) : []
    if (left.length > 0) holder.reporter.warn(leftRunningWarning(job ?? programName(words), left), 'transfer')
  } catch (error) {
    if (!signal.aborted) holder.reporter.warn(`could not check the box for the command's background processes: ${messageOf(error)}`)
  }
}

export const supervise = async (
  handle: LeaseHandle,
  { connection, ended }: BoxUse,
  started: Started,
  options: RunOptions,
): Promise<Supervised> => {
  const { holder, lease } = handle
  const { command, attachments } = started
  const leaseEnd = endReporter(handle)
  const hasResults = Boolean(options.download ?? started.tree?.returning)
  const endTime = hasResults && losesFilesAtTtl(handle) ? endBeforeTtl(handle, command) : undefined
  // The end of the lease does not terminate the command, because a hold may keep its box.
  ended.addEventListener('abort', () => {
    void leaseEnd.report('running', `lease ${lease.id} ended while the command was running: ${(ended.reason as BoxError).why}`)
  })
  const ending = options.supervise?.(command) ?? command.result
  const { end, durationMs } = await awaitCommand(handle, connection, attachments?.follow(command, ending) ?? ending, {
    watch: options.watch,
    endTime,
  })
  if (hasCode(end.failure, 'lease_ended')) await leaseEnd.report('ended', end.problem)
  else if (end.problem !== null) holder.reporter.notice(end.problem)
  // These round trips overlap the calls below.
  const leaving = leaveTree(handle, started, end, options)
  const willDownload = options.download && end.state === 'ended' && !end.failure && end.endedBy === null
  const checking = willDownload ? warnOfLeftRunning(handle, connection, started, options) : undefined
  const exitStatus = end.failure ? null : end.status
  await recordRun(holder, lease.id, { program: programName(options.words), job: options.job, ended: { durationMs, exitStatus } })
  await leaseEnd.reported()
  await noticeExtension(handle)
  await Promise.all([leaving, checking])
  return { end, leaseEnd }
}
