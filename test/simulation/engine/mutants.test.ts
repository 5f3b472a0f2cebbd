/** Each mutant must be caught: by its recorded seed or, if an engine change has altered that world, within the first 1,000. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openWorldDatabase, type WorldDatabase } from './database.ts'
import { mutants } from './mutants.ts'
import { playWorld } from './world.ts'

const mutantDiesWithin = 1_000
let database: WorldDatabase
beforeAll(async () => {
  database = await openWorldDatabase()
})
afterAll(() => database.close())

describe('generated worlds catch an engine that', () => {
  for (const { breaks, who, mutant, seed: recorded } of mutants)
    it(`${who} (${breaks})`, { timeout: 600_000 }, async ({ annotate }) => {
      const ending = { explain: 'forecast', approval: 'promises', preview: 'promises' }[breaks] ?? 'accounted'
      const catches = async (seed) =>
        (await playWorld(database, seed, { mutant, ending })).violations.some(({ invariant }) => invariant === breaks)
      if (await catches(recorded)) return
      for (let seed = 1; seed <= mutantDiesWithin; seed++)
        if (await catches(seed))
          return void (await annotate(`seed ${recorded} no longer catches it; record seed ${seed} in mutants.ts`, 'warning'))
      expect.fail(`it lived through ${mutantDiesWithin} worlds`)
    })
})

describe('a world', () => {
  it('is deterministic, so a seed is enough to reproduce a failure', { timeout: 60_000 }, async () => {
    for (const seed of [3, 17, 29]) {
      const play = async () => ({ ...(await playWorld(database, seed)), leases: database.rows('select id from leases order by id') })
      const [first, second] = [await play(), await play()]
      expect(second.leases).toEqual(first.leases)
      expect(second.counts).toEqual(first.counts)
      expect(second.story).toEqual(first.story)
      expect(first.story.length).toBeGreaterThan(5)
    }
  })
})
