/** `cleanup --adopt-expired`: adopts the unclaimed boxes that have expired. Their deletion is then decided like that of any claimed box. */
import { errorText } from '../../lib/redact.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { decideUnclaimed, verdictOf, type CleanupVerdict } from '../../model/direct/cleanup.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { defaultProject } from '../admin/access/bootstrap.ts'
import { adoptDirect, adoptionEvidence } from './adopt.ts'
import type { Listing } from './backends.ts'
import { timeOf, type DirectRuntime } from './runtime.ts'

export interface Unclaimed {
  leaseID: string
  provider: string
  cloudID: string
  /** The resource keys of its group. */
  members: string[]
}

/**
 * Applies the checks of `claims adopt`, and the expiry rules to the labels of a fresh read.
 * @param listings of this cleanup; the box itself is read again
 * @returns the new claim, or why there is none. In `report` mode that is the verdict that a real run would start from
 */
export const adoptExpired = async (
  runtime: DirectRuntime,
  { leaseID, provider, cloudID, members }: Unclaimed,
  listings: readonly Listing[],
  mode: 'report' | 'delete',
): Promise<{ claim: Claim } | CleanupVerdict> => {
  const own = listings.filter((listing) => listing.provider.name === provider)
  try {
    const evidence = await adoptionEvidence(runtime, leaseID, provider, own)
    if (evidence.replaces !== null) return verdictOf('claim_changed')
    if (evidence.cloudID !== cloudID) return verdictOf('not_ours', `lease ${leaseID} has the box ${evidence.cloudID}`)
    const now = surelyReached(await timeOf(runtime))
    const verdict = decideUnclaimed(evidence.labels, now)
    if (verdict.action !== 'delete') return verdict
    const { holds, frozenScopes } = await runtime.context.store.read((session) => readObstacles(session, now))
    const target = { instanceId: '', leaseId: leaseID, project: defaultProject, scope: evidence.scope, resourceKeys: members }
    const block = blockedBy({ ...target, madeAt: 0, issuedAt: 0 }, holds, frozenScopes)
    if (block !== null) return verdictOf('held', block)
    return mode === 'report' ? verdict : { claim: await adoptDirect(runtime, evidence, own) }
  } catch (error) {
    return verdictOf('adoption_refused', errorText(error))
  }
}
