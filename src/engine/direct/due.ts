/** Gathers a direct box's reasons to stay from this computer's records. */
import { type DueFacts, expiredAtOf, notesOf } from '../../model/direct/auto-cleanup.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { waitsOf } from '../../model/direct/wait.ts'
import { isLive } from '../../model/lease/index.ts'
import type { Use } from '../../model/lease/stay.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import { type HoldRow, listHolds } from '../../store/holds.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { gatherStays } from '../../store/stays.ts'
import { leaseFacts } from '../facts.ts'
import { holdTargetOf } from '../keeping/deadline.ts'
import { loadRecord } from './record.ts'
import type { DirectRuntime } from './runtime.ts'

export interface DueRecord {
  claim: Claim
  lease: LeaseRow
  instance: { state: string }
  /** Known only under the claim's lock. */
  use?: Use
}

/** Reads no file. */
export const recordedFacts = ({ claim, lease, instance }: DueRecord): Omit<DueFacts, 'stays'> => {
  const facts = leaseFacts(lease)
  const isBeingDeleted = facts.releaseDeletes !== false && (instance.state === 'terminating' || !isLive(lease.state))
  return { claim, expiredAt: expiredAtOf(claim, facts.expiresAt), isBeingDeleted }
}

/** A claim that stays locked has a live client, which is working on the box. */
export const useOf = ({ claims }: DirectRuntime, leaseID: string, lockWaitMs: number): Promise<Use> =>
  claims
    .locked(leaseID, (file) => file.use(), lockWaitMs)
    .catch((error: unknown) => {
      if (error instanceof ClaimLockTimeout) return 'command'
      throw error
    })

/** The end of the last hold that lasted beyond the box's expiry or replacement. A hold without an end can be removed now at the earliest. */
const holdEndOf = async (runtime: DirectRuntime, claim: Claim, expiredAt: number): Promise<number | undefined> => {
  const { store } = runtime.context
  const now = await store.now()
  const unusedSince = Math.min(expiredAt, Number(notesOf(claim).replacedAt ?? Infinity))
  const endOf = (hold: HoldRow): number => Math.min(hold.removed_at ?? hold.until_at ?? now, hold.until_at ?? Infinity)
  const holds = await store.read((session) => listHolds(session, { project: null, all: true, now }))
  const later = holds.filter((hold) => endOf(hold) >= unusedSince)
  if (later.length === 0) return undefined
  const { lease, attempt } = await loadRecord(runtime, claim.leaseID)
  const target = holdTargetOf(lease, attempt)
  const own = later.filter((hold) => holdAmong([{ id: hold.id, targetType: hold.target_type, targetId: hold.target_id }], target))
  return own.length > 0 ? Math.max(...own.map(endOf)) : undefined
}

/**
 * @param graceMs the caller's own `autoCleanup`. The default gives the earliest time for any command's cleanup, which is the one to print
 * @throws if the records of its results cannot be read
 */
export const dueFactsOf = async (runtime: DirectRuntime, record: DueRecord, graceMs = 0): Promise<DueFacts> => {
  const { claim, lease, use = 'none' } = record
  const recorded = recordedFacts(record)
  const waits = waitsOf(notesOf(claim), { expiredAt: recorded.expiredAt, reuse: lease.reuse, graceMs })
  const stays = await gatherStays(runtime.claims, 'automatic', {
    leaseID: lease.id,
    isKept: isKeptOnRecord(leaseFacts(lease)),
    readUse: () => use,
    waits: waits && { ...waits, holdEndsAt: await holdEndOf(runtime, claim, recorded.expiredAt) },
  })
  return { ...recorded, stays }
}
