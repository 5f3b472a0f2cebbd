/** Selects the revisions to trim from a release's history: never the current one, and never one that may be in progress. */

export interface Numbered {
  number: number
  state: 'intent' | 'committed'
}

/** The newest committed revision; null if there is none. */
export const currentOf = <R extends Numbered>(revisions: readonly R[]): R | null =>
  revisions.reduce<R | null>((best, one) => (one.state === 'committed' && one.number > (best?.number ?? 0) ? one : best), null)

export const newestOf = <R extends Numbered>(revisions: readonly R[]): R | null =>
  revisions.reduce<R | null>((best, one) => (one.number > (best?.number ?? 0) ? one : best), null)

/**
 * Oldest first, the order in which they are folded and deleted.
 * @param historyMax how many to keep; 0 keeps all
 */
export const excessRevisions = <R extends Numbered>(revisions: readonly R[], historyMax: number): R[] => {
  const current = currentOf(revisions)
  if (historyMax === 0 || current === null) return []
  const older = revisions.filter((one) => one.number <= current.number).toSorted((a, b) => b.number - a.number)
  return older.slice(Math.max(1, historyMax)).toReversed()
}
