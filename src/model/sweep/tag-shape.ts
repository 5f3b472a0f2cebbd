/**
 * The tag part of the inventory sanity check. It counts resources whose tags were readable in a cell's last plausible listing and are not
 * now. Unreadable is not the same as untagged: a lost permission must not make resources look unowned or unprotected. A provider may report
 * the failure, or just show no tags.
 */

/** The tags in one cell of the current listing. */
export interface TagsNow {
  readable: number
  /** The immutable ids of resources with unreadable tags. */
  unreadable: readonly string[]
  /** The immutable ids of resources without any label; missing if there are none. */
  bare?: readonly string[]
}
/** The same cell in the last complete listing that passed the sanity check. */
export interface TagsThen {
  readable: number
  /** Includes the resources without labels. */
  unreadable: ReadonlySet<string>
}

/** At most this many ids are remembered between listings. The rest count as newly unreadable. */
export const mostRemembered = 1000

/** Whether there are no labels at all. If the resource had some before, they have become unreadable. */
export const isBare = (labels: Readonly<Record<string, string>> | null): boolean => {
  for (const _ in labels) return false
  return labels !== null
}

/** @param then null if the cell was never listed before; resources without labels may then never have had any */
export const tagShape = (now: TagsNow, then: TagsThen | null): { hadTags: number; unreadable: number } => {
  const bare = now.bare ?? []
  if (then === null) return { hadTags: now.readable + bare.length + now.unreadable.length, unreadable: now.unreadable.length }
  // A resource whose tags were never readable has lost none.
  const isNew = (id: string): boolean => !then.unreadable.has(id)
  const lost = Math.min(then.readable, now.unreadable.filter(isNew).length + bare.filter(isNew).length)
  return { hadTags: Math.min(then.readable, now.readable + lost), unreadable: lost }
}
