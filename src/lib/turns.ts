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

/** After a stretch of long work: one turn for the others, more while somebody waits for an answer, and a rest while a crowd does. */
export const giveWay = async (): Promise<void> => {
  if (waitedFor >= crowd || performance.now() - crowdedAt < restMs) return new Promise((resolve) => setTimeout(resolve, restMs))
  await nextTurn()
  for (let turn = 1; turn < mostTurns && waitedFor > 0; turn++) await nextTurn()
}
