/** The tables of volumes on the nodes of Swarms; see `index.ts`. */

export interface VolumePlacesTable {
  cluster_id: string
  /** Of the release. */
  uid: string
  node_id: string
  volume: string
  /** Null if the nodes could not be listed at the time. */
  hostname: string | null
  /** When it was first seen. */
  seen_at: number
}

export interface VolumeWritersTable {
  cluster_id: string
  volume: string
  service: string
  /** JSON of a `LastRun`. */
  body: string
}

export interface VolumeCoverageTable {
  removal_id: string
  /** JSON of a `VolumeCoverage`. */
  body: string
}
