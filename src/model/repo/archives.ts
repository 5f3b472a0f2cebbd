/** Bounds the archives in which a box keeps the edits that syncs have replaced. */

export const archiveLimits = { count: 20, bytes: 500e6 }

export interface Archive {
  number: number
  bytes: number
  /** It has the only copy of an unsaved result. */
  isUnsaved?: boolean
}

/** The oldest archives that must be deleted to make room. The new one and the unsaved ones are kept whatever their size. */
export const archivesToDelete = (existing: readonly Archive[], newBytes: number): Archive[] => {
  let total = newBytes
  return existing
    .filter(({ isUnsaved }) => !isUnsaved)
    .toSorted((a, b) => b.number - a.number)
    .filter(({ bytes }, at) => {
      total += bytes
      return at + 2 > archiveLimits.count || total > archiveLimits.bytes
    })
}
