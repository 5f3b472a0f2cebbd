/**
 * The labels with which a person explicitly keeps a resource. The match is narrow because company policies add tags such as
 * `backup-retention=30d` to everything, and those must not keep every box.
 */
import { denyingWords } from '../labels/keep.ts'
import { latin } from '../labels/words.ts'

/** Leasehold's own keep label. It is outside the reserved prefix, so users may set it, and every provider accepts it as a key. */
const ownKeepLabel = 'keep-from-leasehold'

/** The label that Leasehold writes on a disk or address that outlives its machine. It keeps that member only. */
export const savedLabel = { [ownKeepLabel]: 'saved' } as const

type Labels = Readonly<Record<string, string>>

export const hasSavedLabel = (labels: Labels | null | undefined): boolean => labels?.[ownKeepLabel] === savedLabel[ownKeepLabel]

export const withoutSavedLabel = (labels: Labels): Labels =>
  hasSavedLabel(labels) ? Object.fromEntries(Object.entries(labels).filter(([key]) => key !== ownKeepLabel)) : labels

/** A key's letters and digits. Providers change the case and separators of keys, and a namespace such as `team/` does not matter. */
export const plainKey = (key: string): string =>
  latin(key)
    .toLowerCase()
    .replace(/[^a-z0-9]/g, '')

const explicitKey = /(donotdelete|dontdelete|keepfromleasehold)$/

/** The same keys in a `key=value` line, for `grep -iE` on a machine. */
export const explicitKeepPattern = '^[^=]*(do[^a-z=]*no?[^a-z=]*t[^a-z=]*delete|keep[^a-z=]*from[^a-z=]*leasehold)[^a-z0-9=]*='

/** On a box whose create asked for explicit keep labels: their number. Its guard or backstop obeys only further ones. */
export const requestedKeepLabels = 'leasehold_requested'

/** Any value keeps, also an empty one, except a word for no. */
const isExplicitKeep = (key: string, value: string): boolean =>
  explicitKey.test(plainKey(key)) && !denyingWords.has(value.trim().toLowerCase())

/** The keys of the explicit keep labels, as written. */
export const explicitKeepLabels = (labels: Labels): string[] =>
  Object.entries(labels).flatMap(([key, value]) => (isExplicitKeep(key, value) ? [key] : []))

/** The key of the explicit keep label, as written; null if there is none. */
export const explicitKeepLabel = (labels: Labels): string | null => explicitKeepLabels(labels)[0] ?? null

/** For a resource without a record: whether it has more explicit keep labels than its create asked for. */
export const hasAddedKeepLabel = (labels: Labels): boolean => explicitKeepLabels(labels).length > (Number(labels[requestedKeepLabels]) || 0)
