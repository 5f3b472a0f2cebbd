/** So many at once, and no more: those that wait begin in the order in which they came. */
export interface Slots {
  /** @throws the signal's reason, if that ends before there is room */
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
        // The place is handed on: nobody who comes now gets it before those that wait.
        const next = waiting.shift()
        if (next === undefined) used--
        else next()
      }
    },
  }
}
