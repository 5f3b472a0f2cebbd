/** When cleanup may delete a lease's box, by this computer's records. */
import { type Cleaner, cleanupDueAt, type DueFacts, notesOf } from '../../model/direct/auto-cleanup.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { isLive } from '../../model/lease/index.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { leaseFacts } from '../facts.ts'
import type { DirectRuntime } from './runtime.ts'

export interface DueRecord {
  claim: Claim
  lease: LeaseRow
  instance: { state: string }
  /** Known only under the claim's lock. */
  isInUse?: boolean
}

export const recordedFacts = ({ claim, lease, instance, isInUse }: DueRecord): Omit<DueFacts, 'unsavedUntil'> => {
  const facts = leaseFacts(lease)
  const isBeingDeleted = facts.releaseDeletes !== false && (instance.state === 'terminating' || !isLive(lease.state))
  return { claim, expiresAt: facts.expiresAt, isKept: isKeptOnRecord(facts), isBeingDeleted, activity: isInUse ? 'in_use' : 'none' }
}

/**
 * @param cleaner the default gives the earliest time for any command's automatic cleanup, which is the one to print
 * @returns in ms; null if that cleaner leaves the box
 * @throws if its unsaved results cannot be read
 */
export const dueAtOf = ({ claims }: DirectRuntime, record: DueRecord, cleaner: Cleaner = { graceMs: 0 }): number | null => {
  if (cleaner !== 'typed' && notesOf(record.claim).autoCleanup === undefined) return null
  return cleanupDueAt({ ...recordedFacts(record), unsavedUntil: claims.unsavedUntil(record.claim) }, cleaner)
}
