/** The releases that a controller last saw on each Swarm. This is never proof of ownership, which is stored on the Swarm. */
import type { OwnedSwarm } from '../../model/swarm/dropped-swarms.ts'
import type { Session, Tx } from '../store.ts'

/** Only those with at least one release. */
export const ownedSwarms = async (session: Session, controllerId: string): Promise<OwnedSwarm[]> => {
  const rows = await session.db
    .selectFrom('owned_releases')
    .selectAll()
    .where('controller_id', '=', controllerId)
    .orderBy('cluster_id')
    .execute()
  return rows.map((row) => ({ clusterId: row.cluster_id, name: row.swarm_name, releases: JSON.parse(row.releases) as string[] }))
}

/** A Swarm without releases is forgotten. */
export const saveOwnedSwarm = async (tx: Tx, controllerId: string, { clusterId, name, releases }: OwnedSwarm): Promise<void> => {
  if (releases.length === 0) {
    await tx.db.deleteFrom('owned_releases').where('controller_id', '=', controllerId).where('cluster_id', '=', clusterId).execute()
    return
  }
  const seen = { swarm_name: name, releases: JSON.stringify(releases) }
  await tx.db
    .insertInto('owned_releases')
    .values({ controller_id: controllerId, cluster_id: clusterId, ...seen })
    .onConflict((conflict) => conflict.columns(['controller_id', 'cluster_id']).doUpdateSet(seen))
    .execute()
}
