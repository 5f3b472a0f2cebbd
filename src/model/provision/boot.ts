/** Whether a created box is ready, still booting, or to be replaced. */
import { formatDuration } from '../../lib/duration.ts'

/** Why a create that the service accepted did not lead to a usable box. */
export interface BootFailure {
  /** The service's own reason, with a next step where one is known. */
  why: string
  /** The lease's failure code if no attempt follows. Default: `boot_failed`. */
  code?: string
  /**
   * `never`: the error will repeat, so the lease fails at once. `elsewhere`: this placement lacks capacity or quota, so the next is tried.
   * Default: the box is replaced in the same placement, a limited number of times.
   */
  retry?: 'never' | 'elsewhere'
}

/** What one poll showed. A box that is `starting` may say what it waits for, and what applies if that outlasts the deadline. */
export type BootRead =
  | { kind: 'ready' | 'not-found' | 'unknown' }
  | ({ kind: 'starting' } & Partial<BootFailure>)
  | ({ kind: 'failed' } & BootFailure)

export type BootVerdict = { kind: 'ready' | 'wait' } | ({ kind: 'failed' } & BootFailure)

/** Polls slow down with the age of the box, from 2 s to 12 s, so that a waiting user learns of a problem within 15 s. */
export const bootPollMs = (ageMs: number): number => Math.min(12_000, Math.max(2000, Math.round(ageMs / 5)))

/**
 * A failed read decides nothing, even past the deadline.
 * @param ageMs since the create was called
 */
export const classifyBoot = (read: BootRead, ageMs: number, limits: { visibleAfterMs: number; bootDeadlineMs: number }): BootVerdict => {
  if (read.kind === 'failed') return read
  if (read.kind === 'ready') return { kind: 'ready' }
  if (read.kind === 'not-found' && ageMs >= limits.visibleAfterMs) return { kind: 'failed', why: 'it disappeared while booting' }
  if (read.kind === 'starting' && ageMs >= limits.bootDeadlineMs)
    return {
      ...read,
      kind: 'failed',
      why: `it was not ready within ${formatDuration(limits.bootDeadlineMs)}${read.why ? `: ${read.why}` : ''}`,
    }
  return { kind: 'wait' }
}

export interface Lifespan {
  /** From the box's creation until the service destroys it. */
  grantedMs: number
  /** What is left of the lease's TTL. */
  remainingMs: number
  backstopMs: number
}

/** A box that its service would destroy before its backstop fails its lease, before any work is in it. */
export const classifyLifespan = ({ grantedMs, remainingMs, backstopMs }: Lifespan): BootRead => {
  // The service's two times may be a moment apart.
  const grantedMinutes = Math.round(grantedMs / 60_000)
  if (grantedMinutes * 60_000 >= remainingMs + backstopMs) return { kind: 'ready' }
  const ttlMinutes = Math.floor(grantedMinutes - backstopMs / 60_000)
  const why = `the organization's maximum lifespan is shorter than the lease's TTL and backstop. Use --ttl ${ttlMinutes}m or less`
  return { kind: 'failed', why, retry: 'never' }
}
