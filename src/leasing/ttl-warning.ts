/** Warns an attached command before its lease reaches its TTL. */
import { hasEnded, leasePath } from '../client/leases.ts'
import { formatDuration } from '../lib/duration.ts'
import { iso } from '../lib/iso-time.ts'
import { isNearTtl } from '../model/lease/clocks.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Holder } from './holder.ts'

interface Timed {
  holder: Holder
  lease: LeaseView
  endsAt(): number
  endsByItself(): boolean
}

interface Timing {
  /** The remaining time from which a watch renews the TTL. The warning comes only well after that. */
  renewsBelowSeconds?: number | undefined
  /** When the command is ended to save its results, in ms. */
  endTime?: (() => number) | undefined
}

const leftMsOf = (handle: Timed): number => Math.round((handle.endsAt() - Date.now()) / 1000) * 1000

/** @returns a function that warns if the TTL is near, once for each TTL */
const ttlWarner = (handle: Timed, { renewsBelowSeconds, endTime }: Timing = {}): (() => void) => {
  let warnedOf: number | null = null
  return () => {
    const [endsAt, leftMs, { id, ttlSeconds, held }] = [handle.endsAt(), leftMsOf(handle), handle.lease]
    if (held || !isNearTtl(leftMs, renewsBelowSeconds ?? ttlSeconds) || warnedOf === endsAt || !handle.endsByItself()) return
    warnedOf = endsAt
    const effect = endTime ? `so this command is ended at ${iso(endTime())} to save its results` : 'which ends this command'
    handle.holder.reporter.warn(
      `lease ${id} reaches its TTL in ${formatDuration(leftMs)}, ${effect}; add time with "leasehold extend ${id} --by DURATION"`,
    )
  }
}

/**
 * Warns while an extension can still let the command finish. The caller's heartbeats keep the lease current.
 * @returns a function that ends the watch
 */
export const warnBeforeTtl = (handle: Timed, timing?: Timing): (() => void) => {
  const timer = setInterval(ttlWarner(handle, timing), 1000).unref()
  return () => clearInterval(timer)
}

const rereadMs = 5000

/**
 * Like `warnBeforeTtl`, for a caller that sends no heartbeats. A TTL only grows, so the lease is reread only once the known TTL is near
 * or past. If that read fails, the warning goes by the known TTL.
 */
export const warnReaderBeforeTtl = (handle: Timed): (() => void) => {
  const warn = ttlWarner(handle)
  const ended = new AbortController()
  const check = async (): Promise<void> => {
    const { lease, holder } = handle
    const leftMs = leftMsOf(handle)
    if (hasEnded(lease) || !handle.endsByItself() || (leftMs > 0 && !isNearTtl(leftMs, lease.ttlSeconds))) return
    const options = { signal: ended.signal, deadlineMs: rereadMs }
    const answer = await holder.client.get<{ lease: LeaseView }>(leasePath(lease.id), options).catch(() => null)
    if (ended.signal.aborted || (answer !== null && hasEnded(answer.lease))) return
    if (answer !== null) handle.lease = answer.lease
    warn()
  }
  const intervalMs = Math.min(rereadMs, Math.max(1000, handle.lease.ttlSeconds * 100))
  const timer = setInterval(() => void check(), intervalMs).unref()
  void check()
  return () => {
    clearInterval(timer)
    ended.abort()
  }
}
