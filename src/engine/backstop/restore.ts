/** Moves a postponed backstop back once the machine's last sign is lifted. */
import { keptLookMs, restoredDeadline, reviewSeconds } from '../../model/keeping/backstop.ts'
import { hardEnd } from '../../model/lease/clocks.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import { updateAttempt } from '../../store/attempts.ts'
import { lockInstances } from '../../store/instances.ts'
import { backstopSeconds, rearm, type Backstop } from '../backends/rearm.ts'
import type { EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { isInUse, type Watched } from '../groups/watched.ts'
import { resolveKept } from '../keeping/findings.ts'
import { expiryTime } from '../../store/expiry-time.ts'
import { holdBackstopSeconds, recordedDeadline } from '../keeping/deadline.ts'

export interface Look extends Watched {
  context: EngineContext
  machine: ResourceIdentity
  signal: AbortSignal
  now: number
}

export const backstopOf = (look: Look): Backstop => {
  const { provider, machine, config, attempt, signal } = look
  // Whoever removed the backstop of a box that nobody leases may have taken the box over.
  const table = isInUse(look) && !look.removal ? 'leases' : 'removals'
  const lock = { id: attempt.id, fence: 0, signal }
  return { provider, identity: machine, config, instanceId: attempt.instance_id, madeAt: attempt.opened_at, lock, table }
}

/** Brings the deadline of a long hold back to a day, where the original one cannot be restored. @returns false if the provider refused */
export const shortenBackstop = async (look: Look, shownAt: number | undefined): Promise<boolean> => {
  const { context, provider, attempt, now } = look
  const seconds = Math.max(holdBackstopSeconds(provider), reviewSeconds(attempt.review_until, now))
  const deadline = shownAt ?? recordedDeadline(provider, look) ?? now
  if (provider.rearm === undefined || deadline <= now + seconds * 1000 + keptLookMs) return true
  return (await rearm(context, { ...backstopOf(look), restores: true }, seconds)) === 'moved'
}

/**
 * An extension or a new holder may move the backstop at the same time. Both raise the instance's fence, and the machine then still counts
 * as kept, so that the next look writes the new deadline.
 * @returns false if the provider refused
 */
export const restoreBackstop = async (look: Look, shownAt: number | undefined): Promise<boolean> => {
  const { context, provider, attempt, instance, lease, removal, now } = look
  if ((instance?.lock_until ?? 0) > now) return true
  // A pool sets the backstops of its unleased boxes itself.
  if (lease && instance?.wiping_since === null && provider.backstop !== 'none' && provider.rearm !== undefined) {
    const from = expiryTime(context.store, now, lease.created_at)
    const original = Math.max(hardEnd(leaseFacts(lease)) + backstopSeconds(provider) * 1000, attempt.review_until ?? 0)
    const at = restoredDeadline(original, from)
    if ((await rearm(context, { ...backstopOf(look), restores: true }, Math.ceil((at - from) / 1000))) !== 'moved') return false
  } else if (!(await shortenBackstop(look, shownAt))) return false
  await context.store.write(async (tx) => {
    const [current] = await lockInstances(tx, [attempt.instance_id])
    if (current?.lock_fence !== instance?.lock_fence) return
    await updateAttempt(tx, attempt.id, { kept_since: null })
    if (!removal && instance?.fleet != null) await resolveKept(tx, [instance.id])
  })
  return true
}
