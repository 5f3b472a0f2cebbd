/** When a dedicated host is released without a request. */

export interface HostFacts {
  /** The end of its minimum allocation period, in ms. */
  releasableAt: number
  /** Since when every read has shown it empty, in ms; null if the last one did not. */
  idleSince: number | null
  /** An attempt that was placed on it has not ended. */
  hasOpenAttempt: boolean
  /** When the last such attempt ended, in ms. */
  lastAttemptEndedAt: number | null
}

export interface HostPolicy {
  /** Sweeps of its provider are in delete mode. */
  deletes: boolean
  /** The provider's own switch for hosts is on. */
  releasesHosts: boolean
  graceMs: number
}

/** @returns the time from which the host is released, in ms; or why it is kept */
export const hostReleaseAt = (host: HostFacts, { deletes, releasesHosts, graceMs }: HostPolicy): number | string => {
  if (host.hasOpenAttempt || host.idleSince === null) return 'it is in use'
  if (!releasesHosts) return 'automatic release is off'
  if (!deletes) return 'sweeps are not in delete mode'
  return Math.max(host.releasableAt, Math.max(host.idleSince, host.lastAttemptEndedAt ?? 0) + graceMs)
}
