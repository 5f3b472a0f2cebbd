/** Chooses where an attempt creates its box. */
import { capacityMemoryMs, nextPlacement, type Placement } from '../../model/machine.ts'
import type { Provider } from '../../providers/contract.ts'
import { placementOf, rejectedSince, type AttemptRow } from '../../store/attempts.ts'
import { machineOf } from '../../store/instances.ts'
import type { Session } from '../../store/store.ts'
import type { ProvisionWork } from './load.ts'

export const placementsOf = (provider: Provider, { instance, config }: ProvisionWork, attempt: AttemptRow): Placement[] =>
  provider.placements?.(machineOf(instance), config) ?? [placementOf(attempt)]

export const rejectedPlacements = ({ attempts }: ProvisionWork): Placement[] =>
  attempts.filter((one) => one.rejection !== null).map(placementOf)

/** An attempt keeps the placement of its first call. Undefined if the backend has no placement left, as after a change of its settings. */
export const choosePlacement = async (
  session: Session,
  provider: Provider,
  work: ProvisionWork,
  attempt: AttemptRow,
  now: number,
): Promise<Placement | undefined> => {
  if (attempt.choice !== null || attempt.called_at !== null) return placementOf(attempt)
  const placements = placementsOf(provider, work, attempt)
  const lacking = placements.length > 1 ? await rejectedSince(session, attempt.scope, now - capacityMemoryMs) : []
  return nextPlacement(placements, rejectedPlacements(work), lacking)
}
