import type { RefEvidence, SweepPolicy } from './evidence.ts'

/**
 * Whether a contradiction that the provider found is this sweep's to report. The ref of another provider's box may show here, as the
 * processes of a container do on its host. A box that is being created may be only partly visible.
 */
export const isReportable = (evidence: RefEvidence | undefined, policy: SweepPolicy, listingStartedAt: number): boolean => {
  if (evidence?.ledger?.project !== policy.project) return false
  const { instance, attempts } = evidence
  if (attempts.length > 0 && !attempts.some(({ scope }) => scope.split(':')[0] === policy.scope.split(':')[0])) return false
  const isStarting = instance?.state === 'pending' || instance?.state === 'provisioning'
  return !isStarting && (instance?.changedAt ?? 0) <= listingStartedAt
}
