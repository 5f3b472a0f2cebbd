import { expect, it, onTestFinished } from 'vitest'
import { patience } from '../../support/until.ts'
import { openWorldDatabase } from './database.ts'
import { playWorld } from './world.ts'

const worlds = Number(process.env['LEASEHOLD_PROMISES'] ?? 8)

it(
  `no call deletes what needs approval, and every preview comes true, in ${worlds} worlds`,
  { timeout: (60_000 + worlds * 5_000) * patience },
  async () => {
    const database = await openWorldDatabase()
    onTestFinished(() => database.close())
    const totals = { 'needed approval': 0, 'approved in part': 0, previewed: 0, found: 0 }
    for (let seed = 1; seed <= worlds; seed += 1) {
      const { violations, counts } = await playWorld(database, seed, { ending: 'promises' })
      expect(violations, `seed ${seed}`).toEqual([])
      for (const what of Object.keys(totals)) totals[what] += counts[what] ?? 0
    }
    for (const [what, total] of Object.entries(totals)) expect(total, what).toBeGreaterThan(0)
  },
)
