/**
 * Looks at one Swarm, shared: all applications of a Swarm that are planned at about the same time are planned by one listing of each kind, and its records are
 * verified once. No write stands on a shared look: an apply looks for itself.
 */
import type { Swarm } from '../../providers/swarm/index.ts'
import { observe, recordsIn, type Observation } from '../apply/observe.ts'
import type { KnownKey } from '../records/keys.ts'

export interface Look {
  /** ms of the monotonic clock. */
  begunMs: number
  observation: Observation
  records: ReturnType<typeof recordsIn>
}

export interface Looks {
  /** One that was begun no longer than that ago; 0: one that begins now. */
  within(ms: number): Promise<Look>
  /** One that was begun after that moment of the monotonic clock: for a person, who asks about what is there now. */
  after(ms: number): Promise<Look>
  /** The last that ended. */
  last(): Look | null
}

export interface LooksOptions {
  swarm: Swarm
  clusterId: string
  own(): Promise<readonly KnownKey[]>
  /** Told of every observation before anybody else sees it. */
  seen(observation: Observation): Promise<void>
  /** Told of every look that no newer one has overtaken. */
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
