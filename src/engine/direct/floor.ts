/** Keeps the deadlines of direct cloud machines and pods in step with the holds and freezes. */
import { eachBounded } from '../../lib/bounded.ts'
import { errorText } from '../../lib/redact.ts'
import { notesOf, withNotes } from '../../model/direct/auto-cleanup.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { decideFloor, type FloorNotes, floorOf, type FloorProblem } from '../../model/direct/floor.ts'
import { hasReachedMachine } from '../../model/direct/handover.ts'
import { decideDirect } from '../../model/direct/table.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import type { LockedClaim } from '../../store/claims.ts'
import { activeHolds, everyScope, listFreezes } from '../../store/holds.ts'
import type { HeldLeases } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { holdTargetOf } from '../keeping/deadline.ts'
import { readBox, writeLabels } from './box.ts'
import { findRecord, type LeaseRecord, loadRecord, machineClaims, removalOf, requireClaim } from './record.ts'
import { type DirectRuntime, unlessLocked, withClaim } from './runtime.ts'

const atOnce = 8

/** The notes that the active holds and freezes ask for; null if the claim has them, and its label is written. */
export const wantedFloor = async (
  { context: { store } }: DirectRuntime,
  record: LeaseRecord,
  notes: FloorNotes,
): Promise<FloorNotes | null> => {
  const { lease, attempt } = record
  if (keepsFiles(lease)) return null
  const nowMs = await store.now()
  const holds = await store.read((session) => activeHolds(session, nowMs))
  const freezes = await store.read(listFreezes)
  const target = holdTargetOf(lease, attempt)
  const linked = notes.floorHolds?.split(',') ?? []
  const ends = holds
    .filter((row) => linked.includes(row.id) || holdAmong([{ id: row.id, targetType: row.target_type, targetId: row.target_id }], target))
    .map((row) => row.until_at ?? Infinity)
  if (freezes.some(({ scope }) => scope === everyScope || scope === attempt.scope)) ends.push(Infinity)
  const heldUntil = ends.length === 0 ? null : Math.max(...ends)
  const floorAt = decideFloor({ heldUntil, floorAt: floorOf(notes), isStopped: removalOf(record) === 'ordered', nowMs })
  return floorAt === floorOf(notes) && notes.floorState !== 'pending' ? null : { floorAt: String(floorAt), floorState: 'pending' }
}

/** Changes neither the lease nor its `keep`. A state that means deletion, whatever the deadline, becomes `ready`. */
const writeFloor = async (runtime: DirectRuntime, record: LeaseRecord): Promise<FloorProblem | null> => {
  const leaseID = record.lease.id
  const observed = await readBox(runtime, record)
  // After an accepted delete, a not-found does not mean that a new machine is not visible yet.
  const removals = record.removals.filter((row) => row.attempt_id === record.attempt.id)
  const isDeleted = observed.kind === 'absence_unproved' && removals.some((row) => hasReachedMachine(row, record.attempt.native_id))
  if (observed.kind === 'absent' || isDeleted) return { kind: 'ended', leaseID, why: 'its machine no longer exists' }
  if (observed.kind !== 'present' || observed.labels === null)
    throw new Error('why' in observed ? observed.why : 'its labels cannot be read')
  const keep = decideDirect(observed.labels, 0).reason === 'keep'
  const state = (['running', 'provisioning'] as const).find((one) => one === observed.labels?.['state']) ?? 'ready'
  const outcome = await writeLabels(runtime, record, { ...leaseFacts(record.lease), state, keep }, { evenIfStopped: true })
  if (outcome.kind === 'ended') return { kind: 'ended', leaseID, why: outcome.why }
  if (outcome.kind !== 'moved') throw new Error(outcome.kind === 'unknown' ? outcome.error : outcome.why)
  if (outcome.destroyedAt === undefined) return null
  return { kind: 'limited', leaseID, why: "the provider's lifetime limit cannot be lifted", at: outcome.destroyedAt }
}

const moveFloor = async (runtime: DirectRuntime, file: LockedClaim, held: HeldLeases | undefined): Promise<FloorProblem | null> => {
  if (file.read().kind === 'none') return null
  const record = await loadRecord(runtime, file.leaseID)
  const before = requireClaim(file, record)
  const linked = new Set([notesOf(before).floorHolds?.split(',') ?? [], held?.resourceHold ?? []].flat())
  const notes = { ...notesOf(before), ...(linked.size > 0 && { floorHolds: [...linked].join() }) }
  const wanted = await wantedFloor(runtime, record, notes)
  if (wanted === null && held === undefined) return null
  const claim = file.write(before, withNotes(before, { ...notes, ...wanted }))
  const problem = await writeFloor(runtime, record)
  file.write(claim, withNotes(claim, { floorState: 'written' }))
  return problem
}

/**
 * Writes each label that is out of date.
 * @param held the leases of a new hold or freeze, which are written in any case
 * @param ifLocked a command that works on the lease may keep its lock for minutes
 * @param backend only its machines
 */
export const moveFloors = async (
  runtime: DirectRuntime,
  ifLocked: 'wait' | 'skip',
  held?: HeldLeases,
  backend?: string,
): Promise<FloorProblem[]> => {
  const problems: FloorProblem[] = []
  const visit = async (claim: Claim): Promise<void> => {
    const { leaseID } = claim
    const record = await findRecord(runtime, leaseID)
    if (record === null || record.instance.state === 'terminated' || record.lease.backend !== (backend ?? record.lease.backend)) return
    const own = held?.leaseIDs.includes(leaseID) ? held : undefined
    if (own === undefined && (await wantedFloor(runtime, record, notesOf(claim))) === null) return
    const move = async (file: LockedClaim): Promise<void> => {
      const problem = await moveFloor(runtime, file, own)
      if (problem !== null) problems.push(problem)
    }
    try {
      await (ifLocked === 'wait' ? withClaim : unlessLocked)(runtime, leaseID, move)
    } catch (error) {
      const at = isKeptOnRecord(leaseFacts(record.lease)) ? Infinity : record.lease.expires_at
      problems.push({ kind: 'unwritten', leaseID, why: errorText(error), at })
    }
  }
  await eachBounded(machineClaims(runtime), atOnce, visit)
  return problems
}
