/** `cleanup --adopt-expired`: adopts the unclaimed boxes that have expired. Their deletion is then decided like that of any claimed box. */
import { errorText } from '../../lib/redact.ts'
import type { Claim } from '../../model/direct/claim-file.ts'
import { decideUnclaimed, verdictOf, type CleanupVerdict, type UnclaimedGroup } from '../../model/direct/cleanup.ts'
import { surelyReached } from '../../model/direct/time.ts'
import { hasSavedLabel } from '../../model/keeping/explicit-label.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { named } from '../../model/removal/identity.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { defaultProject } from '../admin/access/bootstrap.ts'
import { callProvider } from '../backends/call.ts'
import { adoptDirect, adoptionEvidence } from './adopt.ts'
import type { ListedBox, Listing } from './backends.ts'
import { timeOf, type DirectRuntime } from './runtime.ts'

export interface Unclaimed {
  leaseID: string
  provider: string
  cloudID: string
  box: ListedBox
  listing: Listing
}

/** @param labels of its head, from the listing or a later read */
export const groupOf = (
  { context }: DirectRuntime,
  { box, listing: { provider, config } }: Pick<Unclaimed, 'box' | 'listing'>,
  labels = box.head.labels,
): UnclaimedGroup => ({
  head: { ...box.head, labels },
  others: box.others,
  ownerKind: provider.ownerKind,
  cascadeKinds: provider.topology?.(config).cascadeKinds ?? [],
  creatingMs: (provider.createDeadlineSeconds + provider.visibilitySeconds) * 1000,
  policyLabels: context.sweepSettings(provider.name).policyLabels,
})

/** The listed members that still exist after the deletion, because nothing but their tags links them to the box. */
export const leftBehind = async ({ leaseID, box, listing: { provider, config } }: Unclaimed): Promise<string[]> => {
  const problems: string[] = []
  for (const { resource, labels } of box.others.filter(({ fixedAttemptToken }) => fixedAttemptToken === null)) {
    const read = await callProvider(provider, `reading ${resource.nativeId}`, { ifThrottled: 'throw' }, (call) =>
      provider.read(resource, config, call),
    )
    if (read.kind === 'absent' || hasSavedLabel(labels) || (read.kind === 'present' && read.found.existence !== 'exists')) continue
    const how = provider.manualRemoval?.(resource, config) ?? 'delete it at the provider'
    problems.push(
      `${named(resource)} of lease ${leaseID} was not deleted, because only its tags show that it belongs to that box. If it does: ${how}`,
    )
  }
  return problems
}

/**
 * Applies the checks of `claims adopt`, and the expiry rules to the labels of a fresh read.
 * @param listings of this cleanup; the box itself is read again
 * @returns the new claim, or why there is none. In `report` mode that is the verdict that a real run would start from
 */
export const adoptExpired = async (
  runtime: DirectRuntime,
  unclaimed: Unclaimed,
  listings: readonly Listing[],
  mode: 'report' | 'delete',
): Promise<{ claim: Claim } | CleanupVerdict> => {
  const { leaseID, provider, cloudID, box } = unclaimed
  const own = listings.filter((listing) => listing.provider.name === provider)
  try {
    const evidence = await adoptionEvidence(runtime, leaseID, provider, own)
    if (evidence.replaces !== null) return verdictOf('claim_changed')
    if (evidence.cloudID !== cloudID) return verdictOf('not_ours', `lease ${leaseID} has the box ${evidence.cloudID}`)
    const now = surelyReached(await timeOf(runtime))
    const verdict = decideUnclaimed(groupOf(runtime, unclaimed, evidence.labels), now)
    if (verdict.action !== 'delete') return verdict
    const { holds, frozenScopes } = await runtime.context.store.read((session) => readObstacles(session, now))
    const target = { instanceId: '', leaseId: leaseID, project: defaultProject, scope: evidence.scope, resourceKeys: box.members }
    const block = blockedBy({ ...target, madeAt: 0, issuedAt: 0 }, holds, frozenScopes)
    if (block !== null) return verdictOf('held', block)
    return mode === 'report' ? verdict : { claim: await adoptDirect(runtime, evidence, own) }
  } catch (error) {
    return verdictOf('adoption_refused', errorText(error))
  }
}
