/** The processes that use this database, and their last heartbeats. */
import type { Selectable } from 'kysely'
import type { ReplicaSettings } from '../model/settings/replica.ts'
import type { ReplicasTable } from './schema/replicas.ts'
import type { Session, Tx } from './store.ts'

export type ReplicaRow = Selectable<ReplicasTable>

export const insertReplica = async (
  tx: Tx,
  row: Omit<ReplicaRow, 'started_at' | 'alive_at' | 'stopped_at' | 'jumped_at'>,
): Promise<void> => {
  await tx.db
    .insertInto('replicas')
    .values({ ...row, started_at: tx.now, alive_at: tx.now, stopped_at: null })
    .execute()
}

/** Records a heartbeat. It also clears `stopped_at`, in case another replica took this one for dead. */
export const markAlive = async (tx: Tx, id: string, skewMs: number): Promise<void> => {
  await tx.db.updateTable('replicas').set({ alive_at: tx.now, skew_ms: skewMs, stopped_at: null }).where('id', '=', id).execute()
}

export const markStopped = async (tx: Tx, ids: readonly string[]): Promise<void> => {
  if (ids.length === 0) return
  await tx.db.updateTable('replicas').set({ stopped_at: tx.now }).where('id', 'in', ids).where('stopped_at', 'is', null).execute()
}

/** Those not known to have stopped. */
export const runningReplicas = (session: Session): Promise<ReplicaRow[]> =>
  session.db.selectFrom('replicas').selectAll().where('stopped_at', 'is', null).orderBy('started_at').execute()

const shownMs = 3_600_000
const keptMs = 30 * 86_400_000

/** Hides replicas without a recent heartbeat: one that was killed in another container is never marked as stopped. */
export const shownReplicas = async (session: Session, self: string, now: number): Promise<ReplicaRow[]> =>
  (await runningReplicas(session)).filter((row) => row.id === self || row.alive_at > now - shownMs)

/** The age counts from the newest heartbeat. That row is kept, because downtime is measured from it. */
export const dropSilentReplicas = async (tx: Tx): Promise<void> => {
  const newest = await lastAliveMark(tx, '')
  if (newest === null) return
  await tx.db
    .deleteFrom('replicas')
    .where('alive_at', '<', newest - keptMs)
    .execute()
}

/** The latest heartbeat of any other replica, in ms; null on a new database. */
export const lastAliveMark = async (session: Session, except: string): Promise<number | null> =>
  (
    await session.db
      .selectFrom('replicas')
      .select((select) => select.fn.max('alive_at').as('at'))
      .where('id', '<>', except)
      .executeTakeFirst()
  )?.at ?? null

export const isKnownDead = async (session: Session, id: string): Promise<boolean> => {
  const row = await session.db.selectFrom('replicas').select('stopped_at').where('id', '=', id).executeTakeFirst()
  return row !== undefined && row.stopped_at !== null
}

/** The running replicas that sent a heartbeat since `since`, in ms. Those that have recorded no settings are left out. */
export const liveSettings = async (session: Session, since: number): Promise<{ id: string; name: string; settings: ReplicaSettings }[]> =>
  (await runningReplicas(session)).flatMap(({ id, host, pid, alive_at: aliveAt, settings }) =>
    settings === null || aliveAt < since ? [] : [{ id, name: `${host} (pid ${pid})`, settings: JSON.parse(settings) as ReplicaSettings }],
  )

export const setReplicaSettings = async (tx: Tx, id: string, settings: ReplicaSettings): Promise<void> => {
  await tx.db
    .updateTable('replicas')
    .set({ settings: JSON.stringify(settings) })
    .where('id', '=', id)
    .execute()
}
