/** When a fleet deletes its idle boxes, found by asking `decideFleet` at each time at which its answer can change. */
import { decideFleet, recheckMs, surplusRestMs, type FleetFacts, type MemberFacts } from '../fleet/index.ts'
import { replacementQueue } from '../fleet/replace.ts'
import { retryAt } from '../fleet/retry.ts'
import type { Blocker, Cause } from './forecast.ts'

/** A busy coordinator may decide this much later than it is due. */
const lateMs = 60_000

interface Pool {
  fleet: FleetFacts
  members: readonly MemberFacts[]
  /** Checks keep postponing the backstops, so only a box with a maximum lifespan grows too old. */
  rearms: boolean
  now: number
}

/** By box id. @param delayMs how late each decision is made */
const removalsOf = ({ fleet, members, rearms, now }: Pool, delayMs: number): Map<string, Cause> => {
  const times = members.flatMap(({ changedAt, deadAt, halfLifeAt = 0 }) => [
    changedAt + surplusRestMs,
    Math.max(halfLifeAt, (deadAt ?? 0) - fleet.ttlSeconds * 1000) + 1,
  ])
  const removals = new Map<string, Cause>()
  for (const at of new Set([now, ...times.filter((time) => time > now).toSorted((a, b) => a - b)])) {
    const left = members
      .filter(({ id }) => !removals.has(id))
      .map((one) =>
        at === now
          ? one
          : { ...one, checkedAt: at, deadAt: rearms && one.deadAt !== null && one.halfLifeAt === undefined ? Infinity : one.deadAt },
      )
    for (const { id, cause } of decideFleet(fleet, left, at + delayMs).remove) removals.set(id, { condition: cause, dueAt: at })
  }
  return removals
}

/** Each box that is leased, being wiped or set aside is back in the pool, beside any replacement that is about to be created. */
const rejoined = ({ fleet, members, now }: Pool): MemberFacts[] => {
  const back = members.map((one): MemberFacts => {
    const hasEnded = one.state === 'terminating' || one.state === 'terminated'
    const isOut = (one.taken || one.wiping) && !hasEnded
    return isOut ? { ...one, state: 'provisioning', taken: false, wiping: false, aside: false } : { ...one, aside: false }
  })
  const coming = { state: 'pending', taken: false, wiping: false, aside: false, served: 0, deadAt: null, checkedAt: null } as const
  const length = decideFleet(fleet, members, now).create
  return [...back, ...Array.from({ length }, () => ({ ...coming, id: '', createdAt: now, changedAt: now }))]
}

const pause: Blocker = { kind: 'pause', what: 'the pause of its fleet', until: null }

/** The boxes that the fleet deletes without another create, if all that are on their way become ready. */
const replacedWithoutCreate = (pool: Pool): Set<string> => {
  const { fleet, now } = pool
  const ready = rejoined(pool)
    .filter(({ state }) => state !== 'terminating' && state !== 'terminated')
    .map((one): MemberFacts => ({ ...one, state: 'idle', checkedAt: now, deadAt: Infinity }))
  return new Set(decideFleet(fleet, ready, now).remove.map(({ id }) => id))
}

/** The deletion of each idle box that has one, by box id. It has a latest time only if it comes whatever the other boxes do. */
export const fleetCauses = (fleet: FleetFacts, members: readonly MemberFacts[], rearms: boolean, now: number): Map<string, Cause> => {
  const pool = { fleet, members, rearms, now }
  // A suspended fleet may resume by itself.
  const pools = [pool, { ...pool, fleet: retryAt(fleet) === null ? fleet : { ...fleet, heldAt: null }, members: rejoined(pool) }]
  const [timely, late] = [pools.map((one) => removalsOf(one, 0)), pools.map((one) => removalsOf(one, lateMs))]
  const causes = new Map<string, Cause>()
  for (const { id } of members) {
    const causesIn = (outcomes: Map<string, Cause>[]): Cause[] =>
      outcomes.flatMap((outcome) => outcome.get(id) ?? []).toSorted((a, b) => a.dueAt - b.dueAt)
    // A late decision can pick another box, but makes none due sooner.
    const possible = [...causesIn(timely), ...causesIn(late)]
    const latest = possible.length === timely.length + late.length ? Math.max(...possible.map(({ dueAt }) => dueAt + recheckMs)) : null
    const isChosenNow = timely[0]?.has(id) === true
    const event =
      isChosenNow || !timely[1]?.has(id) ? 'the pool is still above its size then' : 'another box joins or returns to the pool first'
    if (possible[0])
      causes.set(id, {
        ...possible[0],
        latest,
        dependsOn: latest === null && possible[0].condition === 'fleet-surplus' ? event : undefined,
      })
  }
  const replaced = replacedWithoutCreate(pool)
  // A replacement can be ready at any time, or never. A box that is set aside joins the queue when its hold ends.
  for (const { id, cause } of replacementQueue(members.map((one) => ({ ...one, aside: false })))) {
    const blocks = fleet.paused && !replaced.has(id) ? { blockedBy: [pause] } : {}
    if (causes.get(id)?.dueAt !== now) causes.set(id, { condition: cause, dueAt: now, latest: null, ...blocks })
  }
  return causes
}
