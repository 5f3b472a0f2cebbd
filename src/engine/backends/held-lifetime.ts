/** How far a machine's holds, freeze and retention postpone its backstop. */
import { heldLifetimeSeconds, keptLifetimeSeconds } from '../../model/keeping/backstop.ts'
import { blocksOn, holdAmong, type HoldTargets } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { companionsOf, knownMachine, type AttemptRow } from '../../store/attempts.ts'
import { expiryTime } from '../../store/expiry-time.ts'
import { activeHolds, listFreezes } from '../../store/holds.ts'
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

/** In seconds from now; 0 without a hold, freeze or retention. */
export const readKeptLifetime = async (
  session: Session,
  { target, isRetained }: { target: HoldTargets; isRetained: boolean },
  now: number,
): Promise<number> => {
  const holds = await activeHolds(session, now)
  const heldSeconds = holds
    .filter((hold) => holdAmong([{ id: hold.id, targetType: hold.target_type, targetId: hold.target_id }], target))
    .map((hold) => heldLifetimeSeconds(hold.until_at ?? Infinity, expiryTime(session, now, hold.created_at)))
  const frozenScopes = (await listFreezes(session)).map(({ scope }) => scope)
  const isFrozen = blocksOn(target, { holds: [], frozenScopes }).includes('frozen')
  return keptLifetimeSeconds({ heldSeconds, isRetained, isFrozen })
}
