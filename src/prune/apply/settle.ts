/** The barrier between waves: waits until what a wave wrote is healthy, and says so if it will not be (prune 2.4). */
import { nameIn, type Seen, type SeenObject, type SeenTask } from '../../model/prune/diff/observed.ts'
import { rolledBackText, wasRolledBack } from '../../model/prune/diff/compare.ts'
import { healthOf, type ReleaseHealth } from '../../model/prune/health.ts'
import type { Swarm } from '../../providers/swarm/index.ts'
import { observeServices } from './observe.ts'

export interface Waiting {
  /** ms of a clock that only goes forward (I4). */
  monotonic(): number
  /** Resolves after that many ms, or at once when the signal fires. */
  pause(ms: number): Promise<void>
  signal: AbortSignal
}

export interface Settling {
  release: string
  /** The services that it declares, as they are called on the Swarm. */
  services: readonly string[]
}

export type Settled =
  | { kind: 'healthy' }
  /** What is left is not healthy in time; what could not be read is in it as `unknown`. */
  | { kind: 'timed-out'; releases: { release: string; health: ReleaseHealth }[] }
  /** The Swarm rolled services back or stopped their update: waiting longer changes nothing. */
  | { kind: 'failed'; releases: { release: string; services: string[]; why: string }[] }
  | { kind: 'cancelled' }

const lookEveryMs = 1000

/** Two listings for each look, whatever the number of releases; healthy only if two looks in a row say so, because a Swarm begins an update a moment late. */
export const settle = async (swarm: Swarm, waiting: Waiting, releases: readonly Settling[], timeoutMs: number): Promise<Settled> => {
  const end = waiting.monotonic() + timeoutMs
  let before = false
  for (;;) {
    if (waiting.signal.aborted) return { kind: 'cancelled' }
    const { services, tasks } = await observeServices(swarm, waiting.signal)
    const stopped = stoppedIn(releases, services)
    if (stopped.length > 0) return { kind: 'failed', releases: stopped }
    const left = unhealthyIn(releases, services, tasks)
    if (left.length === 0 && before) return { kind: 'healthy' }
    before = left.length === 0
    // A last look is allowed for what was well at the one before.
    if (waiting.monotonic() >= end && !before) return { kind: 'timed-out', releases: left }
    await waiting.pause(lookEveryMs)
  }
}

const unhealthyIn = (
  releases: readonly Settling[],
  services: Seen<SeenObject>,
  tasks: Seen<SeenTask>,
): { release: string; health: ReleaseHealth }[] =>
  releases
    .map(({ release, services: names }) => ({ release, health: healthOf(names, services, tasks) }))
    .filter(({ health }) => health.health !== 'healthy')

const stoppedIn = (releases: readonly Settling[], services: Seen<SeenObject>): Extract<Settled, { kind: 'failed' }>['releases'] => {
  if (!services.ok) return []
  return releases.flatMap(({ release, services: names }) => {
    const own = services.list.filter(({ Spec }) => names.includes(nameIn(Spec)))
    const stopped = own.filter((one) => wasRolledBack(one) || one.UpdateStatus?.State === 'paused')
    const [first] = stopped
    if (first === undefined) return []
    const why = wasRolledBack(first) ? rolledBackText(first) : `Swarm stopped the update: ${first.UpdateStatus?.Message ?? ''}`
    return [{ release, services: stopped.map(({ Spec }) => nameIn(Spec)), why }]
  })
}
