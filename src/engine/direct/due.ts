/** Gathers a direct box's reasons to stay from this computer's records. */
import { type DueFacts, expiredAtOf, notesOf } from '../../model/direct/auto-cleanup.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { waitsOf } from '../../model/direct/wait.ts'
import { isLive } from '../../model/lease/index.ts'
import type { Use } from '../../model/lease/stay.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import { listHolds } from '../../store/holds.ts'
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

/** The end of the last hold that lasted beyond the move of the box's name. A hold without an end can be removed now at the earliest. */
const holdEndOf = async (runtime: DirectRuntime, claim: Claim): Promise<number | undefined> => {
  const { replacedAt } = notesOf(claim)
  if (replacedAt === undefined) return undefined
  const { store } = runtime.context
  const now = await store.now()
  const { lease, attempt } = await loadRecord(runtime, claim.leaseID)
  const target = holdTargetOf(lease, attempt)
  const holds = await store.read((session) => listHolds(session, { project: null, all: true, now }))
  const own = holds.filter((row) => holdAmong([{ id: row.id, targetType: row.target_type, targetId: row.target_id }], target))
  const ends = own.map((row) => Math.min(row.removed_at ?? row.until_at ?? now, row.until_at ?? Infinity))
  const later = ends.filter((end) => end >= Number(replacedAt))
  return later.length > 0 ? Math.max(...later) : undefined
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
    waits: waits && { ...waits, holdEndsAt: await holdEndOf(runtime, claim) },
  })
  return { ...recorded, stays }
}
