/**
 * The lease on a controller id on a Swarm. It uses no wall clock: a rival takes over only after it has seen the same version of the
 * registration for three lease TTLs, by its own monotonic clock.
 */
import type { Registration } from './controller.ts'

/** The renewal interval during a sweep and while idle. */
export const renewEveryMs = { sweeping: 15_000, idle: 60_000 } as const
export const leaseTtlMs = 180_000
/** How many lease TTLs a rival waits before it takes over. */
export const takeoverTtls = 3

/** What this process has observed of the lease. */
export interface Observation {
  id: string
  version: number
  /** When it first saw this version, in ms of its monotonic clock. */
  sinceMs: number
}

/** Restarts the observation when the version or the id changes. A deleted and recreated config has a new id. */
export const observe = (before: Observation | null, seen: Pick<Registration, 'id' | 'version'>, monotonicMs: number): Observation =>
  before !== null && before.id === seen.id && before.version === seen.version
    ? before
    : { id: seen.id, version: seen.version, sinceMs: monotonicMs }

/** This process, and what its database records about the previous one. */
export interface Requester {
  nonce: string
  /** Recorded under the database's lock before each write to the Swarm; null if there was none. */
  recorded: { nonce: string; beat: number } | null
}

export type LeaseStep =
  /** `take`: the lease is free or expired, or its owner used this database and has exited, as the database's lock proves. */
  { kind: 'take'; epoch: number } | { kind: 'renew'; epoch: number } | { kind: 'stand-by'; holder: string; leftMs: number }

/**
 * A clone of the database has the key and the records up to the copy. It stands by once the original has written again, because the
 * heartbeat counter on the Swarm is then ahead of its own.
 */
export const leaseStep = (
  registration: Registration,
  requester: Requester,
  observed: Observation,
  monotonicMs: number,
  ttlMs: number,
): LeaseStep => {
  const { holder, beat, epoch } = registration
  if (holder === requester.nonce) return { kind: 'renew', epoch }
  if (holder === null) return { kind: 'take', epoch: epoch + 1 }
  if (requester.recorded !== null && holder === requester.recorded.nonce && beat <= requester.recorded.beat)
    return { kind: 'take', epoch: epoch + 1 }
  const leftMs = observed.sinceMs + takeoverTtls * ttlMs - monotonicMs
  return leftMs <= 0 ? { kind: 'take', epoch: epoch + 1 } : { kind: 'stand-by', holder, leftMs }
}

/**
 * An irreversible step may start only while half of the lease's TTL remains, counted from before the renewal was sent.
 * @param renewedMs by this process's monotonic clock; null if it was never renewed
 */
export const mayDelete = (renewedMs: number | null, monotonicMs: number, ttlMs: number): boolean =>
  renewedMs !== null && monotonicMs - renewedMs < ttlMs / 2
