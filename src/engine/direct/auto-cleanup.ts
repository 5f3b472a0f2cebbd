/** Finds the work of automatic cleanup in the claims and the database, and postpones it. `cleanup.ts` does the work. */
import { type AutoCleanup, cleanupDueAt, notesOf, waitNotes, wasJustTried, withNotes } from '../../model/direct/auto-cleanup.ts'
import { type Claim, isDirectClaim, isReady } from '../../model/direct/claim-file.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { isLeaseId } from '../../model/ids.ts'
import { isLive } from '../../model/lease/index.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import type { LockedClaim } from '../../store/claims.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { projectFor } from '../actor.ts'
import type { CreateInput } from '../leases/request.ts'
import { chooseBackend } from '../provision/choose-backend.ts'
import { dueAtOf, recordedFacts } from './due.ts'
import { deletionBlock, findRecord, loadRecord } from './record.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'

interface Overdue {
  lease: LeaseRow
  claim: Claim
  isAutomatic: boolean
}

/** @param graceMs of automatic cleanup; null if that is off */
const overdueLeases = async (runtime: DirectRuntime, graceMs: number | null): Promise<Overdue[]> => {
  const now = surelyReached(await timeOf(runtime))
  const leases = await runtime.context.store.read(({ db }) =>
    db
      .selectFrom('leases')
      .innerJoin('instances', 'instances.id', 'leases.instance_id')
      .selectAll('leases')
      .select('instances.state as instanceState')
      .where('leases.id', 'in', runtime.claims.ids().filter(isLeaseId))
      .where('instances.state', '<>', 'terminated')
      .execute(),
  )
  return leases.flatMap((lease) => {
    const read = runtime.claims.read(lease.id)
    if (read.kind !== 'claim') return []
    const record = { claim: read.claim, lease, instance: { state: lease.instanceState } }
    try {
      const automaticAt = graceMs === null ? null : dueAtOf(runtime, record, { graceMs })
      const dueAt = automaticAt ?? dueAtOf(runtime, record, 'typed')
      return dueAt !== null && dueAt <= now ? [{ lease, claim: read.claim, isAutomatic: automaticAt !== null }] : []
    } catch {
      // Its sync records are unreadable, so it is left to the user's cleanup, which reports the cause.
      const earliest = cleanupDueAt({ ...recordedFacts(record), unsavedUntil: -Infinity }, 'typed')
      return earliest !== null && earliest <= now ? [{ lease, claim: read.claim, isAutomatic: false }] : []
    }
  })
}

const isBlocked = async (runtime: DirectRuntime, leaseID: string): Promise<boolean> =>
  (await deletionBlock(runtime, await loadRecord(runtime, leaseID))) !== null

/** How many expired boxes wait for the user's `cleanup`. @param cleaned a backend that is being cleaned automatically */
export const countExpired = async (runtime: DirectRuntime, graceMs: number | null, cleaned?: string): Promise<number> => {
  let count = 0
  for (const { lease, claim, isAutomatic } of await overdueLeases(runtime, graceMs)) {
    if (lease.state !== 'active' || !isReady(claim) || (isAutomatic && lease.backend === cleaned)) continue
    if (!(await isBlocked(runtime, lease.id))) count += 1
  }
  return count
}

const unlessLocked = ({ claims }: DirectRuntime, leaseID: string, work: (file: LockedClaim) => Promise<void>): Promise<void> =>
  claims.locked(leaseID, work, 0).catch((error: unknown) => {
    if (!(error instanceof ClaimLockTimeout)) throw error
  })

/** The leases on the request's backend that are due. They are marked, so that other commands leave them to this one. */
export const takeDue = async (runtime: DirectRuntime, request: CreateInput, graceMs: number): Promise<string[]> => {
  const { context, actor } = runtime
  const overdue = (await overdueLeases(runtime, graceMs)).filter(({ isAutomatic }) => isAutomatic)
  if (overdue.length === 0) return []
  const { backend } = await chooseBackend(context, actor, projectFor(actor, request.project), request)
  const now = await context.store.now()
  const taken: string[] = []
  const take = async (file: LockedClaim, { claim }: Overdue): Promise<void> => {
    const read = file.read()
    if (read.kind !== 'claim' || read.claim.revision !== claim.revision) return
    if ((await file.isInUse()) || (await isBlocked(runtime, file.leaseID))) return
    file.write(claim, withNotes(claim, { triedAt: String(now) }))
    taken.push(file.leaseID)
  }
  for (const one of overdue.filter(({ lease, claim }) => lease.backend === backend.name && !wasJustTried(claim, graceMs, now)))
    await unlessLocked(runtime, one.lease.id, (file) => take(file, one))
  return taken
}

/** Kept leases whose creator has died. No cleanup deletes their boxes, and the user never saw their ids. */
export const abandonedKeptLeases = async (runtime: DirectRuntime): Promise<string[]> => {
  const found: string[] = []
  const check = async (file: LockedClaim): Promise<void> => {
    const [read, record] = [file.read(), await findRecord(runtime, file.leaseID)]
    if (read.kind === 'claim' && !isReady(read.claim) && record?.lease.keep && isLive(record.lease.state)) found.push(file.leaseID)
  }
  const unready = runtime.claims.list().claims.filter((claim) => isDirectClaim(claim) && !isReady(claim))
  for (const { leaseID } of unready) await unlessLocked(runtime, leaseID, check)
  return found
}

/** Starts another wait for a box that has lost its reuse name. @returns when automatic cleanup may delete it, in ms; null if never */
export const markReplaced = (runtime: DirectRuntime, leaseID: string, setting: AutoCleanup): Promise<number | null> =>
  withClaim(runtime, leaseID, async (file) => {
    const read = file.read()
    if (read.kind !== 'claim' || notesOf(read.claim).autoCleanup === undefined) return null
    const now = await runtime.context.store.now()
    const notes = { ...waitNotes(notesOf(read.claim), setting, { wakes: false }), replacedAt: String(now) }
    const claim = file.write(read.claim, withNotes(read.claim, notes))
    const dueAt = dueAtOf(runtime, { ...(await loadRecord(runtime, leaseID)), claim })
    return dueAt === null ? null : Math.max(dueAt, now)
  })
