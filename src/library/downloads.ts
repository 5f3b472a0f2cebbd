/** Tracks a program's failed downloads, so that `await using` does not delete their only copy. */
import { posix } from 'node:path'
import { hasCode } from '../box/errors.ts'
import { beginSave } from '../box/saves.ts'
import type { Copied } from '../box/transfer/copy.ts'
import { isCopiedWith, noteFetched, unsavedOf } from '../box/unsaved.ts'
import { messageOf } from '../client/errors.ts'
import { outlastPauses } from '../leasing/outlast-pauses.ts'
import { pathsToDownload } from '../model/repo/unsaved.ts'
import type { Use } from './use.ts'

const noteFailure = async ({ context, handle, failedDownloads }: Use, path: string): Promise<void> => {
  const { lease } = handle
  failedDownloads.set(path, 'unrecorded')
  if (context.claims.read(lease.id).kind !== 'claim') return
  try {
    unsavedOf(context, lease).add({ kind: 'download', paths: [path] })
    failedDownloads.set(path, 'recorded')
    await outlastPauses(handle)
  } catch (error) {
    context.reporter.warn(`could not record the unsaved results of ${lease.id}: ${messageOf(error)}`)
  }
}

export const trackDownload = async (use: Use, source: string, download: () => Promise<Copied>): Promise<void> => {
  const { context, connection, failedDownloads } = use
  const path = /^(\/|~\/|~$)/.test(source) ? source : posix.join(use.subfolder, source)
  const noteSaved = await beginSave(context, connection)
  const copied = await download().catch(async (error: unknown) => {
    const isMissing = hasCode(error, 'file_not_found')
    if (isMissing && failedDownloads.delete(path)) await noteFetched(context, connection, [path])
    if (!isMissing && !hasCode(error, 'box_closed')) await noteFailure(use, path)
    throw error
  })
  noteSaved(copied.stamps ?? [])
  const wasCopied = isCopiedWith(context, connection, [path])
  for (const failed of failedDownloads.keys()) if (wasCopied(failed)) failedDownloads.delete(failed)
  if (copied.isWhole !== false) await noteFetched(context, connection, [path])
}

/** The paths of this program's failed downloads that no caller has fetched since. */
export const unsavedDownloads = ({ context, handle, failedDownloads }: Use): string[] => {
  const onRecord = new Set(context.claims.unsavedResults(handle.lease.id).flatMap(pathsToDownload))
  return [...failedDownloads].filter(([path, state]) => state === 'unrecorded' || onRecord.has(path)).map(([path]) => path)
}
