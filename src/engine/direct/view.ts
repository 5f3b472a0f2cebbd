/** A direct lease as it is now. Without a coordinator, nothing updates its rows between commands. */
import { withDeadline } from '../../lib/deadline.ts'
import { iso } from '../../lib/iso-time.ts'
import { automaticAt, leaseEndOf, notesOf } from '../../model/direct/auto-cleanup.ts'
import { isReady } from '../../model/direct/claim-file.ts'
import { endlessMs, floorOf } from '../../model/direct/floor.ts'
import { fixedLimitOf } from '../../model/direct/lifetime.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { canWake } from '../../model/direct/wake.ts'
import { hardEnd, isExpired } from '../../model/lease/clocks.ts'
import type { DataEnd } from '../../model/lease/earlier-data.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { getLease } from '../leases/find.ts'
import { identityOf } from '../../store/attempts.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { withStatus } from '../leases/status.ts'
import { callOnBox, hasLost } from '../leases/stopped.ts'
import { loadRemovals } from '../remove/load.ts'
import { dueFactsOf } from './due.ts'
import { deletionBlock, type LeaseRecord, loadRecord } from './record.ts'
import { type DirectRuntime, timeOf } from './runtime.ts'

/** A list must not wait long for an Engine that is down. */
const stateMs = 2000

const cleanupAtOf = async (runtime: DirectRuntime, record: LeaseRecord): Promise<number | null> => {
  const read = runtime.claims.read(record.lease.id)
  if (read.kind !== 'claim') return null
  try {
    return automaticAt(await dueFactsOf(runtime, { ...record, claim: read.claim }))
  } catch {
    // Automatic cleanup leaves a box whose unsaved results cannot be read.
    return null
  }
}

const withExpiry = async (runtime: DirectRuntime, lease: LeaseView): Promise<LeaseView> => {
  if (lease.state !== 'active' || lease.keep || !keepsFiles(lease)) return lease
  if (!isExpired(Date.parse(lease.expiresAt), surelyReached(await timeOf(runtime)))) return lease
  const record = await loadRecord(runtime, lease.id)
  const reading = callOnBox(runtime.context, record, ({ stopped }, identity, call) =>
    withDeadline('reading the box', stateMs, call.signal, async (signal) => stopped?.state(identity, record.config, { signal })),
  )
  const state = (await reading.catch(() => null)) ?? 'unknown'
  const box = state === 'lost' ? 'stopped' : state
  const dueAt = await cleanupAtOf(runtime, record)
  const isDeletable = dueAt !== null && (await deletionBlock(runtime, record, { notBefore: dueAt })) === null
  const cleanupAt = isDeletable ? iso(dueAt) : null
  const wakes = canWake(lease, { hasName: record.lease.reuse_key !== null, isLost: state === 'lost' })
  return { ...lease, expired: { box, cleanupAt, wakes } }
}

/** Shows an active lease as provisioning until its claim is ready. */
const asClaimed = (runtime: DirectRuntime, lease: LeaseView): LeaseView => {
  if (lease.state !== 'active') return lease
  const read = runtime.claims.read(lease.id)
  return read.kind === 'claim' && !isReady(read.claim) ? { ...lease, state: 'provisioning' } : lease
}

const withMachineEnd = async (runtime: DirectRuntime, lease: LeaseView): Promise<LeaseView> => {
  if (lease.state !== 'active' || lease.keep || keepsFiles(lease)) return lease
  const read = runtime.claims.read(lease.id)
  const floorAt = read.kind === 'claim' && notesOf(read.claim).floorState === 'written' ? floorOf(notesOf(read.claim)) : 0
  if (floorAt <= Date.parse(lease.expiresAt)) return lease
  const { attempt } = await loadRecord(runtime, lease.id)
  const limit = fixedLimitOf(identityOf(attempt)?.facts)
  if (limit?.action === 'destroys' && Date.parse(limit.at) < floorAt) return { ...lease, machineEndsAt: limit.at }
  return { ...lease, machineEndsAt: floorAt === endlessMs ? null : iso(floorAt) }
}

/** Also checks whether its hold or freeze still applies, because nothing updates a blocked removal until the next cleanup. */
const asItIsNow = async (runtime: DirectRuntime, recorded: LeaseView): Promise<LeaseView> => {
  const lease = asClaimed(runtime, recorded)
  const { state, removalID, heldBy, needsPerson } = lease.cleanup
  if (state === 'none') return withExpiry(runtime, await withMachineEnd(runtime, lease))
  if (state !== 'held' || removalID === null || needsPerson) return lease
  const [work] = await loadRemovals(runtime.context.store, [removalID])
  if (work === undefined) return lease
  const remaining = blockedBy(work.target, work.holds, work.frozenScopes)
  return { ...lease, cleanup: { ...lease.cleanup, heldBy: remaining ?? `${heldBy}, which has ended` } }
}

/** A cloud machine's lease has no field `expired`, so only its status shows that. */
const isMachineOver = async (runtime: DirectRuntime, lease: LeaseView): Promise<boolean> => {
  if (lease.state !== 'active' || lease.cleanup.state !== 'none' || lease.keep || keepsFiles(lease)) return false
  const read = runtime.claims.read(lease.id)
  const ttlEndsAt = hardEnd({ createdAt: Date.parse(lease.createdAt), ttlSeconds: lease.ttlSeconds })
  const expiresAt = Date.parse(lease.expiresAt)
  const endsAt = read.kind === 'claim' ? leaseEndOf(read.claim, { expiresAt, ttlEndsAt }) : expiresAt
  return isExpired(endsAt, surelyReached(await timeOf(runtime)))
}

export const currentView = async (runtime: DirectRuntime, recorded: LeaseView): Promise<LeaseView> => {
  const lease = await asItIsNow(runtime, recorded)
  const isOver = await isMachineOver(runtime, lease)
  if (lease === recorded && !isOver) return lease
  const { store } = runtime.context
  const now = await store.now()
  return withStatus(lease, await store.read((session) => readObstacles(session, now)), now, isOver)
}

/** @throws LeaseholdError not_found */
export const viewDirect = async (runtime: DirectRuntime, leaseID: string): Promise<LeaseView> => {
  const { lease } = await loadRecord(runtime, leaseID)
  return currentView(runtime, await getLease(runtime.context, runtime.actor, lease.id))
}

/** When the data of the box's services is deleted, unless the box is used again. */
export const dataEndDirect = async (runtime: DirectRuntime, leaseID: string): Promise<DataEnd> => {
  const record = await loadRecord(runtime, leaseID)
  if (await hasLost(runtime.context, record, 'service-data')) return { kind: 'deleted' }
  const at = await cleanupAtOf(runtime, record)
  if (at === null) return { kind: 'kept' }
  if (record.removals.length === 0 && at > (await runtime.context.store.now())) return { kind: 'timed', at }
  return { kind: (await deletionBlock(runtime, record)) === null ? 'overdue' : 'held' }
}
