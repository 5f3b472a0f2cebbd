/** Whether a direct lease may be touched, and what its labels become (leases R98). */
import { hardEnd, isExpired, normaliseSeconds, type Clocks } from '../clocks.ts'
import type { MovingFacts } from './labels.ts'
import { decideDirect } from './table.ts'
import { surelyReached, type DirectTime } from './time.ts'

export interface Touch {
  /** Missing: a box that runs a command stays `running`, any other is `ready`. */
  state?: 'ready' | 'running'
  idleTimeoutSeconds?: number
}

export type TouchDecision =
  | { kind: 'move'; to: MovingFacts }
  /** Its labels have given it up, and nothing revives it (I9). */
  | { kind: 'too-late'; why: string }
  /** Its maximum lifetime is over. The table's 12 hours are for a holder that can't be heard; this one is here. */
  | { kind: 'expire' }

/** @param labels as just read from the box, so that a `keep` which somebody set there is not written over */
export const decideTouch = (clocks: Clocks, labels: Readonly<Record<string, string>>, touch: Touch, time: DirectTime): TouchDecision => {
  const nowMs = surelyReached(time)
  const { action, reason, why } = decideDirect(labels, nowMs)
  if (action === 'delete') return { kind: 'too-late', why }
  const keep = reason === 'keep'
  if (!keep && isExpired(hardEnd(clocks), nowMs)) return { kind: 'expire' }
  const state = touch.state ?? (labels['state'] === 'running' ? 'running' : 'ready')
  const idleSeconds = normaliseSeconds('idleTimeoutSeconds', touch.idleTimeoutSeconds, clocks.idleSeconds).seconds
  // The later time is the safer one to write, unless the guard would take it for the end of the box's lifetime.
  const lastTouchedAt = isExpired(hardEnd(clocks), time.recorded) ? nowMs : time.recorded
  return { kind: 'move', to: { ...clocks, state, keep, idleSeconds, lastTouchedAt } }
}
