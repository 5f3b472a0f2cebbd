/** Whether a not-found would count, by the database's clock (`model/absence.ts`). */
import type { Store } from '../store/store.ts'

/**
 * To be asked before the provider is: its answer may be heard long after it was true, and what it did not show then may have turned up since (I5).
 * @param countsFrom ms: from when a not-found counts
 * @param past ms: a time that is known to have come, which may spare the look at the clock
 * @returns `countsFrom` while that has not come; null: a not-found counts
 */
export const consistencyWindowEnd = async (store: Store, countsFrom: number, past = 0): Promise<number | null> =>
  countsFrom > past && (await store.now()) < countsFrom ? countsFrom : null
