/** The step that starts a command. Its results are recorded as unsaved first, so that the record outlives a killed client. */
import { posix } from 'node:path'
import { type Command, type CommandOptions, startCommand } from '../../box/command.ts'
import type { Connection } from '../../box/connection.ts'
import { programName } from '../../box/lease/record-run.ts'
import { fileTimeNow } from '../../box/transfer/stale.ts'
import { callersCheckout } from '../../box/tree/pairing.ts'
import type { Returned } from '../../box/tree/return-files.ts'
import { notePlainCommand } from '../../box/tree/running.ts'
import { unsavedOf } from '../../box/unsaved.ts'
import type { DownloadingRun } from '../../model/repo/unsaved.ts'
import type { OpenEntry } from '../../store/unsaved.ts'
import type { LeaseHandle } from '../handle.ts'
import { outlastPauses } from '../outlast-pauses.ts'
import type { Attachments } from './attach.ts'
import type { RunOptions } from './options.ts'
import type { Prepared } from './prepare.ts'

/** What a run has not brought home. */
export interface Leftovers {
  edits: Returned['state']
  /** Paths or patterns below the command's folder. */
  downloads: readonly string[]
  /** Those of `downloads` that the box does not have. */
  absent?: readonly string[]
}

/** A prepared box, with what will run beside the command. */
export interface Ready extends Prepared {
  attachments?: Attachments
}

export interface Started extends Ready {
  command: Command
  /** The box's time before the command, if the box may have older files at the paths to download. */
  since: string | null
  /** Ends the run's entries, except for the leftovers. Only the first call counts. */
  recordLeftovers(leftovers: Leftovers): void
  /** Releases everything without waiting for the box. Results that were not recorded as saved stay unsaved. */
  close(): void
}

type StartOptions = Pick<RunOptions, 'download' | 'renewal' | 'job' | 'watch'> &
  Omit<CommandOptions, 'variables' | 'subfolder' | 'processFile'>

export const below = (subfolder: string, paths: readonly string[]): string[] => paths.map((path) => posix.join(subfolder, path))

const downloadingRun = ({ holder }: LeaseHandle, { tree }: Ready, { job, words, watch }: StartOptions): DownloadingRun => ({
  checkout: callersCheckout(holder),
  name: job ?? programName(words),
  client: tree?.client,
  processFile: tree?.processFile,
  watches: watch !== undefined,
})

/** Takes over the prepared tree, also if it throws. @param signal aborts this step; `options.signal` terminates the command */
export const start = async (
  handle: LeaseHandle,
  connection: Connection,
  prepared: Ready,
  options: StartOptions,
  signal: AbortSignal,
): Promise<Started> => {
  const { holder, lease } = handle
  const { subfolder, tree } = prepared
  const returning = tree?.returning
  const wanted = options.download?.paths ?? []
  // Other syncs wait for a run with --sync-back instead of leaving its files.
  const run = options.download && !returning ? downloadingRun(handle, prepared, options) : undefined
  const held: { edits?: OpenEntry; download?: OpenEntry; unlock?: (() => void) | undefined } = {}
  const recordLeftovers = ({ edits, downloads, absent = [] }: Leftovers): void => {
    held.edits?.close(returning && edits !== 'saved' ? { ...returning.entry, state: edits } : null)
    const paths = below(subfolder, downloads)
    held.download?.close(paths.length > 0 ? { kind: 'download', paths, absent: below(subfolder, absent), run } : null)
  }
  const close = (): void => {
    recordLeftovers({ edits: 'unfinished', downloads: wanted })
    prepared.attachments?.close()
    tree?.abandon()
    held.unlock?.()
  }
  try {
    const since = handle.origin === 'reused' && options.download ? await fileTimeNow(connection.shell(signal)) : null
    handle.checkTimeout(options.timeoutMs)
    if (options.download) held.download = await unsavedOf(holder, lease).open({ kind: 'download', paths: below(subfolder, wanted), run })
    if (returning) {
      held.edits = await unsavedOf(holder, lease).open(returning.entry)
      // In direct mode, a running command has a grace period instead.
      if (!holder.direct) await outlastPauses(handle, options.renewal?.idleTimeoutSeconds)
    } else if (!handle.isOwn || tree?.client !== undefined) held.unlock = await notePlainCommand(holder, lease.id, tree?.client)
    signal.throwIfAborted()
    const command = startCommand(connection, { ...options, subfolder, variables: prepared.variables, processFile: tree?.processFile })
    return { ...prepared, command, since, recordLeftovers, close }
  } catch (error) {
    recordLeftovers({ edits: 'saved', downloads: [] })
    close()
    throw error
  }
}
