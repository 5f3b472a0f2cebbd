/** When a fleet that errors suspended tries one box again. */

const shortestWaitMs = 300_000
const longestWaitMs = 14_400_000

export interface Suspension {
  /** When errors suspended the fleet; null if they did not. */
  heldAt: number | null
  /** When the fleet last tried a box while suspended, or resumed by itself. */
  retriedAt: number | null
  paused: boolean
  deleted: boolean
}

/** Each wait is as long as the suspension so far, from 5 minutes up to 4 hours. Null: the fleet does not retry. */
export const retryAt = ({ heldAt, retriedAt, paused, deleted }: Suspension): number | null => {
  if (heldAt === null || paused || deleted) return null
  const last = Math.max(heldAt, retriedAt ?? heldAt)
  return last + Math.min(Math.max(last - heldAt, shortestWaitMs), longestWaitMs)
}
