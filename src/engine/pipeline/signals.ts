/** Wakes pipelines and waiting requests before their next poll. This is only an optimization: polling covers any lost signal. */
export const pipelineNames = ['provision', 'expire', 'remove', 'sweep', 'fleet', 'backstop'] as const
export type PipelineName = (typeof pipelineNames)[number]

/** Receives the signals sent in this process. */
export interface SignalSink {
  wake(pipeline: PipelineName): void
  changed(leaseId: string): void
}

export interface Signals extends SignalSink {
  /** There may be work for this pipeline. */
  wake(pipeline: PipelineName): void
  onWake(pipeline: PipelineName, listener: () => void): () => void
  /** Something about this lease changed. */
  changed(leaseId: string): void
  /** Resolves at the next change of the lease, or after `ms`. */
  nextChange(leaseId: string, ms: number): Promise<void>
  /** Subscribes to the signals sent in this process, but not those received from other replicas. */
  onSent(listener: SignalSink): void
  /** Delivers the signals of another replica. */
  receive(news: { wake: readonly PipelineName[]; changed: readonly string[] }): void
  /** This process has forked its database. */
  forked(): void
  onForked(listener: () => void): void
}

export const createSignals = (): Signals => {
  const wakers = new Map<PipelineName, Set<() => void>>()
  const waiters = new Map<string, Set<() => void>>()
  const sinks: SignalSink[] = []
  const listenersOf = <K>(map: Map<K, Set<() => void>>, key: K): Set<() => void> => {
    const known = map.get(key) ?? new Set()
    map.set(key, known)
    return known
  }
  const forkListeners: (() => void)[] = []
  const notify = <K>(map: Map<K, Set<() => void>>, key: K): void => {
    for (const listener of map.get(key) ?? []) listener()
  }
  return {
    forked() {
      for (const listener of forkListeners) listener()
    },
    onForked: (listener) => void forkListeners.push(listener),
    wake(pipeline) {
      notify(wakers, pipeline)
      for (const one of sinks) one.wake(pipeline)
    },
    onWake(pipeline, listener) {
      const listeners = listenersOf(wakers, pipeline)
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    changed(leaseId) {
      notify(waiters, leaseId)
      for (const one of sinks) one.changed(leaseId)
    },
    nextChange: (leaseId, ms) =>
      new Promise((resolve) => {
        const listeners = listenersOf(waiters, leaseId)
        const done = (): void => {
          clearTimeout(timer)
          listeners.delete(done)
          if (listeners.size === 0) waiters.delete(leaseId)
          resolve()
        }
        const timer = setTimeout(done, ms)
        listeners.add(done)
      }),
    onSent: (listener) => void sinks.push(listener),
    receive({ wake, changed }) {
      for (const pipeline of wake) notify(wakers, pipeline)
      for (const leaseId of changed) notify(waiters, leaseId)
    },
  }
}
