/** Whether a direct box is kept or has expired, by its labels and by what they cannot show. */
import type { GuardState } from './guard-files.ts'
import { decideDirect, type DirectDecision } from './table.ts'

export interface ExpiryFacts {
  labels?: Readonly<Record<string, string>> | null
  guard?: GuardState | null
  /** The ledger records the box as kept. That is enough, whatever its labels say. */
  isKept?: boolean
}

export const isKeptOnRecord = (lease: { keep: boolean; releaseDeletes: boolean | null }): boolean =>
  lease.keep || lease.releaseDeletes === false

/** Within its TTL, a box gets this long to start, even if its idle timeout is shorter. */
const startSeconds = 1800

export const decideExpiry = ({ labels = null, guard, isKept }: ExpiryFacts, nowMs: number): DirectDecision => {
  if (isKept) return decideDirect({ keep: 'true' }, nowMs)
  const startsBy = Number(labels?.['created_at']) + Math.min(startSeconds, Number(labels?.['ttl_secs']))
  // No command can be running in a box that never started, so it gets no grace period.
  const hasStalled = guard?.kind === 'unarmed' && guard.neverStarted && labels?.['state'] === 'provisioning' && nowMs > startsBy * 1000
  return decideDirect(hasStalled ? { ...labels, state: 'leased' } : labels, nowMs)
}
