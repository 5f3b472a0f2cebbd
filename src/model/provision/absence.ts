/** A provider may not show a new resource at once, so a not-found only counts after six times `visibilitySeconds`. */
export const settleMs = (visibilitySeconds: number): number => visibilitySeconds * 6000

export interface CreateTimes {
  /** When the create had ended at the latest, in ms. */
  deadlineAt: number
  /** A time by which the resource's identity was recorded, so it already existed, in ms; null if unknown. */
  knownAt: number | null
}

/** In ms. An earlier not-found proves nothing, unless a recorded call of this installation deleted the resource. */
export const absenceCountsFrom = ({ deadlineAt, knownAt }: CreateTimes, visibilitySeconds: number): number =>
  // A provider without a consistency window shows a resource even while it is being created.
  visibilitySeconds === 0 ? 0 : Math.min(deadlineAt, knownAt ?? deadlineAt) + settleMs(visibilitySeconds)

export const notVisibleYetText = (countsFrom: number): string =>
  `not found, but a new resource may be invisible until ${new Date(countsFrom).toISOString()}`

/**
 * Whether a read's absence counts. A resource that the provider reports as terminated cannot be merely invisible.
 * @param windowEnd the end of the consistency window, if it had not passed before the read
 * @returns null if it counts, and otherwise the time until which it does not
 */
export const unprovedUntil = (absent: { terminated?: object | undefined }, windowEnd: number | null): number | null =>
  absent.terminated === undefined ? windowEnd : null
