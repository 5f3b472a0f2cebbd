/** The soak's scale tests: a listing of a million resources, 100,000 resources beside 500 holds, and a long removal. */
import { sqliteDatabase } from '../support/databases.ts'
import { countingHolds, longRemoval, membership } from '../simulation/soak/scale.ts'
import { sweepOver } from '../bench/sweep.ts'

const mostMegabytes = 300
const mostMembershipMs = 5_000
const holds = 500
const resources = 100_000
const members = 500

/** A sweep's memory must not grow with the bytes that it lists. */
const largeListing = async (items: number): Promise<string | null> => {
  const database = sqliteDatabase()
  try {
    const { figures } = await sweepOver({ name: 'sqlite', ...database }, items, 0)
    const { peakMegabytes = Number.POSITIVE_INFINITY } = figures
    return peakMegabytes < mostMegabytes ? null : `a sweep over ${items} resources took ${peakMegabytes} MB, not below ${mostMegabytes}`
  } finally {
    await database.drop()
  }
}

/** Checks the cost of matching many resources against many holds. */
const manyHolds = (): string | null => {
  const start = performance.now()
  membership(countingHolds(holds).holds, resources)
  const ms = performance.now() - start
  return ms < mostMembershipMs
    ? null
    : `${resources} resources beside ${holds} holds took ${Math.round(ms)} ms, not below ${mostMembershipMs}`
}

/** Checks that a large removal finishes although its workers keep dying. */
const manyMembers = (): string | null => {
  const { stored, calls } = longRemoval(members, 7)
  const twice = [...calls.values()].some((times) => times > 1)
  return stored.length === members && !twice
    ? null
    : `a removal of ${members} members stored ${stored.length} steps${twice ? ', and called twice for one' : ''}`
}

/** @returns the violation, or null */
export const playLarge = async (items: number): Promise<string | null> => manyHolds() ?? manyMembers() ?? (await largeListing(items))
