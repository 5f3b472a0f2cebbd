/** The fast path for large listings: resources that need no classification. */
import { boundAttempt, isActive, isResourceOf, type RefEvidence, type SweepPolicy } from './evidence.ts'
import type { ObservedResource } from './observed-resource.ts'
import { claimedEpoch } from '../labels/mac.ts'

/**
 * A cheap check whether the resource can be skipped, because an active instance is bound to it or to what it is attached to, and nothing
 * about it is suspicious. False proves nothing: the resource then gets a full verdict.
 */
export const isPlainlyTracked = (observed: ObservedResource, evidence: RefEvidence, policy: SweepPolicy): boolean => {
  const { instance, ledger } = evidence
  if (ledger?.project !== policy.project || instance === null || !isActive(instance)) return false
  if (observed.labels === null || observed.existence !== 'exists' || evidence.lease?.retained === true) return false
  // An unverified tag claims a newer epoch, which needs full classification.
  if ((claimedEpoch(observed.tags.mac) ?? 0) > policy.own.epoch) return false
  const bound = boundAttempt(evidence)
  if (!bound || bound.immutableId === null) return false
  const { tags } = observed
  if (tags.ref !== evidence.ref || tags.installation !== policy.installation || tags.attempt !== bound.token) return false
  if (observed.resource.kind === policy.ownerKind) return isResourceOf(bound, observed)
  return (
    observed.resource.scope === bound.scope &&
    observed.resource.location === bound.location &&
    (observed.fixedAttemptToken === bound.token || (bound.nativeId !== null && observed.attachedTo.includes(bound.nativeId)))
  )
}
