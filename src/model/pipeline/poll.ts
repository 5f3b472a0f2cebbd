/** When a pipeline that fetched nothing polls again, unless it is woken earlier. */

export const longestTickMs = 1_000
const mostJitter = 0.2

/**
 * Jitter keeps replicas that started together from polling in step. It only shortens the delay, so `longestTickMs` is never exceeded.
 * @param dueInMs until the next row is due; null if none is scheduled
 * @param emptyFetches consecutive fetches in which the due rows were locked by another transaction
 * @param jitter from 0 to 1
 */
export const pollInMs = (dueInMs: number | null, emptyFetches: number, jitter: number): number => {
  const spread = (ms: number): number => Math.ceil(Math.min(longestTickMs, ms) * (1 - mostJitter * jitter))
  if (emptyFetches > 0) return spread(2 ** emptyFetches)
  return Math.max(1, Math.min(spread(longestTickMs), dueInMs ?? longestTickMs))
}
