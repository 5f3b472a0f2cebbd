/** Holds, freezes and installation stops. Each blocks every deletion in its range (I10). */
import { isIssuedAfter, type Stop } from '../installation/stop.ts'
import type { Block } from '../status/lease.ts'

export interface HoldFacts {
  id: string
  targetType: 'resource' | 'instance' | 'lease' | 'project' | 'scope'
  targetId: string
}

export interface HoldTargets {
  resourceKeys: Iterable<string>
  instanceId: string | null | undefined
  leaseId: string | null | undefined
  project: string | null | undefined
  scope: string | null | undefined
  otherProjects?: readonly string[] | undefined
}

/** Each list of holds is indexed once, because a sweep checks every group against hundreds of them. */
const indexes = new WeakMap<readonly HoldFacts[], ReadonlyMap<string, number>>()

const indexOf = (holds: readonly HoldFacts[]): ReadonlyMap<string, number> => {
  const index = indexes.get(holds) ?? new Map(holds.map((hold, i) => [`${hold.targetType} ${hold.targetId}`, i] as const).toReversed())
  indexes.set(holds, index)
  return index
}

/** The first hold on any of these targets. The list must not change after the first call. */
export const holdAmong = <H extends HoldFacts>(holds: readonly H[], on: HoldTargets): H | undefined => {
  if (holds.length === 0) return undefined
  const index = indexOf(holds)
  let first = Infinity
  const check = (type: HoldFacts['targetType'], id: string | null | undefined): void => {
    if (id != null) first = Math.min(first, index.get(`${type} ${id}`) ?? Infinity)
  }
  for (const key of on.resourceKeys) check('resource', key)
  check('instance', on.instanceId)
  check('lease', on.leaseId)
  check('project', on.project)
  for (const project of on.otherProjects ?? []) check('project', project)
  check('scope', on.scope)
  return holds[first]
}

/** Whether a hold and a freeze cover these targets now. */
export const blocksOn = (on: HoldTargets, all: { holds: readonly HoldFacts[]; frozenScopes: readonly (string | Stop)[] }): Block[] => [
  ...(holdAmong(all.holds, on) ? (['held'] as const) : []),
  ...(all.frozenScopes.some((scope) => scope === '*' || scope === on.scope) ? (['frozen'] as const) : []),
]

export interface RemovalTarget {
  /** The `resourceKey` of every known member. */
  resourceKeys: readonly string[]
  instanceId: string
  leaseId: string | null
  project: string
  /** Other projects that may own it, because it is newer than a backup and no tag names its project. */
  otherProjects?: readonly string[] | undefined
  scope: string
  /** When its create attempt began, in ms, if known. */
  madeAt?: number
  /** When this database issued its ref, in ms; missing for prune, which waits under every stop. */
  issuedAt?: number | undefined
}

const covers = (stop: Stop, target: RemovalTarget): boolean => {
  if (stop.madeBefore !== undefined && target.madeAt !== undefined && target.madeAt >= stop.madeBefore) return false
  return !isIssuedAfter(stop, target.issuedAt) && (stop.scope === '*' || stop.scope === target.scope)
}

/** The hold that `blockedBy` names, if it names one. */
export const blockingHold = (
  target: RemovalTarget,
  holds: readonly HoldFacts[],
  frozenScopes: readonly (string | Stop)[],
): HoldFacts | undefined => (blockedBy(target, [], frozenScopes) === null ? holdAmong(holds, target) : undefined)

/** Leaves out the stops, which postpone no backstop. */
export const isHeldOrFrozen = (target: RemovalTarget, holds: readonly HoldFacts[], frozenScopes: readonly (string | Stop)[]): boolean =>
  frozenScopes.includes('*') || frozenScopes.includes(target.scope) || holdAmong(holds, target) !== undefined

/**
 * Names what blocks a deletion: a stop because this database may be a copy, a freeze, or a hold on the target or on anything it belongs to.
 * @param frozenScopes the stops, and the scope of each freeze
 */
export const blockedBy = (target: RemovalTarget, holds: readonly HoldFacts[], frozenScopes: readonly (string | Stop)[]): string | null => {
  const stop = frozenScopes.find((one): one is Stop => typeof one !== 'string' && covers(one, target))
  if (stop !== undefined) return stop.by
  const frozen = frozenScopes.find((scope): scope is string => scope === '*' || scope === target.scope)
  if (frozen !== undefined) return frozen === '*' ? 'freeze' : `freeze of ${frozen}`
  const hold = holdAmong(holds, target)
  return hold ? `hold ${hold.id}` : null
}
