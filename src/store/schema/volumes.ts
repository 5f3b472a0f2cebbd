/** The tables of volumes on the nodes of Swarms; see `index.ts`. */

export interface VolumePlacesTable {
  cluster_id: string
  /** Of the release. */
  uid: string
  node_id: string
  volume: string
  /** Null: the nodes could not be listed then. */
  hostname: string | null
  /** The first time. */
  seen_at: number
}

export interface VolumeCoverageTable {
  removal_id: string
  /** JSON of a `VolumeCoverage`. */
  body: string
}
