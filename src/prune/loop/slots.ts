/** A concurrency limit with a first-in, first-out queue. */
export interface Slots {
  /** @throws the signal's reason if it aborts before a slot is free */
  run<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T>
}

export const createSlots = (most: number): Slots => {
  let used = 0
  const waiting: (() => void)[] = []
  const enter = (signal: AbortSignal): Promise<void> | void => {
    signal.throwIfAborted()
    if (used < most) {
      used++
      return
    }
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        signal.removeEventListener('abort', leave)
        resolve()
      }
      const leave = (): void => {
        waiting.splice(waiting.indexOf(begin), 1)
        reject(signal.reason as Error)
      }
      signal.addEventListener('abort', leave, { once: true })
      waiting.push(begin)
    })
  }
  return {
    async run(signal, work) {
      await enter(signal)
      try {
        return await work()
      } finally {
        // Hand the slot over directly, so that a newcomer cannot jump the queue.
        const next = waiting.shift()
        if (next === undefined) used--
        else next()
      }
    },
  }
}
