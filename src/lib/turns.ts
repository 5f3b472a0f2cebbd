/**
 * Shares the event loop between background work and requests. Background work yields after each step, but a request needs several turns and
 * would otherwise get only one per step.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'

/** The most turns to yield, so a request that never ends cannot starve background work. */
const mostTurns = 8

/** This many pending requests saturate the process, so background work would slow them down. */
const crowd = 16
const restMs = 25

let waitedFor = 0
let crowdedAt = Number.NEGATIVE_INFINITY

/** Marks work that a caller is waiting for. */
export const inHaste = async <T>(work: () => Promise<T>): Promise<T> => {
  if (++waitedFor >= crowd) crowdedAt = performance.now()
  try {
    return await work()
  } finally {
    waitedFor--
  }
}

const isBusy = (): boolean => waitedFor >= crowd || performance.now() - crowdedAt < restMs

/** Yields between steps of background work: for one turn when idle, several while a request is pending, and `restMs` under heavy load. */
export const giveWay = async (): Promise<void> => {
  if (isBusy()) return new Promise((resolve) => setTimeout(resolve, restMs))
  await nextTurn()
  for (let turn = 1; turn < mostTurns && waitedFor > 0; turn++) await nextTurn()
}

/** @returns a `giveWay` that also pauses until heavy load ends, for at most `ms` over all its calls */
export const yieldToBursts = (ms: number): (() => Promise<void>) => {
  let rests = ms / restMs
  return async () => {
    do await giveWay()
    while (isBusy() && --rests > 0)
  }
}
