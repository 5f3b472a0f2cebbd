/** The installation's identity as a controller, and the lock through which its replicas share it. */
import type { Selectable } from 'kysely'
import type { ControllerKeysTable, ControllerLeasesTable } from '../schema/prune.ts'
import type { Session, Tx } from '../store.ts'

export type ControllerKeyRow = Selectable<ControllerKeysTable>
export type ControllerLeaseRow = Selectable<ControllerLeasesTable>

/** All trusted keys, oldest first. */
export const listControllerKeys = (session: Session): Promise<ControllerKeyRow[]> =>
  session.db.selectFrom('controller_keys').selectAll().orderBy('created_at').orderBy('public_key').execute()

/**
 * This installation's signing key for the controller id; undefined if it has none yet. After a fork it has none, because the stored keys
 * belong to the original.
 */
export const signingKey = (session: Session, controllerId: string, instanceUid: string): Promise<ControllerKeyRow | undefined> =>
  session.db
    .selectFrom('controller_keys')
    .selectAll()
    .where('controller_id', '=', controllerId)
    .where('instance_uid', '=', instanceUid)
    .where('private_key', 'is not', null)
    .orderBy('created_at')
    .orderBy('public_key')
    .limit(1)
    .executeTakeFirst()

/** Does nothing if the key exists. */
export const addControllerKey = async (tx: Tx, fresh: Omit<ControllerKeyRow, 'created_at'>): Promise<void> => {
  await tx.db
    .insertInto('controller_keys')
    .values({ ...fresh, created_at: tx.now })
    .onConflict((conflict) => conflict.column('public_key').doNothing())
    .execute()
}

/**
 * One replica at a time: takes the lock, or renews it.
 * @param until ms
 * @returns the row as it is then; null: another replica has it
 */
export const lockControllerLease = async (
  tx: Tx,
  key: Pick<ControllerLeaseRow, 'cluster_id' | 'controller_id'>,
  owner: string,
  until: number,
): Promise<ControllerLeaseRow | null> => {
  await tx.db
    .insertInto('controller_leases')
    .values({ ...key, nonce: null, lock_owner: null, lock_until: null })
    .onConflict((conflict) => conflict.columns(['cluster_id', 'controller_id']).doNothing())
    .execute()
  const row = await tx.db
    .updateTable('controller_leases')
    .set((eb) => ({ lock_owner: owner, lock_until: until, lock_fence: eb('lock_fence', '+', 1) }))
    .where('cluster_id', '=', key.cluster_id)
    .where('controller_id', '=', key.controller_id)
    .where((eb) => eb.or([eb('lock_owner', 'is', null), eb('lock_owner', '=', owner), eb('lock_until', '<', tx.now)]))
    .returningAll()
    .executeTakeFirst()
  return row ?? null
}

/** Call before writing the heartbeat to the Swarm. @returns false if the lock was lost, and nothing was written (I3) */
export const recordHeartbeat = async (tx: Tx, row: ControllerLeaseRow, nonce: string, beat: number): Promise<boolean> => {
  const written = await tx.db
    .updateTable('controller_leases')
    .set({ nonce, beat })
    .where('cluster_id', '=', row.cluster_id)
    .where('controller_id', '=', row.controller_id)
    .where('lock_fence', '=', row.lock_fence)
    .executeTakeFirst()
  return written.numUpdatedRows === 1n
}

/** Releases the lock at a clean shutdown, so that the next replica need not wait. */
export const unlockControllerLease = async (tx: Tx, row: ControllerLeaseRow): Promise<void> => {
  await tx.db
    .updateTable('controller_leases')
    .set({ lock_owner: null, lock_until: null })
    .where('cluster_id', '=', row.cluster_id)
    .where('controller_id', '=', row.controller_id)
    .where('lock_fence', '=', row.lock_fence)
    .execute()
}
