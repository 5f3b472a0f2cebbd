/** Reuse by name in direct mode, where the callers of one name take turns under a kernel lock. */
import { sha256 } from '../../lib/sha256.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import type { RenewNamed } from '../leases/reuse.ts'
import { type DirectHeartbeat, heartbeatDirect } from './heartbeat.ts'
import type { DirectRuntime } from './runtime.ts'

/** The lock is that of a claim which never exists. A create can hold it for minutes. */
export const withName = async <T>(runtime: DirectRuntime, name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> => {
  for (;;) {
    signal.throwIfAborted()
    try {
      return await runtime.claims.locked(`lh_${sha256(name).slice(0, 12)}`, work, 1000)
    } catch (error) {
      if (!(error instanceof ClaimLockTimeout)) throw error
    }
  }
}

/** One write of the box's labels claims, renews and extends it. */
export const renewDirectly =
  (runtime: DirectRuntime, intent: 'use' | 'reclaim'): RenewNamed =>
  async (lease, { ttlSeconds, idleSeconds }) => {
    const beat: DirectHeartbeat = { intent, idleTimeoutSeconds: idleSeconds, onlyIfDue: true }
    const bySeconds = ttlSeconds - lease.ttl_seconds
    await heartbeatDirect(runtime, lease.id, bySeconds > 0 ? { ...beat, bySeconds } : beat).catch((error: unknown) => {
      if (error instanceof LeaseholdError && error.code === 'cannot_extend') return heartbeatDirect(runtime, lease.id, beat)
      throw error
    })
    return 'renewed'
  }
