/** The labels that decide about an ended lease's resource: Leasehold's own, and those that protect it. Policies add others at any time. */
import { expiryLabel } from '../expiry-label.ts'
import { keepLabel } from '../keep.ts'
import { isLeaseholdLabel, isReserved } from '../labels.ts'
import { labelsHash } from './fresh-protection.ts'

type Labels = Readonly<Record<string, string>>

/** Hashes, because labels may hold secrets. */
export interface LabelGuards {
  own: string
  /** One for each protecting label. */
  protections: readonly string[]
}

/** Leasehold writes its keys in lower case. `Owner` is a common tag of policies. */
const isOwn = (key: string): boolean => isReserved(key) || (key === key.toLowerCase() && isLeaseholdLabel(key))
/** Any expiry label counts, even one in the past. */
const protects = (label: Labels): boolean => keepLabel(label) !== null || expiryLabel(label, { createdAt: null, now: -Infinity }) !== null

export const guardsOf = (labels: Labels): LabelGuards => {
  const entries = Object.entries(labels)
  const others = entries.filter(([key]) => !isOwn(key)).map(([key, value]) => ({ [key]: value }))
  return {
    own: labelsHash(Object.fromEntries(entries.filter(([key]) => isOwn(key)))),
    protections: others.filter(protects).map(labelsHash),
  }
}

/** Whether `hash` is that of these labels without at most `most` of those that decide nothing. */
const gainedOnly = (labels: Labels, hash: string | null, most: number): boolean =>
  labelsHash(labels) === hash ||
  (most > 0 &&
    Object.entries(labels).some(([key, value]) => {
      const { [key]: _added, ...rest } = labels
      return !isOwn(key) && !protects({ [key]: value }) && gainedOnly(rest, hash, most - 1)
    }))

/**
 * Whether Leasehold's labels are as they were bound, and no protection is new. Older versions stored only one hash of all labels, against
 * which up to two added labels can be verified.
 */
export const keepsGuards = (bound: { labelsHash: string | null; guards?: LabelGuards }, labels: Labels): boolean => {
  const { guards } = bound
  if (guards === undefined) return gainedOnly(labels, bound.labelsHash, 2)
  const now = guardsOf(labels)
  return now.own === guards.own && now.protections.every((one) => guards.protections.includes(one))
}
