/** A command that a lease's holder ran, as the holder reports it. */
export interface RunReport {
  program: string
  /** Its name in `.leasehold.yml`. */
  job?: string | undefined
  /** Missing if the command was only started, detached. A null status is unknown, as after a lost connection. */
  ended?: { durationMs: number; exitStatus: number | null }
}
