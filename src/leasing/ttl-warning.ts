/** Warns an attached command before its lease reaches its TTL. */
import { formatDuration } from '../lib/duration.ts'
import { isNearTtl } from '../model/lease/clocks.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Holder } from './holder.ts'

interface Timed {
  holder: Holder
  lease: LeaseView
  endsAt(): number
  endsByItself(): boolean
}

/**
 * Warns while an extension can still let the command finish.
 * @param renewsBelowSeconds the remaining time from which a watch renews the TTL. The warning comes only well after that
 * @returns a function that ends the watch
 */
export const warnBeforeTtl = (handle: Timed, renewsBelowSeconds?: number): (() => void) => {
  let warnedOf: number | null = null
  const timer = setInterval(() => {
    const [endsAt, { id, ttlSeconds }] = [handle.endsAt(), handle.lease]
    const leftMs = Math.round((endsAt - Date.now()) / 1000) * 1000
    if (!isNearTtl(leftMs, renewsBelowSeconds ?? ttlSeconds) || warnedOf === endsAt || !handle.endsByItself()) return
    warnedOf = endsAt
    handle.holder.reporter.warn(
      `lease ${id} reaches its TTL in ${formatDuration(leftMs)}, which ends this command; ` +
        `add time with "leasehold extend ${id} --by DURATION"`,
    )
  }, 1000).unref()
  return () => clearInterval(timer)
}
