/**
 * Relays signals between replicas: which pipelines may have work, and which leases changed. Signals are batched for a few ms to limit the
 * database load. Polling covers any that are lost.
 */
import { parseMapping } from '../../lib/mapping.ts'
import { errorText } from '../../lib/redact.ts'
import type { News } from '../../store/store.ts'
import type { Log } from '../context.ts'
import { pipelineNames, type PipelineName, type Signals } from '../pipeline/signals.ts'

const batchMs = 10
/** Keeps a notification below its limit of 8,000 bytes. Waiters for further leases find the change by polling. */
const mostLeases = 200

interface SignalBatch {
  from: string
  wake: PipelineName[]
  changed: string[]
}

const isText = (value: unknown): value is string => typeof value === 'string'
const isPipeline = (value: unknown): value is PipelineName => (pipelineNames as readonly unknown[]).includes(value)

/** The sender may run another version, so unknown values are ignored. */
const read = (text: string): SignalBatch | null => {
  const { from, wake, changed } = parseMapping(text) ?? {}
  if (!isText(from)) return null
  return { from, wake: Array.isArray(wake) ? wake.filter(isPipeline) : [], changed: Array.isArray(changed) ? changed.filter(isText) : [] }
}

export interface SignalRelay {
  start(): Promise<void>
  stop(): Promise<void>
}

export const createSignalRelay = (news: News | undefined, replicaId: string, signals: Signals, log: Log): SignalRelay => {
  if (news === undefined) return { start: async () => {}, stop: async () => {} }
  const wake = new Set<PipelineName>()
  const changed = new Set<string>()
  let timer: NodeJS.Timeout | undefined
  let unsubscribe: (() => Promise<void>) | undefined

  const flush = (): void => {
    timer = undefined
    const batch: SignalBatch = { from: replicaId, wake: [...wake], changed: [...changed] }
    wake.clear()
    changed.clear()
    news.publish(JSON.stringify(batch)).catch((error: unknown) => log.debug({ error: errorText(error) }, 'could not notify other replicas'))
  }
  const scheduleFlush = (): void => {
    if (unsubscribe !== undefined) timer ??= setTimeout(flush, batchMs)
  }
  signals.onSent({
    wake: (pipeline) => {
      wake.add(pipeline)
      scheduleFlush()
    },
    changed: (leaseId) => {
      if (changed.size < mostLeases) changed.add(leaseId)
      scheduleFlush()
    },
  })
  return {
    async start() {
      unsubscribe = await news.subscribe(
        (text) => {
          const batch = read(text)
          if (batch !== null && batch.from !== replicaId) signals.receive(batch)
        },
        () => signals.receive({ wake: pipelineNames, changed: [] }),
      )
    },
    async stop() {
      const end = unsubscribe
      unsubscribe = undefined
      clearTimeout(timer)
      timer = undefined
      await end?.()
    },
  }
}
