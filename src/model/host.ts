/** When a dedicated host is idle, free for a lease, and released without a request. */
import type { InstanceState } from './wire/index.ts'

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

const forgottenMs = 3 * 86_400_000

/** Whether a host has been releasable and idle for three days without a break. */
export const isForgotten = ({ releasableAt, idleSince, hasOpenAttempt, lastAttemptEndedAt }: HostFacts, now: number): boolean =>
  idleSince !== null && !hasOpenAttempt && now >= Math.max(releasableAt, idleSince, lastAttemptEndedAt ?? 0) + forgottenMs

/** Checked again just before an automatic release, because the settings may have changed since it was ordered. Null: nothing blocks it. */
export const hostReleaseBlockedBy = ({ deletes, releasesHosts }: HostPolicy): string | null => {
  if (!releasesHosts) return 'the switch for automatic host release, which is off'
  return deletes ? null : 'the sweep mode, which is not delete'
}

/** `other`: the host is in use, has been released, or does not match its record. */
export type HostRead = 'empty' | 'failed' | 'other'

/** A failed read neither starts nor restarts the grace period. */
export const idleSinceAfter = (read: HostRead, idleSince: number | null, now: number): number | null => {
  if (read === 'failed') return idleSince
  return read === 'empty' ? (idleSince ?? now) : null
}

/** The hosts on which a lease of `backend` may be placed. */
export const freeHosts = <Host extends { instance: { backend: string; state: InstanceState }; hasOpenAttempt: boolean }>(
  hosts: readonly Host[],
  backend: string,
): Host[] => hosts.filter(({ instance, hasOpenAttempt }) => instance.backend === backend && instance.state === 'idle' && !hasOpenAttempt)
