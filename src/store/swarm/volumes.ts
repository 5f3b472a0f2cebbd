/** The nodes on which releases have volumes, and which of them a removal has covered. */
import { sql } from 'kysely'
import type { RemovalId } from '../../model/ids.ts'
import type { CoverageRow, VolumePlace } from '../../model/swarm/stored.ts'
import { among, forUpdate } from '../bulk.ts'
import type { VolumeCoverageTable } from '../schema/volumes.ts'
import type { Session, Tx } from '../store.ts'

type NamedPlace = VolumePlace & { hostname: string | null }

/** @param uids the releases to read; the table keeps the rows of all past releases */
export const placesOn = (session: Session, clusterId: string, uids: readonly string[]): Promise<NamedPlace[]> =>
  session.db
    .selectFrom('volume_places')
    .select(['uid', 'node_id as nodeId', 'volume', 'hostname'])
    .where('cluster_id', '=', clusterId)
    .where(sql<boolean>`uid in ${among(session, uids)}`)
    .orderBy('node_id')
    .orderBy('volume')
    .execute()

/** By node id, the hostnames of the nodes that have had these volumes. */
export const hostnamesOn = async (session: Session, clusterId: string, volumes: readonly string[]): Promise<Map<string, string>> => {
  const rows = await session.db
    .selectFrom('volume_places')
    .select(['node_id', 'hostname'])
    .where('cluster_id', '=', clusterId)
    .where(sql<boolean>`volume in ${among(session, volumes)}`)
    .execute()
  return new Map(rows.flatMap(({ node_id: id, hostname }) => (hostname === null ? [] : [[id, hostname]])))
}

export const addPlaces = async (tx: Tx, clusterId: string, places: readonly NamedPlace[]): Promise<void> => {
  for (const { uid, nodeId, volume, hostname } of places)
    await tx.db
      .insertInto('volume_places')
      .values({ cluster_id: clusterId, uid, node_id: nodeId, volume, hostname, seen_at: tx.now })
      .onConflict((conflict) => conflict.doNothing())
      .execute()
}

export interface VolumeCoverage {
  removalId: RemovalId
  clusterId: string
  release: string
  nodes: readonly CoverageRow[]
  /** A sentence for each volume that remains because its ownership is not verified. */
  reported: readonly string[]
  /** When the nodes were first and last queried, in ms. */
  begunAt: number
  askedAt: number
}

const parsed = (row: VolumeCoverageTable): VolumeCoverage => JSON.parse(row.body) as VolumeCoverage
const ofRemoval = (session: Session, id: string) => session.db.selectFrom('volume_coverage').selectAll().where('removal_id', '=', id)

export const coverageOfRemoval = async (session: Session, id: string): Promise<VolumeCoverage | undefined> =>
  (await ofRemoval(session, id).execute()).map(parsed)[0]

export const lockCoverage = async (tx: Tx, id: string): Promise<VolumeCoverage | undefined> =>
  (await forUpdate(tx, ofRemoval(tx, id)).execute()).map(parsed)[0]

/** After `lockCoverage`. */
export const saveCoverage = async (tx: Tx, coverage: VolumeCoverage): Promise<void> => {
  const body = JSON.stringify(coverage)
  await tx.db
    .insertInto('volume_coverage')
    .values({ removal_id: coverage.removalId, body })
    .onConflict((conflict) => conflict.column('removal_id').doUpdateSet({ body }))
    .execute()
}

/** Newest first. Without a release: of the removals that have not ended; with one: of all its removals. */
export const listCoverage = async (session: Session, controllerId: string, release?: string): Promise<VolumeCoverage[]> => {
  const all = session.db
    .selectFrom('volume_coverage')
    .innerJoin('prune_removals', 'prune_removals.id', 'volume_coverage.removal_id')
    .selectAll('volume_coverage')
    .where('controller_id', '=', controllerId)
    .orderBy('removal_id', 'desc')
  return (await (release === undefined ? all.where('ended_at', 'is', null) : all.where('release_name', '=', release)).execute()).map(parsed)
}
