/** The context that all parts of a sweep share. */
import { defaultLimits } from '../../model/sweep/limits.ts'
import { releaseKey, swarmScope, type PruneRemoval, type Unit, type UnitObject } from '../../model/swarm/unit.ts'
import type { HoldOverride, Place } from '../../model/swarm/stored.ts'
import { mayExpandTo } from '../../model/swarm/templates.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { defaultGraceMs } from '../../model/settings/sweep.ts'
import type { Obstacles } from '../../store/obstacles.ts'
import type { PrunePlace } from '../../store/swarm/removals.ts'
import type { Tx } from '../../store/store.ts'
import type { LoopContext, Pruning } from '../loop/context.ts'
import type { Leader } from '../loop/leader.ts'
import type { SwarmPlace, Swarms } from '../loop/swarm-place.ts'
import type { Reach } from '../volumes/reach.ts'
import type { Declarations } from './declarations.ts'

export const noPruning: Pruning = { prune: false, pruneVolumes: false, graceMs: defaultGraceMs, limits: defaultLimits, ownStack: null }

export interface SweepParts {
  loop: LoopContext
  leader: Leader
  swarms: Swarms
  pruning: Pruning
  reach: Reach
  /** This process's hostname. In a container, it is a prefix of the container's id. */
  hostname: string
  declarations(): Declarations
  /** Reloads the app set, and resolves the commits of that Swarm's applications again. */
  refresh(clusterId: string): Promise<void>
  /** Checks again whether these applications have worked, each at its destination. */
  recheck(applications: readonly string[]): Promise<void>
  /** Makes the application's next reconciliation due at once. */
  wake(application: string): void
}

/** One sweep of one Swarm. */
export interface Sweep extends SweepParts, PrunePlace {
  place: SwarmPlace
  signal: AbortSignal
  /** In ms. A wait for volumes that ends later is left to the next sweep, which fetches first. */
  startedAt: number
  declared: Declarations
  overrides: readonly HoldOverride[]
  /** The removals that were open when the sweep began. */
  open: readonly PruneRemoval[]
  /** `basisOf(declared)`. */
  basis: string
  /** By object id: how many consecutive deletes the Swarm refused as "in use", and the time of the last, in ms. A restart resets it. */
  inUse: Map<string, { times: number; at: number; by: string }>
}

/** Work must pause for now. This is not a failure. */
export class Paused extends Error {}

/** The removal was about to delete something that others have used since it opened. It is cancelled, and a new quarantine starts. */
export class StartOver extends Error {}

/**
 * A write under the app set's lock (I3).
 * @throws Paused if another process has the lock
 */
export const fenced = async <T>({ leader }: Pick<SweepParts, 'leader'>, body: (tx: Tx) => Promise<T>): Promise<T> => {
  const written = await leader.write(async (tx) => ({ value: await body(tx) }))
  if (written === undefined) throw new Paused('another process is now active for this controller')
  return written.value
}

/**
 * A hold on the release, or on any object or volume to be deleted, blocks the whole removal.
 * @returns null if nothing blocks it
 */
export const obstacleTo = (
  { clusterId, release }: Place,
  { members, volumeNames, createdAt: madeAt }: Pick<Unit, 'volumeNames' | 'createdAt'> & { members: readonly UnitObject[] },
  obstacles: Obstacles,
): string | null => {
  const resourceKeys = [release, ...volumeNames, ...members.flatMap(({ name, id }) => [name, id])].map((name) =>
    releaseKey({ clusterId, release: name }),
  )
  // A hold names a volume as a node lists it, which may be an expansion of a claimed name.
  const prefix = releaseKey({ clusterId, release: '' })
  for (const { targetId } of obstacles.holds)
    if (targetId.startsWith(prefix) && volumeNames.some((source) => mayExpandTo(source, targetId.slice(prefix.length))))
      resourceKeys.push(targetId)
  const target = { resourceKeys, instanceId: '', leaseId: null, project: '', scope: swarmScope(clusterId), madeAt }
  // Holds come first, so that a hold can still restore a release during a freeze.
  return blockedBy(target, obstacles.holds, []) ?? blockedBy(target, [], obstacles.frozenScopes)
}

/** `obstacleTo`, and whether that is a hold. */
export const blockOn = (...[place, unit, obstacles]: Parameters<typeof obstacleTo>): { blockedBy: string | null; isHeld: boolean } => ({
  blockedBy: obstacleTo(place, unit, obstacles),
  isHeld: obstacleTo(place, unit, { ...obstacles, frozenScopes: [] }) !== null,
})
