/**
 * A watcher that is over two minutes late, or that a command restarts, rests once, for ten minutes awake. Its passes delete nothing
 * meanwhile. Times are in ms.
 */
import type { PendingMachine } from './watcher.ts'

const restMs = 600_000
const lateMs = 120_000
/** The watcher's shell is awake for this long between two passes of a rest. */
const tickMs = 30_000

export interface Rest {
  /** The rest runs until a pass comes at or after this time. */
  until: number
  /** The last pass that rested or could reach the account. */
  passedAt: number
}

export const startRest = (nowMs: number): Rest => ({ until: nowMs + restMs, passedAt: nowMs })

export const isRunning = ({ until, passedAt }: Rest): boolean => until > passedAt

/** The end of a running rest. A sleep, or a jump of the clock in either direction, moves it by as much. */
export const endOfRest = ({ until, passedAt }: Rest, nowMs: number): number => {
  if (Math.abs(nowMs - passedAt) <= lateMs) return until
  return nowMs + Math.min(until - passedAt, restMs) - tickMs
}

export const afterPass = (rest: Rest, nowMs: number): Rest => ({ until: isRunning(rest) ? endOfRest(rest, nowMs) : 0, passedAt: nowMs })

export const goingBy = (machines: readonly PendingMachine[], at: number): PendingMachine[] =>
  machines.filter(({ state, deleteAt }) => state === 'usable' && deleteAt <= at)

/** Whether a rest is due. A machine that a pass has already left, such as one with a keep label, does not make the watcher late. */
export const isLate = (rest: Rest, machines: readonly PendingMachine[], nowMs: number): boolean =>
  !isRunning(rest) && goingBy(machines, nowMs - lateMs).some(({ deleteAt }) => deleteAt > rest.passedAt)

/** The rest that a restarted watcher has. It needs none if no machine would be deleted meanwhile. */
export const afterRestart = (rest: Rest, machines: readonly PendingMachine[], nowMs: number): Rest =>
  isRunning(rest) || goingBy(machines, nowMs + restMs).length === 0 ? rest : startRest(nowMs)
