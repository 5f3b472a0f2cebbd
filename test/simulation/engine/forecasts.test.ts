/** `LEASEHOLD_FORECAST_SEED` is the first of `LEASEHOLD_FORECASTS` worlds. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { tier } from '../../support/tiers.ts'
import { patience } from '../../support/until.ts'
import { openWorldDatabase, type WorldDatabase } from './database.ts'
import { playWorld } from './world.ts'

const worlds = Number(process.env['LEASEHOLD_FORECASTS'] ?? { quick: 12, merge: 12, release: 500 }[tier])
const first = Number(process.env['LEASEHOLD_FORECAST_SEED'] ?? 1)

let database: WorldDatabase
beforeAll(async () => {
  database = await openWorldDatabase()
})
afterAll(() => database.close())

it.runIf(tier === 'release').each([
  ["a live machine's disk by its lease, not by a resolved finding", 800],
  ["the backstop of an earlier attempt's pool machine", 656],
  ['an orphan that was relabelled while its removal waits for a retry', 513],
  ["an orphan's disk that was relabelled partway through its removal", 952],
  ["an orphan's disk whose tags were unreadable for a while", 327],
  ['the backstop of a leased machine whose tags were unreadable for a while', 444],
  ['a create under a freeze', 640],
  ['the backstop of a disk whose cascade the provider does not report', 74],
  ['a removal whose last account read failed', 125],
  ['a retagged disk whose last retry failed to read it', 775],
  ['orphans that exceed the deletion limits after a failed sweep', 718],
])('forecasts %s', async (_, seed) => {
  expect((await playWorld(database, seed, { ending: 'forecast' })).violations).toEqual([])
})

it(`every forecast comes true in ${worlds} worlds`, { timeout: (60_000 + worlds * 3_000) * patience }, async () => {
  const totals: Record<string, number> = {}
  const broken: string[] = []
  for (let seed = first; seed < first + worlds; seed++) {
    const { violations, counts } = await playWorld(database, seed, { ending: 'forecast' })
    broken.push(...violations.map(({ invariant, what }) => `seed ${seed}, ${invariant}: ${what}`))
    for (const [what, count] of Object.entries(counts)) totals[what] = (totals[what] ?? 0) + count
  }
  expect(broken).toEqual([])
  if (worlds >= 12) expect(totals['promised to go']).toBeGreaterThan(0)
  if (worlds >= 12 && first === 1) expect(totals['replaced a pool box']).toBeGreaterThan(0)
  if (worlds < 100) return
  // Checks that the promises are not vacuously kept.
  for (const what of ['expiry', 'removal', 'sweep', 'fleet', 'in-pool', 'backstop', 'retained', 'member', 'coordinator down'])
    expect(totals[`forecast: ${what}`] ?? 0, what).toBeGreaterThan(worlds / 100)
  for (const what of ['attached', 'surplus', 'expiry blocked by review', 'sweep blocked by sign'])
    expect(totals[`forecast: ${what}`] ?? 0, what).toBeGreaterThan(worlds / 100)
})
