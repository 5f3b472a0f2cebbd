/** What earlier removals of an attempt took away is explained by them: whoever takes back the rest misses none of it (leases R79, R80). */

import { memberNames, wholeKey, type Itself } from './member-key.ts'

export interface EarlierRemoval<M> {
  bound: readonly M[]
  /** Names of what of it is proved gone; missing: nothing is known of that. */
  progress?: readonly string[]
}

/** What these removals proved gone, each once, in the order in which it went. */
export const goneBefore = <M extends Itself>(removals: readonly EarlierRemoval<M>[]): M[] => {
  const gone = new Map<string, M>()
  for (const { bound, progress = [] } of removals) {
    const nameOf = memberNames(bound)
    for (const name of progress) {
      const member = bound.find((one) => nameOf(one) === name)
      if (member !== undefined && !gone.has(wholeKey(member))) gone.set(wholeKey(member), member)
    }
  }
  return [...gone.values()]
}
