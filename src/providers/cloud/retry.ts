/** Retries a read in place. Changes are never retried here: the engine records each call and decides on a repeat. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isFailure } from './errors.ts'

/** The longest pause before each retry. */
const pausesMs = [100, 600]

/** Retries after a lost connection or a server error. Refusals and throttling are thrown at once. @param read charges for each try */
export const retryRead = async <T>(signal: AbortSignal, read: () => Promise<T>): Promise<T> => {
  for (const pauseMs of pausesMs)
    try {
      return await read()
    } catch (error) {
      if (!isFailure(error, 'failed') || !(await sleep(pauseMs * (0.5 + Math.random() / 2), true, { signal }).catch(() => false)))
        throw error
    }
  return read()
}
