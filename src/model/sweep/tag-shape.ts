/**
 * The guard on tags, from history: what had readable tags at the last plausible listing of a cell, and has none that can be read now (case I2). "Tags
 * unreadable" is not "untagged": a reader that lost its permission, or its way, must not make things look like nobody's, nor like nobody wished to keep them.
 * It may say so, or it may show no tag at all where there were some.
 */

/** Of one cell. */
export interface TagsNow {
  readable: number
  /** Immutable ids of what has unreadable tags. */
  unreadable: readonly string[]
  /** Immutable ids of what shows not one label; missing: nothing does. */
  bare?: readonly string[]
}
/** Of the same cell, at the last complete listing whose counts were plausible. */
export interface TagsThen {
  readable: number
  /** The bare ones too. */
  unreadable: ReadonlySet<string>
}

/** More are not remembered from one listing to the next: those beyond count as newly unreadable. */
export const mostRemembered = 1000

/** Not one label: whoever listed it before with some can't read them any more. */
export const isBare = (labels: Readonly<Record<string, string>> | null): boolean => {
  for (const _ in labels) return false
  return labels !== null
}

/** @param then null: this cell was never listed before; then what is there now is all there is to compare with, and what is bare may always have been */
export const tagShape = (now: TagsNow, then: TagsThen | null): { hadTags: number; unreadable: number } => {
  const bare = now.bare ?? []
  if (then === null) return { hadTags: now.readable + bare.length + now.unreadable.length, unreadable: now.unreadable.length }
  // What never had readable tags has lost none.
  const isNew = (id: string): boolean => !then.unreadable.has(id)
  const lost = Math.min(then.readable, now.unreadable.filter(isNew).length + bare.filter(isNew).length)
  return { hadTags: Math.min(then.readable, now.readable + lost), unreadable: lost }
}
