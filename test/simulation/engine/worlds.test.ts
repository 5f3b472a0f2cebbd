/** The first generated worlds. `npm run soak` runs many more. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Log } from '../../../src/engine/context.ts'
import { tier } from '../../support/tiers.ts'
import { openWorldDatabase, type WorldDatabase } from './database.ts'
import { failureOf, isSound } from './failure.ts'
import { playWorld } from './world.ts'

const worlds = Number(process.env['LEASEHOLD_WORLDS'] ?? { quick: 15, merge: 40, release: 600 }[tier])
/** Replays one world with its engines' full logs. */
const replayed = process.env['LEASEHOLD_WORLD_SEED']
/** The test timeout per world in ms, generous for a busy machine. */
const patienceMs = 3_000

const tell = (fields: object, message: string): void => console.log(message, JSON.stringify(fields))
const aloud: Log = { debug: tell, info: tell, warn: tell, error: tell }

let database: WorldDatabase
beforeAll(async () => {
  database = await openWorldDatabase()
})
afterAll(() => database.close())

if (replayed !== undefined) {
  it(`replays world ${replayed}`, { timeout: 60_000 }, async () => {
    const told = await playWorld(database, Number(replayed), { log: aloud })
    expect(told.violations, failureOf(told)).toEqual([])
  })
} else {
  describe('invariants with engine crashes, stalls and a faulty cloud (I1, I2, I3, I4, I6, I7, I8, I9, I10; no leak; liveness)', () => {
    it.each([
      [55, "an orphan's machine ends, and its disk is given to another installation"],
      [180, 'a retained machine vanishes after the warning about its backstop'],
      [198, 'a freeze still blocks a removal at the end'],
      [389, 'another machine takes the name of one that is being deleted'],
      [493, 'a hold still protects an orphan at the end'],
      [532, "an orphan's hold is removed after the last sweep"],
      [1779, 'a machine vanishes before its create is recorded'],
      [2696, 'the name of a deleted member is reused'],
    ])('hold in world %i, where %s', { timeout: 60_000 }, async (seed) => {
      const told = await playWorld(database, seed)
      expect(told.violations, failureOf(told)).toEqual([])
    })

    it(`hold in ${worlds} worlds`, { timeout: 60_000 + worlds * patienceMs }, async () => {
      const totals: Record<string, number> = {}
      for (let seed = 1; seed <= worlds; seed++) {
        const told = await playWorld(database, seed)
        if (!isSound(told)) throw new Error(failureOf(told))
        for (const [what, count] of Object.entries(told.counts)) totals[what] = (totals[what] ?? 0) + count
      }
      expect(totals['removed']).toBeGreaterThan(0)
      if (worlds < 100) return
      // Checks that the properties are not vacuously true. Rare events need enough worlds.
      for (const what of ['created', 'kills', 'stalls', 'holds', 'meddled', 'removed', 'swept', 'mode off', 'mode report', 'mode delete'])
        expect(totals[what] ?? 0, what).toBeGreaterThan(worlds / 20)
      for (const what of ['routine', 'vanished', 'unanswered', 'survivor changed'])
        expect(totals[what] ?? 0, what).toBeGreaterThan(worlds / 50)
      for (const what of ['kept', 'abandoned', 'bounded', 'found']) expect(totals[what] ?? 0, what).toBeGreaterThan(worlds / 10)
      // Rare: these need an orphan past its quarantine in a faulty cloud.
      for (const what of ['planned', 'approved']) expect(totals[what] ?? 0, what).toBeGreaterThan(worlds / 100)
    })
  })
}
