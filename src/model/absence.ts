/**
 * From when a not-found counts (decisions, Defaults: absence needs six times `visibilitySeconds`). A provider may not show what it has just made, so until
 * then nothing found is nothing known.
 */
export const settleMs = (visibilitySeconds: number): number => visibilitySeconds * 6000

export interface Made {
  /** ms: by then its create had ended. */
  deadlineAt: number
  /** ms: a time at which its identity was on record already, so that it was made before; null: none is known. */
  knownAt: number | null
}

/** ms: a not-found before that is unknown, but for what one of our own calls is on record to have ended. */
export const absenceCountsFrom = ({ deadlineAt, knownAt }: Made, visibilitySeconds: number): number =>
  // What shows everything at once shows it while it is being made.
  visibilitySeconds === 0 ? 0 : Math.min(deadlineAt, knownAt ?? deadlineAt) + settleMs(visibilitySeconds)

export const tooYoung = (countsFrom: number): string =>
  `not found, but a new resource may be invisible until ${new Date(countsFrom).toISOString()}`
