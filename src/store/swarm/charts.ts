/** The digest of each chart version that was ever downloaded. */
import type { RepositoryChart } from '../../model/swarm/stored.ts'
import type { Tx } from '../store.ts'

/** Records the digest unless the version has one. @returns the recorded digest */
export const pinChart = async (tx: Tx, { repository, name, version }: RepositoryChart, digest: string): Promise<string> => {
  const row = await tx.db
    .insertInto('chart_digests')
    .values({ repository, name, version, digest })
    // The update changes nothing, and makes the statement return an existing row.
    .onConflict((conflict) => conflict.columns(['repository', 'name', 'version']).doUpdateSet({ version }))
    .returning('digest')
    .executeTakeFirstOrThrow()
  return row.digest
}
