/**
 * The account's own time: the wall clock at its creation, advanced by this machine's monotonic clock. All clients therefore agree on it
 * even if one's wall clock is wrong, as with a real cloud.
 */
import { sinceBootMs } from '../../lib/clock.ts'
import { bootId } from '../../lib/host.ts'
import type { Database } from './database.ts'

interface Anchor {
  boot: string
  wall: number
  steady: number
}

/** @returns ms since the epoch, by the account */
export const accountClock = (database: Database): (() => number) => {
  const boot = bootId()
  // Without a boot id, processes cannot know that they share a monotonic origin.
  if (boot === null) return Date.now
  const { wall, steady } = database.transaction(() => {
    const known = database.one<Anchor>('select * from clock')
    if (known?.boot === boot) return known
    const fresh: Anchor = { boot, wall: Date.now(), steady: sinceBootMs() }
    database.run('delete from clock')
    database.run('insert into clock (boot, wall, steady) values (?, ?, ?)', fresh.boot, fresh.wall, fresh.steady)
    return fresh
  })
  return () => wall + sinceBootMs() - steady
}
