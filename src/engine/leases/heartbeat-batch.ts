/** Checks and writes a batch of heartbeats in one transaction. */
import { LeaseholdError } from '../../model/errors.ts'
import { compare } from '../../model/sweep/group.ts'
import type { LeaseId } from '../../model/ids.ts'
import { decideHeartbeat, idleWarningAt, isLive } from '../../model/lease/index.ts'
import { isExpired } from '../../model/lease/clocks.ts'
import { isOverRemoval } from '../../model/removal/state.ts'
import { updateEach, updateUnchanged } from '../../store/bulk.ts'
import { lockLeases, type LeaseRow } from '../../store/leases.ts'
import { removalsOfLeases } from '../../store/removals.ts'
import { timeNow } from '../../store/time.ts'
import type { Tx } from '../../store/store.ts'
import { mayManageLease, maySeeLease, notManageable, type Actor } from '../actor.ts'
import { leaseFacts } from '../facts.ts'
import { leaseNotFound } from './name.ts'
import { expiryTime } from '../../store/expiry-time.ts'

export interface HeartbeatInput {
  idleTimeoutSeconds?: number | null
  expectedProvider?: string
}
export interface Heartbeat extends HeartbeatInput {
  actor: Actor
  id: LeaseId
}
export type HeartbeatResult = LeaseholdError | LeaseRow

/**
 * The leases whose removal is currently locked by a worker. Only expired leases are checked: an expiry is never extended once its removal
 * is open, so the others have none.
 */
const beingRemoved = async (tx: Tx, leases: readonly LeaseRow[], now: number): Promise<Set<string | null>> => {
  const past = leases.filter((lease) => isLive(lease.state) && isExpired(lease.expires_at, now))
  const locked = (
    await removalsOfLeases(
      tx,
      past.map((lease) => lease.id),
    )
  ).filter((row) => !isOverRemoval(row.state) && row.lock_until !== null && row.lock_until > now)
  return new Set(locked.map((row) => row.lease_id))
}

/** Checks visibility, permission, provider and state, in that order. The error for a failed lease includes its cause. */
const checkHeartbeat = (
  heartbeat: Heartbeat,
  lease: LeaseRow | undefined,
  removing: boolean,
  now: number,
  expiryNow = now,
): LeaseholdError | { idleSeconds: number; expiresAt: number } => {
  if (!lease || !maySeeLease(heartbeat.actor, lease)) return leaseNotFound(heartbeat.id)
  if (!mayManageLease(heartbeat.actor, lease)) return notManageable(heartbeat.actor, lease, 'renew')
  if (heartbeat.expectedProvider !== undefined && heartbeat.expectedProvider !== lease.provider)
    return new LeaseholdError(
      'provider_mismatch',
      `${lease.id} was not renewed: its provider is ${lease.provider}, not ${heartbeat.expectedProvider}. Correct or omit the provider`,
    )
  const decision = decideHeartbeat(leaseFacts(lease), removing, now, heartbeat.idleTimeoutSeconds, expiryNow)
  if (decision.kind !== 'refused') return decision
  const failure = lease.failure_error === null ? '' : ` (${lease.failure_error})`
  return new LeaseholdError(decision.code, `${lease.id}: ${decision.message}${failure}`)
}

const touchColumns = [
  ['id', 'text'],
  ['last_touched_at', 'bigint'],
  ['updated_at', 'bigint'],
  ['expires_at', 'bigint'],
] as const

const touch = (lease: LeaseRow, verdict: { idleSeconds: number; expiresAt: number }, now: number): LeaseRow => ({
  ...lease,
  last_touched_at: now,
  updated_at: now,
  expires_at: verdict.expiresAt,
  idle_seconds: verdict.idleSeconds,
})

/**
 * The fast path for cached leases: checks each heartbeat against the cache, and writes only rows that still match it. Heartbeats missing
 * from the result were not written, and must go through `applyHeartbeats`.
 */
