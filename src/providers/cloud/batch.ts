/** Combines concurrent lookups into one request. A request starts only after all its callers asked, so every answer is fresh. */
import { coalesce } from '../../lib/coalesce.ts'
import { withDeadline } from '../../lib/deadline.ts'
import type { CallContext } from '../contract.ts'

export interface BatchOptions {
  /** The most values that one request may name. */
  largest: number
  /** Under load, how long a batch collects callers. A lone call never waits. */
  gatherMs: number
  deadlineMs: number
}

export type Lookup<T> = (value: string, context: CallContext) => Promise<T[]>

/**
 * @param fetch returns everything that matches any of the values
 * @param valueOf the value that an item matches
 */
export const batchedLookup = <T>(
  fetch: (values: string[], context: CallContext) => Promise<T[]>,
  valueOf: (item: T) => string | undefined,
  { largest, gatherMs, deadlineMs }: BatchOptions,
): Lookup<T> => {
  // A failure is returned as a value. If it were thrown, `coalesce` would repeat the request for each caller.
  const ask = coalesce<{ value: string; context: CallContext }, T[] | Error>(
    async (calls) => {
      const waiting = calls.filter(({ context }) => !context.signal.aborted)
      const payer = waiting.at(-1)?.context
      if (payer === undefined) return calls.map(() => new Error('the call was aborted'))
      const values = [...new Set(waiting.map(({ value }) => value))]
      try {
        const items = await withDeadline('the read', deadlineMs, new AbortController().signal, (signal) =>
          fetch(values, { ...payer, signal }),
        )
        const byValue = Map.groupBy(items, valueOf)
        return calls.map(({ value }) => byValue.get(value) ?? [])
      } catch (error) {
        return calls.map(() => (error instanceof Error ? error : new Error(String(error))))
      }
    },
    { largest, gatherMs },
  )
  return async (value, context) => {
    const answer = await withDeadline('the read', 2 * deadlineMs + gatherMs, context.signal, () => ask({ value, context }))
    if (answer instanceof Error) throw answer
    return answer
  }
}
