/** `kill -9` of the coordinator under load, with boxes of this machine, on both databases; see `test/support/kill-play.ts`. */
import { afterEach, describe, expect, inject, it } from 'vitest'
import { processEnvironment } from '../../src/lib/host.ts'
import { boxFolders, processesWith } from '../support/boxes.ts'
import { killCoordinators } from '../support/coordinator.ts'
import { playKills, type Ground } from '../support/kill-play.ts'
import { serviceOr } from '../support/services/skip.ts'
import { postgresDatabase, sqliteDatabase, type TestDatabase } from '../support/stores.ts'
import { tier } from '../support/tiers.ts'
import { patience } from '../support/until.ts'

const rounds = Number(process.env['LEASEHOLD_KILL_ROUNDS'] ?? 10)

const ground: Ground = {
  boxes: (data) => boxFolders(data),
  check(active, installation) {
    // By ref, not by pid: the clock of each box starts another `sleep` every minute.
    const living = processesWith('LEASEHOLD_INSTALLATION', installation).flatMap((pid) => {
      const environment = processEnvironment(pid)
      return environment.kind === 'read' && environment.values.size > 0 ? [environment.values.get('LEASEHOLD_REF')] : []
    })
    expect(new Set(living)).toEqual(new Set(active.map((view) => view.ref)))
  },
}
const play = (database: TestDatabase, postgres: boolean, seed: number): Promise<void> =>
  playKills({ database, postgres, seed, rounds, ground })

describe(`kill -9 of the coordinator, ${rounds} times under load`, () => {
  afterEach(killCoordinators)
  const timeout = (120_000 + rounds * 8_000) * patience
  const seed = Number(process.env['LEASEHOLD_SEED'] ?? 20261130)
  it.runIf(tier !== 'release')(`loses and leaves nothing on SQLite (seed ${seed})`, { timeout }, () => play(sqliteDatabase(), false, seed))
})
const { url } = inject('postgres')
serviceOr(
  'PostgreSQL',
  url !== null,
  'apt-get install postgresql',
)(`kill -9 of the coordinator, ${rounds} times under load`, () => {
  afterEach(killCoordinators)
  const timeout = (120_000 + rounds * 8_000) * patience
  const seed = Number(process.env['LEASEHOLD_SEED'] ?? 20261130)
  it.runIf(tier === 'release')(`loses and leaves nothing on PostgreSQL (seed ${seed})`, { timeout }, async () => {
    const database = await postgresDatabase(url as string)
    await play(database, true, seed)
    await database.drop()
  })
})
