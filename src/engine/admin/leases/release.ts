/** An administrator releases the leases of others, through the same code as their holders. */
import type { LeaseView } from '../../../model/wire/index.ts'
import { requireAdmin, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { getLease, releaseLease } from '../../leases/index.ts'

/** @throws LeaseholdError forbidden, not_found, cleanup_in_progress */
export const adminRelease = async (context: EngineContext, actor: Actor, key: string, remove: boolean | undefined): Promise<LeaseView> => {
  requireAdmin(actor)
  return releaseLease(context, actor, key, remove === undefined ? {} : { delete: remove })
}

const pollMs = 500

/**
 * Releases the lease, even a kept one, and waits until the deletion is verified.
 * @param ms how long to wait before returning the lease as it is
 * @param signal ends the wait early
 * @throws LeaseholdError forbidden, not_found
 */
export const adminDelete = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  ms: number,
  signal: AbortSignal,
): Promise<LeaseView> => {
  const released = await adminRelease(context, actor, key, true)
  const end = performance.now() + ms
  for (;;) {
    const remainingMs = end - performance.now()
    // Subscribe before reading, so that a change in between is not missed.
    const change = remainingMs > 0 && !signal.aborted ? context.signals.nextChange(released.id, Math.min(pollMs, remainingMs)) : undefined
    const lease = await getLease(context, actor, released.id)
    if (lease.cleanup.state === 'gone' || !change) return lease
    await change
  }
}
