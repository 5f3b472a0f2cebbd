/** Calls that cannot hang: the caller continues at the deadline, whatever the callee does. */

export class DeadlineError extends Error {
  readonly code = 'deadline_exceeded'
}

/**
 * @param ms the deadline
 * @param parent ends the call earlier
 * @param call gets a signal that ends at the deadline or with `parent`; it is not made when `parent` has ended already
 * @throws DeadlineError, or the parent's reason
 */
export const withDeadline = async <T>(
  what: string,
  ms: number,
  parent: AbortSignal,
  call: (signal: AbortSignal) => Promise<T>,
): Promise<T> => {
  parent.throwIfAborted()
  const own = new AbortController()
  const { promise: ended, reject } = Promise.withResolvers<never>()
  const end = (reason: Error): void => {
    own.abort(reason)
    reject(reason)
  }
  const timer = setTimeout(() => end(new DeadlineError(`${what} timed out after ${ms} ms`)), ms)
  // Avoids `AbortSignal.any`, which cost more than all of a removal's other in-memory work.
  const stop = (): void => end(parent.reason as Error)
  parent.addEventListener('abort', stop, { once: true })
  try {
    return await Promise.race([call(own.signal), ended])
  } finally {
    clearTimeout(timer)
    parent.removeEventListener('abort', stop)
    ended.catch(() => {})
  }
}

/** Stops waiting when the signal aborts. The work continues. */
export const unlessAborted = <T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> =>
  new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason as Error)
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    void work.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort))
  })
