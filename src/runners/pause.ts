/** @throws the signal's reason if it aborts first */
export const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const abort = (): void => (clearTimeout(timer), reject(signal.reason as Error))
    const timer = setTimeout(() => (signal.removeEventListener('abort', abort), resolve()), ms)
    signal.addEventListener('abort', abort, { once: true })
  })
