/**
 * Turns of the event loop, which all of a process share. Long work stops after each stretch; an answer that somebody waits for needs several turns, and would
 * get only one between two stretches.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'

/** So many turns at most: what never ends keeps long work from nothing. */
const mostTurns = 8

let waitedFor = 0

/** Somebody waits for the answer. */
export const inHaste = async <T>(work: () => Promise<T>): Promise<T> => {
  waitedFor++
  try {
    return await work()
  } finally {
    waitedFor--
  }
}

/** After a stretch of long work: one turn for the others, and more while somebody waits for an answer. */
export const giveWay = async (): Promise<void> => {
  await nextTurn()
  for (let turn = 1; turn < mostTurns && waitedFor > 0; turn++) await nextTurn()
}
