/** Counts the groups of a listing that need review. */
import { dispositionOf } from '../../model/reports/disposition.ts'
import type { EngineContext } from '../context.ts'
import type { Classified } from './classify.ts'
import { openFindingsOf } from './findings.ts'
import type { Inspected } from './inspected.ts'
import type { SweepWork } from './load.ts'

/** Leaves out orphans, which a report counts by themselves. */
export const countForReview = async (
  { store }: EngineContext,
  work: SweepWork,
  { scope, startedAt }: { scope: string; startedAt: number },
  classified: readonly Classified[],
): Promise<Inspected['forReview']> => {
  // Only an expiry label is measured from its finding's first sighting.
  const hasExpiry = classified.some(({ verdict }) => verdict.reason === 'protected.expiry')
  const open = hasExpiry ? await store.read((session) => openFindingsOf(session, work, scope)) : []
  const firstSeen = new Map(open.filter(({ code }) => code === 'protected').map((row) => [row.target_id, row.first_seen_at]))
  const mode = work.settings.mode.value
  const counts: Inspected['forReview'] = {}
  for (const { verdict, target } of classified) {
    const disposition = dispositionOf({ kind: 'group', verdict, mode, firstSeenAt: firstSeen.get(target) ?? startedAt })
    if (disposition === 'review' && verdict.kind !== 'orphan') counts[verdict.reason] = (counts[verdict.reason] ?? 0) + 1
  }
  return counts
}
