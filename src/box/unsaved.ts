/** Opens a box's record of unsaved results, and ends the entries that a copy has fetched. */
import { posix } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { notesOf } from '../model/direct/auto-cleanup.ts'
import { leftAfterCopy } from '../model/repo/unsaved.ts'
import type { Access, LeaseView } from '../model/wire/index.ts'
import type { ClaimStore } from '../store/claims.ts'
import { type UnsavedRecord, unsavedRecord } from '../store/unsaved.ts'
import type { Connection } from './connection.ts'
import type { BoxContext } from './context.ts'
import { readDetached } from './detached/index.ts'
import { restoreIdleTimeout } from './idle-timeout.ts'
import { isInDownload } from './transfer/paths.ts'
import { isProcessBox } from './transport.ts'
import { stateFolder } from './tree/box-list.ts'
import { hasOrphanedCommand } from './tree/running.ts'

/** A stopped box has no connection. */
export type CopiedBox = Connection | { lease: LeaseView; access: Access }

/** Cleanup compares an entry's time with the lease's clock, which may be ahead of this machine's. */
export const unsavedOf = ({ claims }: BoxContext, lease: LeaseView): UnsavedRecord =>
  unsavedRecord(claims.privateFiles(lease.id).folder, () => Math.max(Date.now(), Date.parse(lease.lastTouchedAt)))

const dropEarlierLabel = async (claims: ClaimStore, leaseID: string): Promise<void> => {
  const seen = claims.read(leaseID)
  if (seen.kind !== 'claim' || notesOf(seen.claim).unsavedAt === undefined) return
  await claims.locked(leaseID, (file) => {
    const read = file.read()
    if (read.kind !== 'claim') return
    const { unsavedAt: _ended, ...labels } = read.claim.labels
    file.write(read.claim, { ...read.claim, labels })
  })
}

/** Returns a test of whether a copy of `sources` includes a path. */
export const isCopiedWith = (context: BoxContext, { access }: CopiedBox, sources: readonly string[]): ((path: string) => boolean) => {
  const remoteFolder = 'folder' in access ? access.folder : ''
  const absolute = (path: string): string => posix.resolve('/', isProcessBox(access) ? context.folder : remoteFolder, path)
  return (path) => sources.some((source) => isInDownload(absolute(path), absolute(source)))
}

/**
 * Never throws, because the copy has succeeded.
 * @param sources the paths or patterns that arrived whole: absolute, or relative to the box's working folder
 */
export const noteFetched = async (context: BoxContext, box: CopiedBox, sources: readonly string[]): Promise<void> => {
  const { lease } = box
  const wasCopied = isCopiedWith(context, box, sources)
  try {
    const record = unsavedOf(context, lease)
    const fetched = (await record.abandoned()).filter(({ result }) => leftAfterCopy(result, wasCopied) !== result)
    if (fetched.length > 0 && 'shell' in box && (await hasOrphanedCommand(box)))
      return context.reporter.warn(`the command of an earlier run is still running in ${lease.id}, so its results still count as unsaved`)
    for (const entry of fetched) record.update(entry, leftAfterCopy(entry.result, wasCopied))
    if (fetched.length > 0) await restoreIdleTimeout(context, lease)
    if (wasCopied('.')) await dropEarlierLabel(context.claims, lease.id)
  } catch (error) {
    context.reporter.warn(`could not update the unsaved results of ${lease.id}: ${messageOf(error)}`)
  }
}

/** A path that an ended detached command never wrote is no unsaved result. Never throws. */
export const noteMissing = async (context: BoxContext, box: CopiedBox, source: string): Promise<void> => {
  // A sync records its archive before it makes it.
  if (!('shell' in box) || source.split('/').includes(stateFolder)) return
  try {
    const job = await readDetached(box, { signal: AbortSignal.timeout(30_000) })
    if (job !== null && !job.isRunning) await noteFetched(context, box, [source])
  } catch (error) {
    context.reporter.warn(`could not update the unsaved results of ${box.lease.id}: ${messageOf(error)}`)
  }
}
