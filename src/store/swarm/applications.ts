/**
 * Applications and their app set. One process at a time locks a controller id, and every status write checks that lock in the same
 * transaction (I3). Any replica may write a request.
 */
import type { Selectable } from 'kysely'
import { forUpdate } from '../bulk.ts'
import type { ApplicationsTable, AppSetsTable } from '../schema/prune.ts'
import type { Session, Tx } from '../store.ts'

export type AppSetRow = Selectable<AppSetsTable>
export type ApplicationRow = Selectable<ApplicationsTable>

/** One process's lock on a controller id. */
export interface Holding {
  controllerId: string
  owner: string
  fence: number
}

/** @param until ms @returns null: another process has it */
export const takeAppSet = async (tx: Tx, controllerId: string, owner: string, until: number): Promise<Holding | null> => {
  await tx.db
    .insertInto('app_sets')
    .values({ controller_id: controllerId, body: null, updated_at: null, lock_owner: null, lock_until: null })
    .onConflict((conflict) => conflict.column('controller_id').doNothing())
    .execute()
  const row = await tx.db
    .updateTable('app_sets')
    .set((eb) => ({ lock_owner: owner, lock_until: until, lock_fence: eb('lock_fence', '+', 1) }))
    .where('controller_id', '=', controllerId)
    .where((eb) => eb.or([eb('lock_owner', 'is', null), eb('lock_until', '<', tx.now)]))
    .returning('lock_fence as fence')
    .executeTakeFirst()
  return row ? { controllerId, owner, fence: row.fence } : null
}

/** Extends the lock. @returns false if it was lost; this function never takes it again */
export const renewAppSet = async (tx: Tx, holding: Holding, until: number): Promise<boolean> => {
  const result = await tx.db
    .updateTable('app_sets')
    .set({ lock_until: until })
    .where('controller_id', '=', holding.controllerId)
    .where('lock_owner', '=', holding.owner)
    .where('lock_fence', '=', holding.fence)
    .executeTakeFirst()
  return result.numUpdatedRows === 1n
}

/** Releases the lock at a clean shutdown, so that the next process need not wait. */
export const leaveAppSet = async (tx: Tx, holding: Holding): Promise<void> => {
  await tx.db
    .updateTable('app_sets')
    .set({ lock_owner: null, lock_until: null })
    .where('controller_id', '=', holding.controllerId)
    .where('lock_fence', '=', holding.fence)
    .execute()
}

/** Releases the app set and controller locks of dead processes at once. */
export const voidControllerLocks = async (tx: Tx, owners: readonly string[]): Promise<void> => {
  if (owners.length === 0) return
  for (const table of ['app_sets', 'controller_leases'] as const)
    await tx.db
      .updateTable(table)
      .set((eb) => ({ lock_owner: null, lock_until: null, lock_fence: eb('lock_fence', '+', 1) }))
      .where('lock_owner', 'in', owners)
      .execute()
}

export const appSetRow = (session: Session, controllerId: string): Promise<AppSetRow | undefined> =>
  session.db.selectFrom('app_sets').selectAll().where('controller_id', '=', controllerId).executeTakeFirst()

export const countPush = async (tx: Tx, controllerId: string): Promise<void> => {
  await tx.db
    .updateTable('app_sets')
    .set((eb) => ({ pushes: eb('pushes', '+', 1) }))
    .where('controller_id', '=', controllerId)
    .execute()
}

export const pushesOf = async (session: Session, controllerId: string): Promise<number> =>
  (await session.db.selectFrom('app_sets').select('pushes').where('controller_id', '=', controllerId).executeTakeFirst())?.pushes ?? 0

/** Whether this transaction may write status. No other process can take the lock until the transaction ends. */
const hasLock = async (tx: Tx, holding: Holding): Promise<boolean> => {
  const query = tx.db
    .selectFrom('app_sets')
    .select('lock_fence')
    .where('controller_id', '=', holding.controllerId)
    .where('lock_fence', '=', holding.fence)
    .where('lock_owner', '=', holding.owner)
  return (await forUpdate(tx, query).executeTakeFirst()) !== undefined
}

