/** The nodes on which each service last wrote to a volume. */
import { sql } from 'kysely'
import type { LastRun } from '../../model/swarm/stored.ts'
import { among } from '../bulk.ts'
import type { Session, Tx } from '../store.ts'

export const lastRunsOn = async (session: Session, clusterId: string, volumes: readonly string[]): Promise<LastRun[]> => {
  const rows = await session.db
    .selectFrom('volume_writers')
    .select('body')
    .where('cluster_id', '=', clusterId)
    .where(sql<boolean>`volume in ${among(session, volumes)}`)
    .orderBy('service')
    .execute()
  return rows.map(({ body }) => JSON.parse(body) as LastRun)
}

/**
 * Saves the run unless its row has changed since it was read.
 * @returns whether it was saved
 */
export const saveLastRun = async (tx: Tx, clusterId: string, run: LastRun, replaces: LastRun | undefined): Promise<boolean> => {
  const body = JSON.stringify(run)
  const expected = JSON.stringify(replaces ?? null)
  const saved = await tx.db
    .insertInto('volume_writers')
    .values({ cluster_id: clusterId, volume: run.volume, service: run.service, body })
    .onConflict((conflict) =>
      conflict.columns(['cluster_id', 'volume', 'service']).doUpdateSet({ body }).where('volume_writers.body', '=', expected),
    )
    .returning('service')
    .execute()
  return saved.length > 0
}

/** Deletes the last run of one service on the volume, or of all services if none is given. */
export const deleteLastRuns = async (
  tx: Tx,
  clusterId: string,
  { volume, service }: { volume: string; service?: string },
): Promise<void> => {
  const all = tx.db.deleteFrom('volume_writers').where('cluster_id', '=', clusterId).where('volume', '=', volume)
  await (service === undefined ? all : all.where('service', '=', service)).execute()
}
