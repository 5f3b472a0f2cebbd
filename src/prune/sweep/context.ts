/** What the parts of a sweep work with. */
import { defaultLimits } from '../../model/sweep/limits.ts'
import { releaseKey, swarmScope, type Unit, type UnitObject } from '../../model/prune/sweep/unit.ts'
import type { Place } from '../../model/prune/places.ts'
import { heldBy } from '../../model/removal/index.ts'
import { defaultGraceMs } from '../../model/settings/sweep.ts'
import type { Obstacles } from '../../store/obstacles.ts'
import type { PrunePlace } from '../../store/prune/removals.ts'
import type { Tx } from '../../store/store.ts'
import type { LoopContext, Pruning } from '../loop/context.ts'
import type { Holder } from '../loop/holder.ts'
import type { SwarmPlace, Swarms } from '../loop/swarm-place.ts'
import type { Reach } from '../volumes/reach.ts'
import type { Declarations } from './declarations.ts'

export const noPruning: Pruning = { prune: false, pruneVolumes: false, graceMs: defaultGraceMs, limits: defaultLimits, ownStack: null }

export interface SweepParts {
  loop: LoopContext
  holder: Holder
  swarms: Swarms
  pruning: Pruning
  reach: Reach
  /** Of this process; in a container it is the beginning of the container's id. */
  hostname: string
  declarations(): Declarations
  /**
   * Reads the app set again, and asks the repositories of that Swarm's applications for their commits (prune R20, R30).
   * @param moved applications whose old copy is there: their new one is looked at again (prune R77)
   */
  refresh(clusterId: string, moved: ReadonlySet<string>): Promise<void>
  /** Its next pass is due at once. */
  wake(application: string): void
}

/** One sweep of one Swarm. */
export interface Sweep extends SweepParts, PrunePlace {
  place: SwarmPlace
  signal: AbortSignal
  declared: Declarations
  /** Of `declared`. */
  basis: string
  /** By object id: how often in a row the Swarm said "in use", and when last, in ms. Forgotten at a restart (prune R68). */
  inUse: Map<string, { times: number; at: number; by: string }>
}

/** Nothing more may be done for now, and nothing went wrong. */
export class Paused extends Error {}

/** A write under the lock of the app set (I3). @throws Paused where another process has it */
export const fenced = async <T>({ holder }: Pick<SweepParts, 'holder'>, body: (tx: Tx) => Promise<T>): Promise<T> => {
  const written = await holder.write(async (tx) => ({ value: await body(tx) }))
  if (written === undefined) throw new Paused('another process is now active for this controller')
  return written.value
}

/** A hold on the release or on any object or volume that is to go holds all of it. @returns null: nothing is in the way */
export const obstacleTo = (
  { clusterId, release }: Place,
  { members, volumeNames, createdAt: madeAt }: Pick<Unit, 'volumeNames' | 'createdAt'> & { members: readonly UnitObject[] },
  obstacles: Obstacles,
): string | null => {
  const resourceKeys = [release, ...volumeNames, ...members.flatMap(({ name, id }) => [name, id])].map((name) =>
    releaseKey({ clusterId, release: name }),
  )
  const target = { resourceKeys, instanceId: '', leaseId: null, project: '', scope: swarmScope(clusterId), madeAt }
  // Holds first: whoever froze everything can still have a release back by holding it.
  return heldBy(target, obstacles.holds, []) ?? heldBy(target, [], obstacles.frozenScopes)
}
