/**
 * Shared snapshots of one Swarm. Applications that are planned at about the same time share one listing of each kind, and its records are
 * verified once. An apply never relies on a shared snapshot: it takes its own.
 */
import type { Swarm } from '../../providers/swarm/index.ts'
import { observe, recordsIn, type Observation } from '../apply/observe.ts'
import type { KnownKey } from '../records/keys.ts'

export interface Look {
  /** In ms of the monotonic clock. */
  begunMs: number
  observation: Observation
  records: ReturnType<typeof recordsIn>
}

export interface Looks {
  /** A snapshot that began at most this long ago; 0 takes a new one. */
  within(ms: number): Promise<Look>
  /** A snapshot that began after this monotonic time, for a request that needs the current state. */
  after(ms: number): Promise<Look>
  /** The latest finished snapshot. */
  last(): Look | null
}

export interface LooksOptions {
  swarm: Swarm
  clusterId: string
  own(): Promise<readonly KnownKey[]>
  /** Called with every observation before any caller receives it. */
  seen(observation: Observation): Promise<void>
  /** Called with every snapshot that a newer one has not superseded. */
  ended(look: Look): Promise<void>
  monotonic(): number
  signal: AbortSignal
}

export const createLooks = (options: LooksOptions): Looks => {
  const { swarm, clusterId, signal } = options
  let newest: { begunMs: number; look: Promise<Look> } | null = null
  let last: Look | null = null
  const begin = async (begunMs: number): Promise<Look> => {
    const observation = await observe(swarm, signal)
    await options.seen(observation)
    const look = { begunMs, observation, records: recordsIn(observation, clusterId, await options.own()) }
    if (last === null || last.begunMs <= begunMs) last = look
    if (last === look) await options.ended(look)
    return look
  }
  const share = (isRecent: (begunMs: number) => boolean): Promise<Look> => {
    if (newest !== null && isRecent(newest.begunMs)) return newest.look
    const now = options.monotonic()
    const look = begin(now)
    newest = { begunMs: now, look }
    look.catch(() => {
      if (newest?.look === look) newest = null
    })
    return look
  }
  return {
    within: (ms) => share((begunMs) => ms > 0 && options.monotonic() - begunMs <= ms),
    after: (ms) => share((begunMs) => begunMs > ms),
    last: () => last,
  }
}
