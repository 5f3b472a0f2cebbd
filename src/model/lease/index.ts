/** Pure decisions on a lease's state changes. Request handlers and pipelines carry them out. */
import { formatDuration } from '../../lib/duration.ts'
import { capSeconds, expiresAt, hardEnd, isExpired, rollingCapSeconds, type Clocks } from './clocks.ts'
import type { ErrorCode } from '../errors.ts'
import type { LeaseState } from '../wire/index.ts'

/** Times are in ms. */
export interface LeaseFacts extends Clocks {
  state: LeaseState
  expiresAt: number
  keep: boolean
  releaseDeletes: boolean | null
  retainUntil: number | null
  /** The expiry time that the owner was last warned about; null if never. */
  idleWarnedFor: number | null
  /** The same for the end of the TTL. */
  ttlWarnedFor: number | null
}

export const isLive = (state: LeaseState): boolean => state === 'provisioning' || state === 'active'

export interface Refused {
  kind: 'refused'
  code: ErrorCode
  message: string
}
const refused = (code: ErrorCode, message: string): Refused => ({ kind: 'refused', code, message })

export type HeartbeatDecision = Refused | { kind: 'accepted'; expiresAt: number; idleSeconds: number }

export const tooLateAdvice = 'create a new lease. If a hold or label keeps the box, "leasehold stop ID --retain" lets you enter it again'

/**
 * A heartbeat at exactly `expiresAt` is too late. An open removal is reported before the state and the expiry.
 * @param idleTimeoutSeconds replaces the stored idle timeout if finite and positive; otherwise it is ignored
 */
export const decideHeartbeat = (
  lease: LeaseFacts,
  removalOpen: boolean,
  now: number,
  idleTimeoutSeconds?: number | null,
  /** Earlier than `now` while a clock jump pauses expiry. */
  expiryNow = now,
): HeartbeatDecision => {
  if (removalOpen && isLive(lease.state)) return refused('cleanup_in_progress', `its box is being deleted; ${tooLateAdvice}`)
  if (!isLive(lease.state)) return refused('lease_ended', `its state is ${lease.state}; create a new lease`)
  if (isExpired(lease.state === 'provisioning' ? hardEnd(lease) : lease.expiresAt, expiryNow))
    return refused('lease_expired', `it has expired, and a heartbeat cannot renew it; ${tooLateAdvice}`)
  const override = typeof idleTimeoutSeconds === 'number' && Number.isFinite(idleTimeoutSeconds) && idleTimeoutSeconds > 0
  const idleSeconds = override ? Math.min(capSeconds, Math.max(1, Math.trunc(idleTimeoutSeconds))) : lease.idleSeconds
  const next = expiresAt({ ...lease, idleSeconds, lastTouchedAt: now })
  // A heartbeat never shortens a deadline that was extended after downtime, unless it sets a new idle timeout.
  return { kind: 'accepted', idleSeconds, expiresAt: override ? next : Math.max(next, lease.expiresAt) }
}

export interface Extension {
  kind: 'extend'
  ttlSeconds: number
  idleSeconds: number
  expiresAt: number
}

/**
 * An extension also renews the lease. An idle timeout that could never end it, such as a detached job's, grows with the TTL.
 * @param maxTtlSeconds the project's limit, if it has one
 */
export const decideExtend = (
  lease: LeaseFacts & { wakes?: boolean },
  bySeconds: number,
  maxTtlSeconds: number | null,
  now: number,
): Extension | Refused => {
  if (lease.state === 'provisioning') return refused('lease_not_ready', 'it is still provisioning; wait until it is active')
  if (!isLive(lease.state)) return refused('lease_ended', `its state is ${lease.state}; create a new lease`)
  if (isExpired(lease.expiresAt, now)) return refused('lease_expired', 'it has expired; create a new lease')
  const ttlSeconds = lease.ttlSeconds + bySeconds
  const most = maxTtlSeconds ?? (lease.wakes ? rollingCapSeconds(lease.createdAt, now) : capSeconds)
  if (ttlSeconds > most) {
    const next =
      most > lease.ttlSeconds
        ? `extend it by at most ${formatDuration((most - lease.ttlSeconds) * 1000).replaceAll(' ', '')}`
        : 'create a new lease'
    return refused(
      'cannot_extend',
      `${maxTtlSeconds === null ? 'the maximum TTL' : "its project's maxTtl"} is ${formatDuration((maxTtlSeconds ?? capSeconds) * 1000)}; ${next}`,
    )
  }
  const idleSeconds =
    lease.idleSeconds >= lease.ttlSeconds ? Math.max(lease.idleSeconds, Math.min(ttlSeconds, capSeconds)) : lease.idleSeconds
  return {
    kind: 'extend',
    ttlSeconds,
    idleSeconds,
    expiresAt: Math.max(lease.expiresAt, expiresAt({ ...lease, ttlSeconds, idleSeconds, lastTouchedAt: now })),
  }
}

