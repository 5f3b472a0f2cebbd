/** The waits of `backend test`. Each says what it waits for, and ends early at an obstacle. */
import { setTimeout as sleep } from 'node:timers/promises'
import { areLasting, obstaclesText, trackObstacles } from '../../model/backend-test/failures.ts'
import type { FailureClass, Obstacle, ObstacleAges } from '../../model/backend-test/failures.ts'
import { CliError } from '../support/errors.ts'

/** Fails a step with a known class. */
export class TestFailure extends CliError {
  readonly failure: FailureClass

  constructor(failure: FailureClass, message: string) {
    super(message)
    this.failure = failure
  }
}

export const classOfError = (error: unknown): FailureClass => (error instanceof TestFailure ? error.failure : 'other')

export interface Patience {
  limitMs: number
  pollMs: number
  signal: AbortSignal
}

export const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => signal.throwIfAborted())

/** @returns the first value that is final, or the last one when the time is up */
export const poll = async <T>(
  read: () => Promise<T>,
  isFinal: (value: T) => boolean,
  { limitMs, pollMs, signal }: Patience,
): Promise<T> => {
  const deadline = performance.now() + limitMs
  for (;;) {
    const value = await read()
    if (isFinal(value) || performance.now() >= deadline) return value
    await pause(pollMs, signal)
  }
}

export interface Waiter {
  /** Sets what the progress line of the current step names. */
  announce(awaited: string, limitMs: number): void
}

export interface Wait<T> extends Patience {
  /** Completes "waiting for". */
  awaited: string
  place: 'cloud' | 'local'
  read: () => Promise<T>
  isFinal: (value: T) => boolean
  obstaclesIn: (value: T) => Obstacle[] | Promise<Obstacle[]>
  /** Whether some of the wait can still succeed in spite of the obstacles. Default: no. */
  isPartlyOpen?: (value: T) => boolean
}

/** Like `poll`. @throws TestFailure once the obstacles are lasting */
export const waitFor = async <T>(waiter: Waiter, wait: Wait<T>): Promise<T> => {
  waiter.announce(wait.awaited, wait.limitMs)
  let since: ObstacleAges = new Map()
  const read = async (): Promise<T> => {
    const value = await wait.read()
    if (wait.isFinal(value)) return value
    const obstacles = await wait.obstaclesIn(value)
    const nowMs = performance.now()
    since = trackObstacles(since, obstacles, nowMs)
    const [first] = obstacles
    if (first && areLasting(since, nowMs, wait.place) && !wait.isPartlyOpen?.(value))
      throw new TestFailure(first.failure, `stopped waiting for ${wait.awaited}: ${obstaclesText(obstacles)}`)
    return value
  }
  return poll(read, wait.isFinal, wait)
}
