/** When a fleet deletes its idle boxes, found by asking `decideFleet` at each time at which its answer can change. */
import { decideFleet, recheckMs, surplusRestMs, type FleetFacts, type MemberFacts } from '../fleet/index.ts'
import { replacementQueue } from '../fleet/replace.ts'
import { retryAt } from '../fleet/retry.ts'
import type { Cause } from './forecast.ts'

/** By box id. @param rearms checks keep postponing the backstops, so no box grows too old */
const removalsOf = (fleet: FleetFacts, members: readonly MemberFacts[], rearms: boolean, now: number): Map<string, Cause> => {
  const times = members.flatMap(({ changedAt, deadAt }) => [changedAt + surplusRestMs, (deadAt ?? 0) - fleet.ttlSeconds * 1000 + 1])
  const removals = new Map<string, Cause>()
  for (const at of new Set([now, ...times.filter((time) => time > now).toSorted((a, b) => a - b)])) {
    const left = members
      .filter(({ id }) => !removals.has(id))
      .map((one) => (at === now ? one : { ...one, checkedAt: at, deadAt: rearms && one.deadAt !== null ? Infinity : one.deadAt }))
    for (const { id, cause } of decideFleet(fleet, left, at).remove)
      removals.set(id, { condition: cause, dueAt: at, latest: at + recheckMs })
  }
  // A replacement can be ready at any time, or never.
  for (const { id, cause } of replacementQueue(members))
    if (removals.get(id)?.dueAt !== now) removals.set(id, { condition: cause, dueAt: now, latest: null })
  return removals
}

/**
 * The deletion of each idle box that has one, by box id. At any time, a box that is being wiped or is set aside may rejoin the pool, and a
 * suspended fleet may resume.
 */
export const fleetCauses = (fleet: FleetFacts, members: readonly MemberFacts[], rearms: boolean, now: number): Map<string, Cause> => {
  const causes = removalsOf(fleet, members, rearms, now)
  if (retryAt(fleet) === null && !members.some(({ wiping, aside }) => wiping || aside)) return causes
  const rejoined = members.map((one): MemberFacts =>
    one.wiping ? { ...one, state: 'idle', taken: false, wiping: false, aside: false, changedAt: now } : { ...one, aside: false },
  )
  const possible = [...causes, ...removalsOf({ ...fleet, heldAt: null }, rejoined, rearms, now)].toSorted(
    ([, a], [, b]) => b.dueAt - a.dueAt,
  )
  return new Map(possible.map(([id, cause]) => [id, { ...cause, latest: null }]))
}
