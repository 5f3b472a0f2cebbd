/** Whether a created box is ready, still booting, or to be replaced. */
import { formatDuration } from '../lib/duration.ts'

export const defaultBootDeadlineSeconds = 600

/** What one poll showed. */
export type BootRead = { kind: 'ready' | 'starting' | 'not-found' | 'unknown' } | { kind: 'failed'; why: string }

export type BootVerdict = { kind: 'ready' | 'wait' } | { kind: 'failed'; why: string }

/** Polls slow down with the age of the box, from 2 s to 15 s. */
export const bootPollMs = (ageMs: number): number => Math.min(15_000, Math.max(2000, Math.round(ageMs / 5)))

/**
 * A failed read decides nothing, even past the deadline.
 * @param ageMs since the create was called
 */
export const judgeBoot = (read: BootRead, ageMs: number, limits: { visibleAfterMs: number; bootDeadlineMs: number }): BootVerdict => {
  if (read.kind === 'failed') return read
  if (read.kind === 'ready') return { kind: 'ready' }
  if (read.kind === 'not-found' && ageMs >= limits.visibleAfterMs) return { kind: 'failed', why: 'it disappeared while booting' }
  if (read.kind === 'starting' && ageMs >= limits.bootDeadlineMs)
    return { kind: 'failed', why: `it was not ready within ${formatDuration(limits.bootDeadlineMs)}` }
  return { kind: 'wait' }
}
