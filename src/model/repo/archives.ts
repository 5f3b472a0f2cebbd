/** Bounds the archives in which a box keeps the edits that syncs have replaced. */

export const archiveLimits = { count: 20, bytes: 500e6 }

export interface Archive {
  number: number
  bytes: number
}

/** The oldest archives that must be deleted to make room. The new one is kept whatever its size. */
export const archivesToDelete = (existing: readonly Archive[], newBytes: number): Archive[] => {
  let total = newBytes
  return existing
    .toSorted((a, b) => b.number - a.number)
    .filter(({ bytes }, at) => {
      total += bytes
      return at + 2 > archiveLimits.count || total > archiveLimits.bytes
    })
}
