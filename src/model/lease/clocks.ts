/** The two time limits of a lease: the idle timeout since the last heartbeat, and the TTL since its creation. */

export const defaultTtlSeconds = 5400
export const defaultIdleSeconds = 1800
/** The maximum for both the TTL and the idle timeout. */
export const capSeconds = 86_400
/** How long a retained box is kept before a reminder, and the shortest time by which the coordinator postpones a backstop. */
export const retainSeconds = 86_400
/** An idle deadline that passed during downtime is moved to this long after the restart. */
const downtimeExtensionSeconds = 120

export interface NormalisedSeconds {
  seconds: number
  warning: string | null
}

/**
 * A missing, non-finite or non-positive value gives the default. Fractions are truncated, to at least 1 s. A value above the cap is capped
 * with a warning.
 * @param name of the field, for the warning
 */
export const normaliseSeconds = (name: string, value: number | null | undefined, fallback: number): NormalisedSeconds => {
  if (value === null || value === undefined || !Number.isFinite(value) || value <= 0) return { seconds: fallback, warning: null }
  if (value > capSeconds) return { seconds: capSeconds, warning: `${name} ${value} is above the cap and was set to ${capSeconds}` }
  return { seconds: Math.max(1, Math.trunc(value)), warning: null }
}

/** The fields of a lease request that are above the cap. */
export const cappedFields = (request: { ttlSeconds?: number | null | undefined; idleTimeoutSeconds?: number | null | undefined }) =>
  (['ttlSeconds', 'idleTimeoutSeconds'] as const).flatMap((field) => {
    const { warning } = normaliseSeconds(field, request[field], 0)
    return warning === null ? [] : [{ field, requestedSeconds: Number(request[field]), capSeconds, warning }]
  })

export interface Clocks {
  createdAt: number
  lastTouchedAt: number
  ttlSeconds: number
  idleSeconds: number
}

/** The end of the TTL, which no activity extends, in ms. */
export const hardEnd = (clocks: Pick<Clocks, 'createdAt' | 'ttlSeconds'>): number => clocks.createdAt + clocks.ttlSeconds * 1000

/** The longest TTL of a box that can be woken, where the cap bounds only the time that is left. */
export const rollingCapSeconds = (createdAt: number, now: number): number => capSeconds + Math.max(0, Math.floor((now - createdAt) / 1000))

/** In ms. */
export const expiresAt = (clocks: Clocks): number => Math.min(hardEnd(clocks), clocks.lastTouchedAt + clocks.idleSeconds * 1000)

/** A lease is already expired at exactly its expiry time. */
export const isExpired = (expiresAtMs: number, now: number): boolean => expiresAtMs <= now

/** A retained box has no expiry, and nor has a kept lease in direct mode, which `isEndless`. */
export const isPastExpiry = (lease: { expiresAt: string; retainedAt: string | null; isEndless: boolean }, now: number): boolean =>
  !lease.isEndless && lease.retainedAt === null && isExpired(Date.parse(lease.expiresAt), now)

const longestNoticeMs = 600_000

/** Whether it is time to warn a running command of the TTL. */
export const isNearTtl = (leftMs: number, ttlSeconds: number): boolean =>
  leftMs > 0 && leftMs <= Math.min(longestNoticeMs, (ttlSeconds * 1000) / 2)

/**
 * Downtime does not count as idle time. Given the last liveness mark before `now`, returns which idle deadlines move, and to when. This
 * includes deadlines so soon after the gap that a heartbeat lost in it would have moved them. Null if there was no gap.
 */
export const downtimeExtension = (lastMark: number | null, now: number): { from: number; to: number; until: number } | null => {
  if (lastMark === null || now <= lastMark) return null
  const until = now + downtimeExtensionSeconds * 1000
  return { from: lastMark, to: Math.min(until, now + (now - lastMark)), until }
}
