/** In `approve` mode, a person should get the plan when the quarantine ends, and not a whole interval later. */
import type { SweepMode } from '../settings/sweep.ts'

export interface FollowUpFacts {
  mode: SweepMode
  trigger: 'requested' | 'scheduled'
  /** When this sweep's listing began. */
  startedAt: number
  intervalMs: number
  /** Consecutive failed sweeps, including this one. */
  failures: number
  /** The follow-up that an earlier sweep planned. */
  plannedAt: number | null
  /** When the quarantines end that this sweep started; null if it started none. */
  quarantineEndsAt: number | null
}

/** When the one extra sweep is due; null if there is none. A follow-up has none of its own, so an interval has at most two listings. */
export const followUpAt = ({
  mode,
  trigger,
  startedAt,
  intervalMs,
  failures,
  plannedAt,
  quarantineEndsAt,
}: FollowUpFacts): number | null => {
  if (mode !== 'approve' || failures > 0) return null
  if (plannedAt !== null && plannedAt > startedAt) return plannedAt
  // An older one was skipped, because nothing was left to list for.
  const isFollowUp = plannedAt !== null && startedAt < plannedAt + intervalMs
  return isFollowUp || trigger === 'requested' ? null : quarantineEndsAt
}
