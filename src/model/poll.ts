/** When a pipeline that took nothing looks again, unless it is woken before. */

/** decisions, Defaults: a tick is a second at most. */
export const longestTickMs = 1_000
const mostJitter = 0.2

/**
 * Jitter only shortens, so that a tick stays a promise, and keeps replicas that started together from asking in step.
 * @param dueInMs until the next row is due; null: none will be
 * @param emptyFetches how often in a row something was due and not to be had, because another transaction has it
 * @param jitter from 0 to 1
 */
export const pollInMs = (dueInMs: number | null, emptyFetches: number, jitter: number): number => {
  const spread = (ms: number): number => Math.ceil(Math.min(longestTickMs, ms) * (1 - mostJitter * jitter))
  if (emptyFetches > 0) return spread(2 ** emptyFetches)
  return Math.max(1, Math.min(spread(longestTickMs), dueInMs ?? longestTickMs))
}
