/** Which replicas keep a migration from raising the database's minimum version. */

export interface ReplicaFacts {
  version: string
  /** `unknown` if it ran on another machine or in another container. */
  process: 'running' | 'ended' | 'unknown'
  heartbeatAgeMs: number
}

const silentAfterMs = 30_000

/** Direct commands send no heartbeat, and a killed process or a backup leaves a row that never stopped. */
export const blocksMigration = ({ version, process, heartbeatAgeMs }: ReplicaFacts, minimum: string): boolean => {
  const isOlder = version.localeCompare(minimum, 'en', { numeric: true }) < 0
  // A heartbeat far in the future comes from a clock that has since been corrected.
  const isAlive = process === 'unknown' ? Math.abs(heartbeatAgeMs) < silentAfterMs : process === 'running'
  return isOlder && isAlive
}
