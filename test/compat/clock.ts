/** Sets the clocks that Leasehold keeps in files, so that fixtures do not age. */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { bootId } from '../../src/lib/host.ts'

export const startMs = Date.parse('2026-01-01T00:00:00Z')

/** The simulated cloud's clock runs on from `nowMs`. */
export const setCloudClock = (data: string, nowMs: number): void => {
  using cloud = new DatabaseSync(join(data, 'simulated.db'))
  cloud.exec('delete from clock')
  cloud.prepare('insert into clock values (?, ?, ?)').run(bootId() ?? '', nowMs, process.hrtime.bigint() / 1_000_000n)
}

/** Direct mode's clocks run on from `nowMs`. They cannot be frozen, because its commands wait for time to pass. */
export const setDirectClocks = (data: string, nowMs: number): void => {
  using database = new DatabaseSync(join(data, 'direct', 'leasehold.db'))
  database.prepare('update clock set frozen_ms = null, newest = 0, offset_ms = ?').run(nowMs - Date.now())
  setCloudClock(data, nowMs)
}
