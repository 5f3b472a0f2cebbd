/** Retries a read in place. Changes are never retried here: the engine records each call and decides on a repeat. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isFailure } from './errors.ts'

/** The longest pause before each retry. */
const pausesMs = [100, 600]

/** An answer that is not from the cloud is transient only with a 5xx status, as from a gateway. */
const isTransient = (error: unknown): boolean =>
  isFailure(error, 'failed') && (error.code !== 'InvalidResponse' || error.message.includes('HTTP 5'))

/** Retries after a lost connection or a server error. Refusals and throttling are thrown at once. @param read charges for each try */
export const retryRead = async <T>(signal: AbortSignal, read: () => Promise<T>): Promise<T> => {
  for (const pauseMs of pausesMs)
    try {
      return await read()
    } catch (error) {
      if (!isTransient(error) || !(await sleep(pauseMs * (0.5 + Math.random() / 2), true, { signal }).catch(() => false))) throw error
    }
  return read()
}

/** `retryRead` for one endpoint. After a read has failed all its tries, none is retried until one succeeds, so that an outage is not amplified. */
export const createReadRetry = (): typeof retryRead => {
  let isDown = false
  return async (signal, read) => {
    try {
      const answer = await (isDown ? read() : retryRead(signal, read))
      isDown = false
      return answer
    } catch (error) {
      if (!signal.aborted) isDown = isTransient(error)
      throw error
    }
  }
}

/** Sends a request once more if the cloud rejected its token, which proves that it had no effect. @param send drops a rejected token */
export const retryRejectedToken = <T>(send: () => Promise<T>): Promise<T> =>
  send().catch((error: unknown) => {
    if (isFailure(error, 'credentials') && error.code !== 'NoCredentials') return send()
    throw error
  })
