/** Checks by the database's clock whether a not-found would count as absence (see `model/provision/absence.ts`). */
import type { Store } from '../../store/store.ts'

/**
 * Call this before the provider read: a response can arrive long after it was true, and the resource may have appeared since (I5).
 * @param countsFrom the end of the consistency window, in ms
 * @param past a time known to have passed, in ms, which may save reading the clock
 * @returns `countsFrom` while the window is open; null once a not-found counts
 */
export const consistencyWindowEnd = async (store: Store, countsFrom: number, past = 0): Promise<number | null> =>
  countsFrom > past && (await store.now()) < countsFrom ? countsFrom : null
