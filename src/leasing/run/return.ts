/** The step that brings a run's edits and downloads home. */
import { posix } from 'node:path'
import type { CommandResult } from '../../box/command.ts'
import type { Connection } from '../../box/connection.ts'
import type { BoxContext } from '../../box/context.ts'
import { isGone } from '../../box/lease/get.ts'
import { beginSave } from '../../box/saves.ts'
import type { Shell } from '../../box/script.ts'
import { download, hideFromGit } from '../../box/transfer/download.ts'
import { reportTransfer } from '../../box/transfer/report.ts'
import { staleWarning } from '../../box/transfer/stale.ts'
import { isProcessBox } from '../../box/transport.ts'
import { protectionOf } from '../../box/tree/pairing.ts'
import type { Returned } from '../../box/tree/return-files.ts'
import { type ReturnOptions, syncBack } from '../../box/tree/return.ts'
import { type CopiedBox, noteFetched } from '../../box/unsaved.ts'
import { messageOf } from '../../client/errors.ts'
import type { LeaseHandle } from '../handle.ts'
import { outlastPauses } from '../outlast-pauses.ts'
import type { DownloadOptions, RunOptions } from './options.ts'
import { below, type Started } from './start.ts'

export type Downloaded =
  | { state: 'saved' | 'not-wanted' }
  | { state: 'skipped'; why: 'box-gone' | 'command-running' }
  /** `missing`: the requested paths of which nothing could be saved. `absent`: the requested paths that the box does not have. */
  | { state: 'failed'; error: unknown; missing: string[]; absent: string[] }

export type SyncedBack = (
  | { state: 'saved' | 'not-wanted' }
  /** The edits are still in the box. After `refused` and `final`, a retry would not help, and `final` has the next step in `why`. */
  | { state: 'failed' | 'refused' | 'final'; why: string }
) & {
  /** Set if the box's edits were read. */
  edits?: Returned['state']
  /** How many files were written or deleted here. */
  changes?: number
}

export interface Results {
  downloaded: Downloaded
  syncedBack: SyncedBack
}

export const returnEdits = async ({ holder }: LeaseHandle, connection: Connection, options: ReturnOptions): Promise<SyncedBack> => {
  try {
    const returned = await syncBack(holder, connection, options)
    if ('refusal' in returned) return { state: 'refused', why: returned.refusal }
    if (returned.conflicts.length > 0) return { state: returned.isFinal ? 'final' : 'failed', why: returned.summary, edits: returned.state }
    const changes = returned.written.length + returned.deleted.length
    if (changes === 0 && returned.summary !== '') holder.reporter.info(returned.summary)
    return { state: 'saved', edits: returned.state, changes }
  } catch (error) {
    return { state: 'failed', why: options.signal.aborted ? 'it was interrupted' : messageOf(error) }
  }
}

/** The folder of a command, in a running or a stopped box. */
export interface DownloadSource {
  box: CopiedBox
  subfolder: string
  /** As in `Started`. */
  since?: string | null
  withShell<T>(paths: readonly string[], read: (shell: Shell) => Promise<T>): Promise<T>
}

export const runningSource = (connection: Connection, subfolder: string, signal: AbortSignal): DownloadSource => ({
  box: connection,
  subfolder,
  withShell: (_paths, read) => read(connection.shell(signal, subfolder)),
})

export const downloadResults = async (
  context: BoxContext,
  source: DownloadSource,
  { paths, to, isNewFolder, confinement, missing: ifMissing }: DownloadOptions,
): Promise<Downloaded> => {
  const { reporter } = context
  const { box, subfolder, since } = source
  let absent: string[] = []
  const onAbsent = (found: string[]): void => {
    absent = found
  }
  try {
    const protection = isNewFolder ? undefined : protectionOf(context, box.lease)
    const options = { sharesFiles: isProcessBox(box.access), confinement, protection, onAbsent }
    const noteSaved = await beginSave(context, box)
    const downloading = source.withShell(paths, (shell) => download(shell, paths, to, options))
    const result = await reporter.during('download', downloading)
    noteSaved(result.stamps.map(([path, stamp]) => [posix.join(subfolder, path), stamp]))
    if (since) result.warnings.push(...(await source.withShell(paths, (shell) => staleWarning(shell, result.paths, since))))
    if (result.files > 0 || result.missing.length === 0 || result.warnings.length > 0) reportTransfer(reporter, result)
    const excused = { fail: [] as string[], skip: paths, 'name-absent': result.absent }[ifMissing]
    if (ifMissing === 'name-absent' && excused.length > 0) reporter.warn(`the failed command did not produce ${excused.join(', ')}`)
    const fetched = paths.filter((path) => excused.includes(path) || !result.unsaved.includes(path))
    if (result.isWhole) await noteFetched(context, box, below(subfolder, fetched))
    if (fetched.length === paths.length) return { state: 'saved' }
    return { state: 'failed', error: new Error(result.missing.join('; ')), missing: result.unsaved, absent: result.absent }
  } catch (error) {
    return { state: 'failed', error, missing: [], absent }
  } finally {
    if (isNewFolder) hideFromGit(to, (text) => reporter.warn(text))
  }
}

export const returnResults = async (
  handle: LeaseHandle,
  connection: Connection,
  { tree, subfolder, since }: Started,
  end: CommandResult,
  { sync, download: wanted, renewal, signal }: RunOptions,
): Promise<Results> => {
  const none = { state: 'not-wanted' } as const
  const back = sync && tree?.returning ? { sync, signal, by: tree.returning.by, wasAlone: handle.origin !== 'attached' } : null
  const skip = (downloaded: Downloaded, why: string): Results => ({
    downloaded: wanted ? downloaded : none,
    syncedBack: back ? { state: 'failed', why } : none,
  })
  if (end.state === 'not-started') return { downloaded: none, syncedBack: none }
  // An interrupted run has no result to download, but its edits may be wanted.
  if ((end.endedBy === 'interrupt' || end.endedBy === 'abort') && end.status !== 0) return skip(none, 'the command was interrupted')
  if (isGone(end.lease)) return skip({ state: 'skipped', why: 'box-gone' }, 'the box is gone')
  // The download does not wait for a coordinator that may be down.
  const raising = wanted ? outlastPauses(handle, renewal?.idleTimeoutSeconds) : undefined
  if (end.state === 'unknown') {
    await raising
    return skip({ state: 'skipped', why: 'command-running' }, 'the command may still be running')
  }
  const syncedBack = back ? await returnEdits(handle, connection, back) : none
  const source = { ...runningSource(connection, subfolder, signal), since }
  const downloaded = wanted ? await downloadResults(handle.holder, source, wanted) : none
  await raising
  return { syncedBack, downloaded }
}
