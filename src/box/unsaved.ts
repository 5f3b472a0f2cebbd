/** Opens a box's record of unsaved results, and ends the entries that a copy has fetched. */
import { posix } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { notesOf } from '../model/direct/auto-cleanup.ts'
import { leftAfterCopy } from '../model/repo/unsaved.ts'
import type { Access, LeaseView } from '../model/wire/index.ts'
import type { ClaimStore } from '../store/claims.ts'
import { type UnsavedRecord, unsavedRecord } from '../store/unsaved.ts'
import type { BoxContext } from './context.ts'
import { isWithin } from './transfer/paths.ts'
import { isProcessBox } from './transport.ts'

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

/**
 * Never throws, because the copy has succeeded.
 * @param sources the paths or patterns that arrived whole: absolute, or relative to the box's working folder
 */
export const noteFetched = async (
  context: BoxContext,
  { lease, access }: { lease: LeaseView; access: Access },
  sources: readonly string[],
): Promise<void> => {
  const remoteFolder = 'folder' in access ? access.folder : ''
  const absolute = (path: string): string => posix.resolve('/', isProcessBox(access) ? context.folder : remoteFolder, path)
  const wasCopied = (path: string): boolean =>
    sources.map(absolute).some((source) => isWithin(absolute(path), source) || posix.matchesGlob(absolute(path), source))
  try {
    const record = unsavedOf(context, lease)
    for (const entry of await record.abandoned()) {
      const left = leftAfterCopy(entry.result, wasCopied)
      if (left !== entry.result) record.update(entry, left)
    }
    if (wasCopied('.')) await dropEarlierLabel(context.claims, lease.id)
  } catch (error) {
    context.reporter.warn(`could not update the unsaved results of ${lease.id}: ${messageOf(error)}`)
  }
}
