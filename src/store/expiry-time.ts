/** While PostgreSQL's clock has jumped ahead, deadlines are compared with the time before the jump. Writes still use its own time. */
import type { ClockWatch, Store } from './store.ts'

/** A clock that gains this much on the monotonic one has jumped. */
export const jumpMs = 300_000

export const isExpiryPaused = (source: ClockWatch, now: number): boolean => source.pausedAt?.(now) != null

/**
 * The time that decides whether something has ended.
 * @param now the database's time, just read
 * @param startedAt when the timer started. One that started after the jump runs on the clock that jumped
 */
export const expiryTime = (source: ClockWatch, now: number, startedAt = 0): number => {
  const pausedAt = source.pausedAt?.(now) ?? null
  return pausedAt === null || startedAt > pausedAt + jumpMs ? now : Math.min(now, pausedAt)
}

export const withClockWatch = (store: Store, pausedAt: ClockWatch['pausedAt']): Store => ({
  dialect: store.dialect,
  description: store.description,
  ...(store.news && { news: store.news }),
  outages: store.outages,
  pausedAt,
  now: () => store.now(),
  read: (body) => store.read((session) => body({ ...session, pausedAt })),
  write: (body, kind) => store.write((tx) => body({ ...tx, pausedAt }), kind),
  close: () => store.close(),
})
