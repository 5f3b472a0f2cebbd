/** Gathers a direct box's reasons to stay from this computer's records. */
import { type DueFacts, expiredAtOf, notesOf, seenAt } from '../../model/direct/auto-cleanup.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { type HoldRecord, laterHolds, waitsOf } from '../../model/direct/wait.ts'
import { isLive } from '../../model/lease/index.ts'
import type { MachineWaits, Use, Waits } from '../../model/lease/stay.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import { identityOf } from '../../store/attempts.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import { listHolds } from '../../store/holds.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { gatherStays } from '../../store/stays.ts'
import { leaseFacts } from '../facts.ts'
import { holdTargetOf } from '../keeping/deadline.ts'
import { type LeaseRecord, loadRecord } from './record.ts'
import type { DirectRuntime } from './runtime.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'

export interface DueRecord {
  claim: Claim
  lease: LeaseRow
  instance: { state: string }
  /** Known only under the claim's lock. */
  use?: Use
  /** From `readHolds`, for a caller that checks many boxes. */
  holds?: readonly HoldRecord[]
}

export const isBeingDeleted = ({ lease, instance }: Pick<DueRecord, 'lease' | 'instance'>): boolean =>
  lease.release_deletes !== 0 && (instance.state === 'terminating' || !isLive(lease.state))

/** Reads no file. */
export const recordedFacts = (record: DueRecord): Omit<DueFacts, 'stays'> => ({
  claim: record.claim,
  expiredAt: expiredAtOf(record.claim, record.lease.expires_at),
  isBeingDeleted: isBeingDeleted(record),
})

/** A claim that stays locked has a live client, which is working on the box. */
export const useOf = ({ claims }: DirectRuntime, leaseID: string, lockWaitMs: number): Promise<Use> =>
  claims
    .locked(leaseID, (file) => file.use(), lockWaitMs)
    .catch((error: unknown) => {
      if (error instanceof ClaimLockTimeout) return 'command'
      throw error
    })

/** Includes the holds that have ended. */
export const readHolds = async ({ context }: DirectRuntime): Promise<HoldRecord[]> => {
  const now = await context.store.now()
  const rows = await context.store.read((session) => listHolds(session, { project: null, all: true, now }))
  return rows.map((row) => ({
    id: row.id,
    targetType: row.target_type,
    targetId: row.target_id,
    untilAt: row.until_at,
    removedAt: row.removed_at,
  }))
}

const holdEndOf = async (runtime: DirectRuntime, { claim, holds }: DueRecord, expiredAt: number): Promise<number | undefined> => {
  const nowMs = await runtime.context.store.now()
  const later = laterHolds(notesOf(claim), holds ?? (await readHolds(runtime)), { expiredAt, nowMs })
  if (later.length === 0) return undefined
  const { lease, attempt } = await loadRecord(runtime, claim.leaseID)
  return holdAmong(later, holdTargetOf(lease, attempt))?.endsAt
}

const boxWaits = async (runtime: DirectRuntime, record: DueRecord, graceMs: number): Promise<Waits | undefined> => {
  const { expiredAt } = recordedFacts(record)
  const waits = waitsOf(notesOf(record.claim), { expiredAt, reuse: record.lease.reuse, graceMs })
  return waits && { ...waits, holdEndsAt: await holdEndOf(runtime, record, expiredAt) }
}

/** Null unless the machine's guard only stops it. */
export const startCommandOf = ({ context }: DirectRuntime, { lease, attempt, config }: LeaseRecord): string | null => {
  const identity = identityOf(attempt)
  return (identity && context.providers.get(lease.provider)?.manualStart?.(identity, config)) ?? null
}

const machineWaits = async (runtime: DirectRuntime, record: DueRecord): Promise<MachineWaits> => {
  const facts = recordedFacts(record)
  const since = seenAt(facts) ?? Math.max(facts.expiredAt, await runtime.context.store.now())
  const isGuarded = runtime.context.providers.get(record.lease.provider)?.backstop === 'destroys'
  return { kind: 'machine', since, guardAt: isGuarded ? facts.expiredAt : undefined }
}

/**
 * @param graceMs the caller's own `autoCleanup`. The default gives the earliest time for any command's cleanup, which is the one to print
 * @throws if the records of its results cannot be read
 */
export const dueFactsOf = async (runtime: DirectRuntime, record: DueRecord, graceMs = 0): Promise<DueFacts> => {
  const { lease, use = 'none' } = record
  const recorded = recordedFacts(record)
  const stays = await gatherStays(runtime.claims, 'automatic', {
    leaseID: lease.id,
    isKept: isKeptOnRecord(leaseFacts(lease)),
    readUse: () => use,
    waits: keepsFiles(lease) ? await boxWaits(runtime, record, graceMs) : await machineWaits(runtime, record),
  })
  return { ...recorded, stays }
}
