/** The fast path for large listings: resources that need no classification. */
import { boundAttempt, isActive, isResourceOf, type RefEvidence, type SweepPolicy } from './evidence.ts'
import type { SeenResource } from './seen.ts'
import { claimedEpoch } from '../mac.ts'

/**
 * A cheap check whether the resource can be skipped, because an active instance is bound to it or to what it is attached to, and nothing
 * about it is suspicious. False proves nothing: the resource then gets a full verdict.
 */
export const isPlainlyTracked = (seen: SeenResource, evidence: RefEvidence, policy: SweepPolicy): boolean => {
  const { instance, ledger } = evidence
  if (ledger?.project !== policy.project || instance === null || !isActive(instance)) return false
  if (seen.labels === null || seen.existence !== 'exists' || evidence.lease?.retained === true) return false
  // An unverified tag claims a newer epoch, which needs full classification.
  if ((claimedEpoch(seen.tags.mac) ?? 0) > policy.own.epoch) return false
  const bound = boundAttempt(evidence)
  if (!bound || bound.immutableId === null) return false
  const { tags } = seen
  if (tags.ref !== evidence.ref || tags.installation !== policy.installation || tags.attempt !== bound.token) return false
  if (seen.resource.kind === policy.ownerKind) return isResourceOf(bound, seen)
  return (
    seen.resource.scope === bound.scope &&
    seen.resource.location === bound.location &&
    (seen.fixedAttemptToken === bound.token || (bound.nativeId !== null && seen.attachedTo.includes(bound.nativeId)))
  )
}
