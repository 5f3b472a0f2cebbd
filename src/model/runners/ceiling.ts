/** How many boxes a set may have after the cloud has refused one for lack of quota or capacity. Times are in ms. */

export interface Ceiling {
  /** The boxes that the set had at the last refusal. */
  boxes: number
  refusedAt: number
  /** How long the ceiling stays before it rises. */
  waitMs: number
}

const stepMs = 30_000
const longestWaitMs = 300_000

/** The wait doubles from 30 s to 5 minutes while the attempts to exceed the ceiling keep being refused. */
export const afterRefusal = (last: Ceiling | null, boxes: number, now: number): Ceiling => {
  if (last === null || now - last.refusedAt > 2 * longestWaitMs) return { boxes, refusedAt: now, waitMs: stepMs }
  const wasProbe = now >= last.refusedAt + last.waitMs
  return { boxes, refusedAt: now, waitMs: wasProbe ? Math.min(longestWaitMs, last.waitMs * 2) : last.waitMs }
}

/** After the wait, one more box is allowed, and that allowance doubles every 30 s. */
export const mostBoxes = (ceiling: Ceiling | null, now: number): number => {
  if (ceiling === null) return Infinity
  const risingMs = now - ceiling.refusedAt - ceiling.waitMs
  return ceiling.boxes + (risingMs < 0 ? 0 : 2 ** Math.floor(risingMs / stepMs))
}

export const isCapacityCode = (failureCode: string | null): boolean => failureCode === 'quota' || failureCode === 'capacity'
