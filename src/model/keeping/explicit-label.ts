/**
 * The labels with which a person explicitly keeps a resource. The match is narrow because company policies add tags such as
 * `backup-retention=30d` to everything, and those must not keep every box.
 */
import { denyingWords } from '../keep.ts'
import { latin } from '../label-words.ts'

/** Leasehold's own keep label. It is outside the reserved prefix, so users may set it, and every provider accepts it as a key. */
export const ownKeepLabel = 'keep-from-leasehold'

/** Matched against the key's letters and digits, so that case, separators and a namespace such as `team/` do not matter. */
const explicitKey = /(donotdelete|dontdelete|keepfromleasehold)$/

/** Any value keeps, also an empty one, except a word for no. */
export const isExplicitKeep = (key: string, value: string): boolean => {
  const letters = latin(key)
    .toLowerCase()
    .replace(/[^a-z0-9]/g, '')
  return explicitKey.test(letters) && !denyingWords.has(value.trim().toLowerCase())
}

/** The key of the explicit keep label, as written; null if there is none. */
export const explicitKeepLabel = (labels: Readonly<Record<string, string>>): string | null =>
  Object.entries(labels).find(([key, value]) => isExplicitKeep(key, value))?.[0] ?? null
