/** Returns a released box to its fleet, by way of a wipe. */
import { decideReturned } from '../../model/fleet/index.ts'
import { withholdsToken } from '../../model/labels/index.ts'
import { attemptById } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { unlocked } from '../../store/due.ts'
import { fleetOf } from '../../store/fleets.ts'
import { instancesByIds, lockInstances, updateInstance } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { isRemote } from '../backends/remote-access.ts'
import { openRemovals } from '../remove/open.ts'

/** Whether the fleet would accept the box. Changes nothing. */
export const wouldReturn = async (context: EngineContext, tx: Tx, lease: LeaseRow): Promise<boolean> => {
  // A box that was not trusted with its token is not trusted with another lease, whoever releases it.
  if (withholdsToken(lease.labels)) return false
  const [instance] = await instancesByIds(tx, [lease.instance_id])
  if (!instance || instance.lease_id !== lease.id || instance.state !== 'busy' || instance.attempt_id === null) return false
  const fleet = await fleetOf(tx, instance)
  const backend = await findBackend(tx, instance.project, instance.backend)
  const provider = context.providers.get(instance.provider)
  if (!fleet || !backend || backend.deleted_at !== null || !provider) return false
  const facts = { deleted: fleet.deleted_at !== null, ttlSeconds: fleet.ttl_seconds }
  // The holder of a remote box had root access, so no wipe can be trusted. A wipe would also undo a setup script.
  const can = { wipes: provider.wipe !== undefined && !isRemote(provider) && instance.setup === null, rearms: provider.rearm !== undefined }
  return decideReturned(facts, can, instance.dead_at, tx.now) === 'wipe'
}

/** Starts the wipe and fences off any worker. The box is not leased again until the wipe is verified. */
export const beginReturn = async (tx: Tx, lease: LeaseRow): Promise<void> => {
  const [instance] = await lockInstances(tx, [lease.instance_id])
  if (!instance) return
  await updateInstance(tx, instance.id, {
    wiping_since: tx.now,
    changed_at: tx.now,
    ...unlocked(tx.now),
    lock_fence: instance.lock_fence + 1,
  })
}

/** The holder asks to delete the box after all, before it has returned to the pool. */
export const stopReturn = async (tx: Tx, lease: LeaseRow, actor: string): Promise<void> => {
  const [instance] = await lockInstances(tx, [lease.instance_id])
  if (!instance || instance.lease_id !== lease.id || instance.wiping_since === null || instance.attempt_id === null) return
  const attempt = await attemptById(tx, instance.attempt_id)
  if (!attempt) return
  await updateInstance(tx, instance.id, { wiping_since: null, lock_owner: null, lock_until: null, lock_fence: instance.lock_fence + 1 })
  await openRemovals(tx, [{ instance, lease, attempt, cause: 'released', actor }])
}
