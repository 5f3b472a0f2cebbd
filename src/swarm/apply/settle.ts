/** The barrier between waves: waits until the releases have worked, or reports that they will not. */
import { tasksByService } from '../model/diff/by-release.ts'
import { rolloutOf } from '../model/rollout/index.ts'
import { monitorMs } from '../model/rollout/history.ts'
import type { RolloutHistory, RolloutInput, RolloutRelease, WaveExcuse } from '../model/rollout/types.ts'
import type { Swarm } from '../docker/index.ts'
import { observeNetworks, observeServices } from './observe.ts'

export interface Waiting {
  /** In ms, on the same scale as the history. */
  now(): number
  /** Resolves after that many ms, or at once when the signal fires. */
  pause(ms: number): Promise<void>
  signal: AbortSignal
  timeoutMs: number
  /** The commit that ends the wait, or null. Missing: a push interrupts nothing. */
  newerCommit?: ((seen: Awaited<ReturnType<typeof observeServices>>) => Promise<string | null>) | undefined
  /** Called at each poll that does not end the wait. */
  onWait?: (() => Promise<void>) | undefined
}

export type Settled =
  | { kind: 'worked'; history: RolloutHistory }
  /** `failed`: waiting longer cannot help. */
  | { kind: 'timed-out' | 'failed'; why: string }
  | { kind: 'cancelled' }
  | { kind: 'superseded'; commit: string }

const pollEveryMs = 1000

/** Each poll takes two listings, however many releases there are. A `monitor` period that began in time may end after the timeout. */
export const settle = async (
  swarm: Swarm,
  waiting: Waiting,
  releases: readonly RolloutRelease[],
  earlier: RolloutHistory,
  excuses?: WaveExcuse,
): Promise<Settled> => {
  const end = waiting.now() + waiting.timeoutMs
  const latest = end + Math.max(0, ...releases.flatMap((one) => one.services.map(monitorMs)))
  let history = earlier
  let names: Map<string, string> | null = null
  while (!waiting.signal.aborted) {
    const now = waiting.now()
    const seen = await observeServices(swarm, waiting.signal)
    let services: RolloutInput['services'] = seen.services
    if (names === null && services.ok) {
      const { networks, unlisted } = await observeNetworks(swarm, services, waiting.signal)
      if (networks.ok) names = new Map([...unlisted, ...networks.list.map((one) => [one.Id, one.Name] as const)])
      else services = networks
    }
    const networkName = (id: string): string => names?.get(id) ?? id
    const check = rolloutOf({
      releases,
      services,
      tasksOf: tasksByService(seen.tasks),
      networkName,
      before: { step: 'wave', excuses },
      history,
      now,
    })
    const { why, steadyAt } = check.rollout
    // A later barrier may ask about releases that this one does not.
    history = { ...history, services: { ...history.services, ...check.history.services } }
    if (why === null) return { kind: 'worked', history }
    const commit = (await waiting.newerCommit?.(seen)) ?? null
    if (commit !== null) return { kind: 'superseded', commit }
    if (check.stuck) return { kind: 'failed', why }
    if (now >= end && (steadyAt ?? Infinity) > latest) return { kind: 'timed-out', why }
    await waiting.onWait?.()
    await waiting.pause(pollEveryMs)
  }
  return { kind: 'cancelled' }
}
