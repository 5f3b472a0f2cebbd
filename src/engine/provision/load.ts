/** Loads one instance for the provision pipeline, and decides whether its box is still wanted. */
import { hardEnd, isExpired } from '../../model/lease/clocks.ts'
import { idleLifeMs } from '../../model/fleet/index.ts'
import type { InstanceId } from '../../model/ids.ts'
import type { Wanted } from '../../model/provision/index.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { attemptsOf, type AttemptRow } from '../../store/attempts.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import { fleetOf, type FleetRow } from '../../store/fleets.ts'
import { stillLocked } from '../../store/due.ts'
import { instancesByIds, lockInstances, type InstanceRow } from '../../store/instances.ts'
import { leaseById, lockLeases, type LeaseRow } from '../../store/leases.ts'
import type { Session, Tx } from '../../store/store.ts'
import type { RowLock } from '../pipeline/index.ts'
import type { Backstop } from '../backends/rearm.ts'
import { expiryTime } from '../../store/expiry-time.ts'

/** The longest lifetime of a box created now: the rest of its lease's TTL, or 24 h for an idle fleet box. */
export const lifetimeMs = (lease: LeaseRow | null, now: number): number =>
  lease ? hardEnd({ createdAt: lease.created_at, ttlSeconds: lease.ttl_seconds }) - now : idleLifeMs

export interface ProvisionWork {
  instance: InstanceRow
  lease: LeaseRow | null
  fleet: FleetRow | null
  /** Oldest first. */
  attempts: AttemptRow[]
  /** The newest one. */
  attempt: AttemptRow | undefined
  config: Record<string, unknown>
  /** Undefined once it has been removed. */
  backend: BackendRow | undefined
  wanted: Wanted
}

export const backstopOf = (
  lock: RowLock,
  { instance, config }: ProvisionWork,
  provider: Provider,
  identity: ResourceIdentity,
): Backstop => ({
  provider,
  identity,
  config,
  instanceId: instance.id,
  madeAt: instance.created_at,
  lock,
  table: 'instances',
})

/**
 * A fleet's box is wanted while the fleet exists. A lease's box is wanted until the lease is cancelled or ends; only the TTL ends one that is
 * still provisioning. It is replayable if the client has a key to find the lease with.
 */
export const wantedBy = (lease: LeaseRow | null, fleet: Pick<FleetRow, 'deleted_at'> | null, now: number): Wanted => {
  if (!lease && fleet)
    return fleet.deleted_at === null ? { kind: 'wanted', replayable: true } : { kind: 'ended', cause: 'released', keepsBox: false }
  if (!lease) return { kind: 'ended', cause: 'failed', keepsBox: false }
  if (lease.cancelled_at !== null) return { kind: 'ended', cause: 'cancelled', keepsBox: false }
  if (lease.state === 'released') return { kind: 'ended', cause: 'released', keepsBox: lease.release_deletes === 0 }
  if (lease.state === 'failed' || lease.state === 'expired') return { kind: 'ended', cause: lease.state, keepsBox: false }
  if (lease.state === 'provisioning' ? lifetimeMs(lease, now) <= 0 : isExpired(lease.expires_at, now))
    return { kind: 'ended', cause: 'expired', keepsBox: false }
  return { kind: 'wanted', replayable: lease.request_key !== null || lease.fixed_id === 1 }
}

const assemble = async (session: Session, instance: InstanceRow, lease: LeaseRow | null, now: number): Promise<ProvisionWork> => {
  const fleet = (await fleetOf(session, instance)) ?? null
  const attempts = await attemptsOf(session, [instance.id])
  const backend = await findBackend(session, instance.project, instance.backend)
  return {
    instance,
    lease,
    fleet,
    attempts,
    attempt: attempts.at(-1),
    config: JSON.parse(backend?.config ?? '{}') as Record<string, unknown>,
    backend,
    wanted:
      instance.host_zone === null
        ? wantedBy(lease, fleet, expiryTime(session, now, lease?.created_at))
        : { kind: 'wanted', replayable: true },
  }
}

export const loadProvision = async (session: Session, id: string, now: number): Promise<ProvisionWork | undefined> => {
  const [instance] = await instancesByIds(session, [id])
  if (!instance) return undefined
  const lease = instance.lease_id ? ((await leaseById(session, instance.lease_id)) ?? null) : null
  return assemble(session, instance, lease, now)
}

/** Locks and reads the rows again before a write. Undefined if the lock was lost; nothing may be written then. */
export const reload = async (tx: Tx, lock: RowLock, known: ProvisionWork): Promise<ProvisionWork | undefined> => {
  const [lease] = known.instance.lease_id ? await lockLeases(tx, [known.instance.lease_id]) : []
  const [instance] = await lockInstances(tx, [known.instance.id as InstanceId])
  if (!instance || (await stillLocked(tx, 'instances', [lock])).size === 0) return undefined
  return assemble(tx, instance, lease ?? null, tx.now)
}

/** A pool's new box is not ready until its setup script has succeeded. For a lease's box, the client waits instead. */
export const awaitsSetup = ({ instance, lease, fleet }: ProvisionWork): boolean =>
  lease === null && fleet !== null && instance.setup !== null
