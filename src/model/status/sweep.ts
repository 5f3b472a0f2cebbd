/** The status of a sweep: its outcome, and what it found. */
import { counted } from '../../lib/counted.ts'
import { dispositionOf } from '../reports/disposition.ts'
import type { FindingView, ShownStatus, SweepView } from '../wire/index.ts'

const orphanCount = ({ verdicts }: SweepView): number =>
  Object.entries(verdicts).reduce((sum, [reason, count]) => (reason.startsWith('orphan.') ? sum + count : sum), 0)

/** The report of an older version has only the reasons, so it counts every group that may need review. */
const groupsForReview = ({ forReview, verdicts, mode }: SweepView): [reason: string, count: number][] => {
  const mayNeedReview = (reason: string): boolean =>
    !reason.startsWith('orphan.') &&
    dispositionOf({ kind: 'group', verdict: { reason, until: null }, mode: mode ?? 'off', firstSeenAt: 0 }) === 'review'
  return forReview ? Object.entries(forReview) : Object.entries(verdicts).filter(([reason]) => mayNeedReview(reason))
}

export const reviewCount = (sweep: SweepView): number => groupsForReview(sweep).reduce((sum, [, count]) => sum + count, 0)

/**
 * Of the groups that `reviewCount` counts, those whose finding is dismissed.
 * @param seenBy the sweep that recorded the findings; a dry run records none
 */
export const dismissedCount = (sweep: SweepView, findings: readonly FindingView[], seenBy: SweepView = sweep): number => {
  const { project, backend, startedAt, endedAt } = seenBy
  if (startedAt === null || endedAt === null) return 0
  const dismissed = findings.filter(
    (one) =>
      one.review?.action === 'dismiss' &&
      one.project === project &&
      one.backend === backend &&
      one.firstSeenAt <= endedAt &&
      one.lastSeenAt >= startedAt,
  )
  return groupsForReview(sweep).reduce(
    (sum, [reason, count]) => sum + Math.min(count, dismissed.filter((one) => one.reason === reason).length),
    0,
  )
}

/** The stored outcome `clean` only means that the sweep need not be repeated soon, so it is shown only if nothing was found either. */
export const sweepStatus = (sweep: SweepView, needsReview = false, dismissed = 0): ShownStatus => {
  const [orphans, review] = [orphanCount(sweep), reviewCount(sweep) - dismissed]
  const found = [
    orphans > 0 && counted(orphans, 'orphan'),
    review > 0 && `${counted(review, 'group needs', 'groups need')} review`,
    (sweep.untracked?.count ?? 0) > 0 && `${sweep.untracked?.count} untracked`,
    dismissed > 0 && counted(dismissed, 'dismissed finding'),
    sweep.isFrozen === true && 'frozen',
  ].filter(Boolean)
  const code = sweep.outcome === 'clean' && (needsReview || found.length > 0) ? 'completed' : (sweep.outcome ?? 'unknown')
  const tones: Record<string, ShownStatus['tone']> = { clean: 'good', failed: 'bad' }
  return { code, text: [code === 'unsettled' ? 'needs another sweep' : code, ...found].join(', '), tone: tones[code] ?? 'warn' }
}