export const applyToKnown = async (
  tx: Tx,
  heartbeats: readonly Heartbeat[],
  known: (id: LeaseId) => LeaseRow | undefined,
): Promise<Map<Heartbeat, LeaseRow>> => {
  const touched = new Map<LeaseId, { before: LeaseRow; after: LeaseRow }>()
  const accepted: Heartbeat[] = []
  for (const heartbeat of heartbeats) {
    const before = touched.get(heartbeat.id)?.before ?? known(heartbeat.id)
    // A new idle timeout may move the due time, and a refusal must not rest on cached data, so both take the slow path.
    if (!before || before.due_at === null || heartbeat.idleTimeoutSeconds != null) continue
    if (before.last_touched_at > tx.now || isExpired(before.expires_at, tx.now)) continue
    const verdict = checkHeartbeat(heartbeat, before, false, tx.now)
    if (verdict instanceof LeaseholdError) continue
    touched.set(heartbeat.id, { before, after: touch(before, verdict, tx.now) })
    accepted.push(heartbeat)
  }
  const written = await updateUnchanged(
    tx,
    'leases',
    touchColumns,
    [
      ['state', 'text'],
      ['updated_at', 'bigint'],
      ['last_touched_at', 'bigint'],
      ['expires_at', 'bigint'],
      ['idle_seconds', 'bigint'],
      ['ttl_seconds', 'bigint'],
      // The pipeline changes `due_at` when it locks the row and clears it when it opens a removal. No other column here changes at that
      // point.
      ['due_at', 'bigint'],
    ],
    // Sort by id, so that concurrent batches cannot deadlock.
    [...touched.values()]
      .toSorted((a, b) => compare(a.after.id, b.after.id))
      .map(({ before, after }) => [
        after.id,
        after.last_touched_at,
        after.updated_at,
        after.expires_at,
        before.state,
        before.updated_at,
        before.last_touched_at,
        before.expires_at,
        before.idle_seconds,
        before.ttl_seconds,
        before.due_at,
      ]),
  )
  const answers = new Map<Heartbeat, LeaseRow>()
  for (const heartbeat of accepted) {
    const change = touched.get(heartbeat.id)
    if (change && written.has(heartbeat.id)) answers.set(heartbeat, change.after)
  }
  return answers
}

/** The slow path, which locks and reads each lease. */
export const applyHeartbeats = async (tx: Tx, heartbeats: readonly Heartbeat[]): Promise<HeartbeatResult[]> => {
  const leases = new Map((await lockLeases(tx, [...new Set(heartbeats.map((heartbeat) => heartbeat.id))])).map((row) => [row.id, row]))
  // Read the time after waiting for the locks, so that a lease that expired meanwhile is not renewed.
  const now = await timeNow(tx)
  const removing = await beingRemoved(tx, [...leases.values()], now)
  const touched = new Set<LeaseId>()
  const earlier = new Set<LeaseId>()
  const answers = heartbeats.map((heartbeat): HeartbeatResult => {
    const lease = leases.get(heartbeat.id)
    const verdict = checkHeartbeat(heartbeat, lease, removing.has(heartbeat.id), now, expiryTime(tx, now))
    if (verdict instanceof LeaseholdError || !lease) return verdict as LeaseholdError
    // Only the pipeline moves the due time later, but an earlier expiry must move it now.
    if (lease.due_at !== null && verdict.expiresAt < lease.due_at) earlier.add(heartbeat.id)
    const next = touch(lease, verdict, now)
    leases.set(heartbeat.id, next)
    touched.add(heartbeat.id)
    return next
  })
  const rows = [...touched].map((id) => leases.get(id) as LeaseRow)
  await updateEach(
    tx,
    'leases',
    [...touchColumns, ['idle_seconds', 'bigint']],
    rows.map((row) => [row.id, row.last_touched_at, row.updated_at, row.expires_at, row.idle_seconds]),
  )
  if (earlier.size > 0)
    await updateEach(
      tx,
      'leases',
      [
        ['id', 'text'],
        ['due_at', 'bigint'],
      ],
      rows.filter((row) => earlier.has(row.id)).map((row) => [row.id, idleWarningAt(leaseFacts(row)) ?? row.expires_at]),
    )
  return answers
}
