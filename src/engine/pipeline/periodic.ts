/** The timer behind every periodic task of the engine. Work on single rows is queued in the database instead: see `index.ts`. */

export interface PeriodicSpec {
  everyMs: number
  /** What a tick does while the previous run is still in progress. With `allow`, the default, `stop` does not wait for runs. */
  overlap?: 'allow' | 'skip' | 'queue'
  /** If set, the pause counts from the end of a run, and doubles with each consecutive failure up to this many ms. */
  backoffUpToMs?: number
  work: () => Promise<unknown>
  onError: (error: unknown) => void
}

export interface Periodic {
  /** Aborted by `stop`. */
  signal: AbortSignal
  /** Starts the timer. The first run comes after one interval. */
  start: () => void
  /** Runs now, as the timer would. Never rejects: an error goes to `onError`. */
  tick: () => Promise<void>
  /**
   * For tests that do not call `start`: runs on the first call, and then whenever an interval has passed.
   * @param now the database's time in ms
   * @returns whether it ran
   * @throws if the work threw
   */
  runDue: (now: number) => Promise<boolean>
  stop: () => Promise<void>
}

export const periodic = ({ everyMs, overlap = 'allow', backoffUpToMs, work, onError }: PeriodicSpec): Periodic => {
  const stopping = new AbortController()
  const { signal } = stopping
  let timer: NodeJS.Timeout | undefined
  let running: Promise<void> | undefined
  let failures = 0
  let dueAt = -Infinity

  const attempt = async (): Promise<void> => {
    try {
      await work()
      failures = 0
    } catch (error) {
      failures++
      onError(error)
    }
  }

  const tick = (): Promise<void> => {
    if (overlap === 'allow') return attempt()
    if (overlap === 'skip' && running) return running
    const current: Promise<void> = (running?.then(attempt) ?? attempt()).finally(() => {
      if (running === current) running = undefined
    })
    return (running = current)
  }

  const start = (): void => {
    if (backoffUpToMs === undefined) timer = setInterval(() => void tick(), everyMs)
    else if (!signal.aborted) timer = setTimeout(() => void tick().then(start), Math.min(backoffUpToMs, everyMs * 2 ** failures))
  }

  return {
    signal,
    start,
    tick,
    async runDue(now) {
      if (signal.aborted || now < dueAt) return false
      dueAt = now + everyMs
      await work()
      return true
    },
    async stop() {
      if (backoffUpToMs === undefined) clearInterval(timer)
      else clearTimeout(timer)
      stopping.abort()
      await running
    },
  }
}
