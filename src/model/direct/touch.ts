/** Decides whether a direct lease can be renewed, and what its labels become. */
import { hardEnd, isExpired, normaliseSeconds, type Clocks } from '../lease/clocks.ts'
import { decideExpiry } from './expiry.ts'
import { movingLabels, type MovingFacts } from './labels.ts'
import { surelyReached, type DirectTime } from './time.ts'

export interface Touch {
  /** Missing: a box that runs a command stays `running`, any other is `ready`. */
  state?: 'ready' | 'running'
  idleTimeoutSeconds?: number
  /** Marks the box as kept. */
  keep?: boolean
}

export type TouchDecision =
  | { kind: 'move'; to: MovingFacts }
  /** Its labels already allow deletion, and an ended lease is never revived (I9). */
  | { kind: 'too-late'; why: string }
  /** Its TTL is over. The table's 12-hour grace period is for an unreachable owner, so it does not apply to one who is renewing. */
  | { kind: 'expire' }

const isRecent = ({ lastTouchedAt, idleSeconds }: Clocks, atMs: number): boolean =>
  Math.abs(lastTouchedAt - atMs) < (idleSeconds * 1000) / 100

/** Far longer than a create, during which the guard must not stop the box. */
const leastSecondsToStartReady = 600

/** The labels of a new box that is ready, counted from the lease's creation. Null once that would cost 1% of its idle timeout. */
export const readySinceCreation = (lease: Omit<MovingFacts, 'state'>, nowMs: number): MovingFacts | null => {
  const ready = { ...lease, state: 'ready', lastTouchedAt: lease.createdAt } as const
  return Math.min(lease.idleSeconds, lease.ttlSeconds) >= leastSecondsToStartReady && isRecent(ready, nowMs) ? ready : null
}

/** Whether a renewal changes only the time of the last use, and by less than 1% of the idle timeout. */
export const isNegligible = (labels: Readonly<Record<string, string>>, from: Clocks, to: MovingFacts): boolean => {
  const unmoved = Object.entries(movingLabels({ ...to, lastTouchedAt: from.lastTouchedAt }))
  return isRecent(to, from.lastTouchedAt) && unmoved.every(([key, value]) => labels[key] === value)
}

/** @param labels as just read from the box, so that a `keep` label that was set there is not overwritten */
export const decideTouch = (
  clocks: Clocks & { keep?: boolean },
  labels: Readonly<Record<string, string>>,
  touch: Touch,
  time: DirectTime,
): TouchDecision => {
  const nowMs = surelyReached(time)
  const { action, reason, why } = decideExpiry({ labels, isKept: clocks.keep === true }, nowMs)
  if (action === 'delete') return { kind: 'too-late', why }
  const keep = reason === 'keep'
  if (!keep && isExpired(hardEnd(clocks), nowMs)) return { kind: 'expire' }
  const state = touch.state ?? (labels['state'] === 'running' ? 'running' : 'ready')
  const idleSeconds = normaliseSeconds('idleTimeoutSeconds', touch.idleTimeoutSeconds, clocks.idleSeconds).seconds
  // The later time is safer to write, unless it is past the TTL, which would make the guard stop the box.
  const lastTouchedAt = isExpired(hardEnd(clocks), time.recorded) ? nowMs : time.recorded
  return { kind: 'move', to: { ...clocks, state, keep: keep || touch.keep === true, idleSeconds, lastTouchedAt } }
}

interface ExpiredBox {
  hasStopped: boolean
  isBlocked: boolean
  keepsFiles: boolean
  /** By `hasResults`. The caller may have come to fetch them. */
  hasUncollected: boolean
}

/** What a heartbeat after the TTL does to the box. One that keeps its files only stops, and `cleanup` deletes it later. */
export const decideEndAtTtl = (box: ExpiredBox): 'leave' | 'stop' | 'delete' => {
  if (box.hasStopped || box.isBlocked) return 'leave'
  if (box.keepsFiles) return 'stop'
  return box.hasUncollected ? 'leave' : 'delete'
}
