/**
 * Turns of the event loop, which all of a process share. Long work stops after each stretch; an answer that somebody waits for needs several turns, and would
 * get only one between two stretches.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'

/** So many turns at most: what never ends keeps long work from nothing. */
const mostTurns = 8

/** So many who wait at once keep the process busy by themselves: what long work takes then, it takes from them. */
const crowd = 16
const restMs = 25

let waitedFor = 0
let crowdedAt = Number.NEGATIVE_INFINITY

/** Somebody waits for the answer. */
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
