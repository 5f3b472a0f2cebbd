/** When a machine's backstop fires, as far as the database knows. */
import { idleLifeMs } from '../../model/fleet/index.ts'
import { hardEnd, retainSeconds } from '../../model/lease/clocks.ts'
import { isHeldOrFrozen, type RemovalTarget } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { Provider } from '../../providers/contract.ts'
import { companionsOf, identityOf, isNewerThanBackup, knownMachine, type AttemptRow } from '../../store/attempts.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { Session } from '../../store/store.ts'
import { leaseFacts } from '../facts.ts'
import { backstopSeconds } from '../backends/rearm.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import type { Expiry } from '../../model/removal/missing-member.ts'
import type { EngineContext } from '../context.ts'

interface Records {
  attempt: AttemptRow | undefined
  instance?: InstanceRow | null | undefined
  lease?: LeaseRow | null | undefined
}

/** The margin keeps this later than the backstop of a lease with the longest TTL. */
export const holdBackstopSeconds = (provider: Provider): number => retainSeconds + backstopSeconds(provider)

/** In ms; null if the machine has no backstop, or the time is unknown. */
export const recordedDeadline = (provider: Provider, { attempt, instance, lease }: Records): number | null => {
  if (provider.backstop === 'none' || instance?.host_zone != null) return null
  if (attempt && isNewerThanBackup(attempt)) return attempt.backstop_at
  const isUnbound = instance != null && instance.attempt_id !== attempt?.id
  if ((provider.rearm !== undefined || isUnbound) && attempt?.backstop_at != null) return attempt.backstop_at
  // A pool's renewals and later leases move only the backstop of the bound attempt's machine.
  const isForPool = attempt && instance?.fleet != null && (!lease || lease.created_at > attempt.opened_at)
  if (isForPool && (isUnbound || instance.dead_at === null))
    return (attempt.called_at ?? attempt.opened_at) + idleLifeMs + backstopSeconds(provider) * 1000
  // Without `rearm`, a fleet's box keeps the backstop that it was created with, whichever lease has it.
  const end = (lease && provider.rearm ? null : instance?.dead_at) ?? (lease ? hardEnd(leaseFacts(lease)) : null)
  return end === null ? null : end + backstopSeconds(provider) * 1000
}

export const backstopDestroys = (provider: Provider, attempt: AttemptRow | undefined): boolean =>
  provider.backstop === 'destroys' && (attempt && knownMachine(attempt))?.facts['backstop'] !== 'stops'

/** When the backstop destroys the machine unless it is postponed, in ms; null if it does not, or the time is unknown. */
export const backstopAt = (provider: Provider, records: Records): number | null =>
  backstopDestroys(provider, records.attempt) ? recordedDeadline(provider, records) : null

/** When a backstop that cannot be postponed stops the machine without destroying it, in ms; null if it has none such. */
export const fixedStopAt = (provider: Provider, records: Records): number | null =>
  provider.rearm === undefined && !backstopDestroys(provider, records.attempt) ? recordedDeadline(provider, records) : null

export const holdTargetOf = (lease: LeaseRow, attempt: AttemptRow): RemovalTarget => {
  const members = [identityOf(attempt) ?? [], companionsOf(attempt)].flat()
  const resourceKeys = members.map(({ location, nativeId }) => resourceKey(lease.provider, location, nativeId))
  return { resourceKeys, instanceId: lease.instance_id, leaseId: lease.id, project: lease.project, scope: attempt.scope }
}

/** Under a hold or a freeze. */
export const isOnHold = async (
  session: Session,
  { lease, attempt }: { lease: LeaseRow; attempt: AttemptRow },
  now: number,
): Promise<boolean> => {
  const { holds, frozenScopes } = await readObstacles(session, now)
  return isHeldOrFrozen(holdTargetOf(lease, attempt), holds, frozenScopes)
}

/** Null for a brokered lease, and for a box that is kept. */
export const directExpiry = (
  { guardGraceMs }: EngineContext,
  provider: Provider,
  { lease, attempt }: { lease: LeaseRow; attempt: AttemptRow },
): Expiry | null => {
  const facts = leaseFacts(lease)
  if (!guardGraceMs || isKeptOnRecord(facts) || attempt.kept_since !== null) return null
  const at = lease.expires_at
  return {
    at,
    clock: at < hardEnd(facts) ? 'idle timeout' : 'TTL',
    guardDueAt: provider.backstop === 'none' ? null : at + guardGraceMs(lease.id),
  }
}
