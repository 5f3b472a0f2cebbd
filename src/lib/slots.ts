/** Lets a fixed number of callers work at once, in the order of their arrival. */
export interface Slots {
  /** Whether a caller would have to wait. */
  isFull(): boolean
  /** @returns a function that frees the slot. @throws the reason of `signal` */
  take(signal: AbortSignal): Promise<() => void>
  /** Does `work` in a slot. @throws the reason of `signal`, if it aborts before a slot is free */
  run<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T>
}

export const createSlots = (count: number): Slots => {
  const waiting = new Set<() => void>()
  let free = count
  const release = (): void => {
    const [next] = waiting
    if (next) next()
    else free += 1
  }
  const slots: Slots = {
    isFull: () => free === 0,
    async take(signal) {
      signal.throwIfAborted()
      if (free > 0) {
        free -= 1
        return release
      }
      const turn = Promise.withResolvers<() => void>()
      const leave = (): void => {
        waiting.delete(admit)
        turn.reject(signal.reason)
      }
      const admit = (): void => {
        waiting.delete(admit)
        signal.removeEventListener('abort', leave)
        turn.resolve(release)
      }
      waiting.add(admit)
      signal.addEventListener('abort', leave, { once: true })
      return await turn.promise
    },
    async run(signal, work) {
      await slots.take(signal)
      try {
        return await work()
      } finally {
        release()
      }
    },
  }
  return slots
}
