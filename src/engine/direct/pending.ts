/** The cloud machines and pods that an unattended cleanup may have work with, by this computer's records. No provider is called. */
import { dueAt, notesOf, passAt } from '../../model/direct/auto-cleanup.ts'
import { type Claim, isReady } from '../../model/direct/claim-file.ts'
import { endlessMs, floorOf } from '../../model/direct/floor.ts'
import type { PendingMachine } from '../../model/direct/watcher.ts'
import { isClaimedElsewhere } from './auto-cleanup.ts'
import { dueFactsOf, recordedFacts } from './due.ts'
import { deletionBlock, findRecord, machineClaims } from './record.ts'
import type { DirectRuntime } from './runtime.ts'

const pendingOf = async (runtime: DirectRuntime, claim: Claim): Promise<PendingMachine[]> => {
  const { leaseID } = claim
  const record = await findRecord(runtime, leaseID)
  if (record === null) return []
  const notes = notesOf(claim)
  // A pass reports results that cannot be read.
  const due = await dueFactsOf(runtime, { ...record, claim }).catch(() => ({ ...recordedFacts({ ...record, claim }), stays: [] }))
  const deleteAt = dueAt(due, 'automatic')
  const neverExpires = deleteAt === Infinity || floorOf(notes) === endlessMs
  if (neverExpires && notes.floorState !== 'pending') return []
  const isBlocked = (await deletionBlock(runtime, record)) !== null
  const unblocked = isReady(claim) ? 'usable' : 'unready'
  return [
    {
      leaseID,
      slug: record.lease.slug,
      backend: record.lease.backend,
      isClaimedElsewhere: isClaimedElsewhere(runtime, leaseID),
      isWatched: notes.watched === 'true',
      state: isBlocked ? 'blocked' : unblocked,
      passAt: notes.floorState === 'pending' ? 0 : Math.max(passAt(due), isBlocked ? floorOf(notes) : 0),
      deleteAt,
    },
  ]
}

export const pendingMachines = async (runtime: DirectRuntime): Promise<PendingMachine[]> => {
  const claims = machineClaims(runtime)
  return (await Promise.all(claims.map((claim) => pendingOf(runtime, claim)))).flat()
}