export const retainRefusal = (project: string, next: string): string =>
  `project "${project}" does not allow keeping a box after its lease ends (allowRetain is off); ${next}`

export type ReleaseDecision =
  | Refused
  /** The response is the unchanged lease. */
  | { kind: 'unchanged' }
  /** active or provisioning → released, and the box is deleted. */
  | { kind: 'remove'; endsNow: boolean }
  /** active or provisioning → released, and the box is retained. */
  | { kind: 'retain' }
  /** active → released, and the box returns to its fleet after a wipe. */
  | { kind: 'return' }

/**
 * @param removal whether one is open or has finished (`gone`)
 * @param remove the request's `delete`; the default is `!keep`, or the fleet's decision for a fleet's box
 * @param fleetTakes its fleet would reuse the box
 */
export const decideRelease = (
  lease: LeaseFacts,
  removal: 'none' | 'open' | 'gone',
  remove: boolean | undefined,
  fleetTakes = false,
): ReleaseDecision => {
  const wanted = remove ?? !lease.keep
  if (removal === 'open') {
    // The machine of a retained box has vanished, and its removal waits for the retention to end.
    if (lease.releaseDeletes === false) return remove === true ? { kind: 'remove', endsNow: false } : { kind: 'unchanged' }
    if (wanted || remove === undefined) return isLive(lease.state) && wanted ? { kind: 'remove', endsNow: true } : { kind: 'unchanged' }
    return refused('cleanup_in_progress', 'its box is already being deleted and can no longer be kept')
  }
  if (lease.state === 'active' && remove === undefined && wanted && fleetTakes) return { kind: 'return' }
  if (isLive(lease.state)) return wanted ? { kind: 'remove', endsNow: true } : { kind: 'retain' }
  // A later release with an explicit `delete` still deletes a retained box.
  if (lease.state === 'released' && lease.releaseDeletes === false && remove === true && removal === 'none')
    return { kind: 'remove', endsNow: false }
  return { kind: 'unchanged' }
}

/** The owner is warned after this share of the idle timeout. */
const warnedAfter = 0.8

/** When to warn the owner about this expiry, in ms. Null if the warning was already given or a heartbeat cannot extend the lease. */
export const idleWarningAt = (
  lease: Pick<LeaseFacts, 'expiresAt' | 'idleSeconds' | 'idleWarnedFor' | 'createdAt' | 'ttlSeconds'>,
): number | null =>
  lease.idleWarnedFor === lease.expiresAt || lease.expiresAt >= hardEnd(lease)
    ? null
    : lease.expiresAt - Math.round((1 - warnedAfter) * lease.idleSeconds * 1000)

export type DueDecision =
  /** Still provisioning at its idle deadline, which moves to `at`. */
  | { kind: 'extend'; at: number }
  | { kind: 'nothing' }
  /** The expiry has moved since: check again at `at`. */
  | { kind: 'later'; at: number }
  /** Most of the idle timeout has passed, and the owner has not been warned. Check again at `at`. */
  | { kind: 'warn-idle'; at: number; leftSeconds: number }
  | { kind: 'expire' }
  /** Expired before it had a box: the provision pipeline settles it. */
  | { kind: 'expire-provisioning' }
  /** A retained box: its backstop is extended, and after `retainUntil` a reminder finding opens. */
  | { kind: 'retained'; overdue: boolean }

/** Decides what to do with a lease that is due. `keep` exempts it from neither the TTL nor the idle timeout. */
export const decideDue = (lease: LeaseFacts, now: number): DueDecision => {
  if (isLive(lease.state)) {
    if (!isExpired(lease.expiresAt, now)) {
      const at = Math.min(lease.expiresAt, hardEnd(lease))
      const warnAt = idleWarningAt(lease)
      if (warnAt === null) return { kind: 'later', at }
      if (now < warnAt) return { kind: 'later', at: warnAt }
      if (lease.state === 'provisioning') return { kind: 'later', at }
      return { kind: 'warn-idle', at, leftSeconds: Math.ceil((lease.expiresAt - now) / 1000) }
    }
    if (lease.state === 'active') return { kind: 'expire' }
    // The idle timeout starts when the lease becomes active.
    return isExpired(hardEnd(lease), now)
      ? { kind: 'expire-provisioning' }
      : { kind: 'extend', at: expiresAt({ ...lease, lastTouchedAt: now }) }
  }
  if (lease.state === 'released' && lease.releaseDeletes === false && lease.retainUntil !== null)
    return { kind: 'retained', overdue: lease.retainUntil <= now }
  return { kind: 'nothing' }
}
