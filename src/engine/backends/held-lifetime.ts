/** How far the holds on a machine postpone its backstop. */
import { heldLifetimeSeconds } from '../../model/keeping/backstop.ts'
import { holdAmong, type HoldTargets } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { companionsOf, knownMachine, type AttemptRow } from '../../store/attempts.ts'
import { expiryTime } from '../../store/expiry-time.ts'
import { activeHolds } from '../../store/holds.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { Session } from '../../store/store.ts'

export const recordedTargets = (instance: InstanceRow, attempt: AttemptRow): HoldTargets => ({
  resourceKeys: [knownMachine(attempt) ?? [], companionsOf(attempt)]
    .flat()
    .map(({ location, nativeId }) => resourceKey(instance.provider, location, nativeId)),
  instanceId: instance.id,
  leaseId: instance.lease_id,
  project: attempt.project,
  scope: attempt.scope,
})

/** In seconds from now; 0 without a hold. */
export const readHeldLifetime = async (session: Session, targets: HoldTargets, now: number): Promise<number> => {
  const holds = await activeHolds(session, now)
  const lifetimes = holds
    .filter((hold) => holdAmong([{ id: hold.id, targetType: hold.target_type, targetId: hold.target_id }], targets))
    .map((hold) => heldLifetimeSeconds(hold.until_at ?? Infinity, expiryTime(session, now, hold.created_at)))
  return Math.max(0, ...lifetimes)
}