/** @returns undefined if the lock was lost, and nothing was written */
export const whileLocked = async <T>(tx: Tx, holding: Holding, body: () => Promise<T>): Promise<T | undefined> =>
  (await hasLock(tx, holding)) ? await body() : undefined

/** Call inside `whileLocked`. @param body JSON */
export const saveAppSet = async (tx: Tx, { controllerId }: Holding, body: string): Promise<void> => {
  await tx.db.updateTable('app_sets').set({ body, updated_at: tx.now }).where('controller_id', '=', controllerId).execute()
}

/** By name. */
export const listApplications = (session: Session, controllerId: string): Promise<ApplicationRow[]> =>
  session.db.selectFrom('applications').selectAll().where('controller_id', '=', controllerId).orderBy('application').execute()

const selectApplication = (session: Session, controllerId: string, application: string) =>
  session.db.selectFrom('applications').selectAll().where('controller_id', '=', controllerId).where('application', '=', application)

export const applicationRow = (session: Session, controllerId: string, application: string): Promise<ApplicationRow | undefined> =>
  selectApplication(session, controllerId, application).executeTakeFirst()

/** The applications with a pending request. */
export const requestedApplications = async (session: Session, controllerId: string): Promise<{ application: string; request: string }[]> =>
  (
    await session.db
      .selectFrom('applications')
      .select(['application', 'request'])
      .where('controller_id', '=', controllerId)
      .where('request', 'is not', null)
      .execute()
  ).map(({ application, request }) => ({ application, request: request as string }))

export type ApplicationStatus = Omit<ApplicationRow, 'controller_id' | 'request' | 'ended' | 'updated_at'>

/** Call inside `whileLocked`. A pending request is unchanged. */
export const saveApplication = async (tx: Tx, { controllerId }: Holding, status: ApplicationStatus): Promise<void> => {
  const { application, ...values } = status
  await tx.db
    .insertInto('applications')
    .values({ ...values, application, controller_id: controllerId, request: null, ended: null, updated_at: tx.now })
    .onConflict((conflict) => conflict.columns(['controller_id', 'application']).doUpdateSet({ ...values, updated_at: tx.now }))
    .execute()
}

/** Call inside `whileLocked`. */
export const removeApplication = async (tx: Tx, { controllerId }: Holding, application: string): Promise<void> => {
  await tx.db.deleteFrom('applications').where('controller_id', '=', controllerId).where('application', '=', application).execute()
}

/** The caller has locked the row with `lockApplication`. @param request JSON */
export const requestSync = async (tx: Tx, controllerId: string, application: string, request: string): Promise<void> => {
  await tx.db
    .updateTable('applications')
    .set({ request })
    .where('controller_id', '=', controllerId)
    .where('application', '=', application)
    .execute()
}

export const lockApplication = (tx: Tx, controllerId: string, application: string): Promise<ApplicationRow | undefined> =>
  forUpdate(tx, selectApplication(tx, controllerId, application)).executeTakeFirst()

/** Call inside `whileLocked`. Records how a request ended; a newer request stays pending. @param ended JSON */
export const endRequest = async (tx: Tx, { controllerId }: Holding, application: string, request: string, ended: string): Promise<void> => {
  const row = await lockApplication(tx, controllerId, application)
  if (row === undefined) return
  await tx.db
    .updateTable('applications')
    .set({ ended, request: row.request === request ? null : row.request })
    .where('controller_id', '=', controllerId)
    .where('application', '=', application)
    .execute()
}

/** For a fork: clears the state of all controller ids, and releases their locks. */
export const forgetApplications = async (tx: Tx): Promise<void> => {
  await tx.db.deleteFrom('applications').execute()
  await tx.db.deleteFrom('prune_overrides').execute()
  await tx.db.deleteFrom('owned_releases').execute()
  await tx.db.updateTable('prune_removals').set({ state: 'withdrawn', ended_at: tx.now }).where('ended_at', 'is', null).execute()
  await tx.db
    .updateTable('app_sets')
    .set((eb) => ({ body: null, updated_at: null, lock_owner: null, lock_until: null, lock_fence: eb('lock_fence', '+', 1) }))
    .execute()
}
