/**
 * Wakes readers that wait for new events. One poll per interval serves all of them, and none runs while no reader waits. It polls the
 * database, so it also sees the events of other replicas.
 */
import { newestEvent } from '../../../store/events.ts'
import type { Store } from '../../../store/store.ts'

const everyMs = 250

export interface FeedWatch {
  /** Resolves once an event beyond `seq` exists, after `ms`, or when the signal ends; holds no connection meanwhile. */
  beyond(seq: number, ms: number, signal: AbortSignal): Promise<void>
}

interface Waiter {
  seq: number
  done: () => void
}

/** @param onError called when a poll fails; polling continues */
export const createFeedWatch = (store: Store, onError: (error: unknown) => void): FeedWatch => {
  const waiters = new Set<Waiter>()
  let polling = false

  const poll = async (): Promise<void> => {
    try {
      const newest = await newestEvent(store)
      for (const waiter of waiters) if (newest > waiter.seq) waiter.done()
    } catch (error) {
      onError(error)
    }
    if (waiters.size === 0) polling = false
    else setTimeout(() => void poll(), everyMs)
  }

  return {
    beyond: (seq, ms, signal) =>
      new Promise((resolve) => {
        if (signal.aborted || ms <= 0) return resolve()
        const waiter: Waiter = {
          seq,
          done: () => {
            clearTimeout(timer)
            signal.removeEventListener('abort', waiter.done)
            waiters.delete(waiter)
            resolve()
          },
        }
        const timer = setTimeout(waiter.done, ms)
        signal.addEventListener('abort', waiter.done, { once: true })
        waiters.add(waiter)
        if (polling) return
        polling = true
        void poll()
      }),
  }
}
