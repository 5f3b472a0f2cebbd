/** Turns a listing into verdicts: forms groups, reads their evidence in batches, and classifies each group. */
import { redact } from '../../lib/redact.ts'
import { giveWay } from '../../lib/turns.ts'
import type { RefEvidence, SweepPolicy } from '../../model/sweep/evidence.ts'
import { eachGroup, leader, type Group } from '../../model/sweep/group.ts'
import type { Power } from '../../model/keeping/record.ts'
import { isRef } from '../../model/ids.ts'
import { sealInventory, type Expectation, type Inventory } from '../../model/sweep/inventory.ts'
import { rewindOf, type Rewind } from '../../model/sweep/own-identity.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { classifyGroup } from '../../model/sweep/verdict.ts'
import type { Verdict } from '../../model/sweep/verdict-case.ts'
import type { FindingMember } from '../../model/findings/evidence.ts'
import { evidenceOf } from '../../store/evidence.ts'
import type { EngineContext } from '../context.ts'
import { readOwnIdentity } from '../identity/own-identity.ts'
import type { Listing } from './listing.ts'
import type { SweepWork } from './load.ts'

const groupsAStatement = 200

export interface Classified {
  /** Members that protected the group earlier and cannot be listed now. Its finding must keep them. */
  unlisted?: FindingMember[]
  /** `provider/location/native-id` of the group's leader. */
  target: string
  group: Group
  evidence: RefEvidence | null
  verdict: Verdict
  /** Of its machine, if the listing does not show it and a read did. */
  power?: Power
  /** Evidence that this ledger is older than the resources, as after a restore; null if there is none. */
  rewind: Rewind | null
}

export const seal = (work: SweepWork, listing: Listing, expectation: Expectation): Inventory =>
  sealInventory({
    startedAt: listing.startedAt,
    endedAt: listing.endedAt,
    locations: listing.locations,
    kinds: work.provider.kinds,
    coverage: listing.coverage,
    resources: listing.resources,
    expectation,
  })

export const classifyAll = async (
  context: EngineContext,
  listing: Listing,
  inventory: Inventory,
  given: SweepPolicy,
): Promise<Classified[]> => {
  // Read again after the listing: another replica may have started or added a key meanwhile.
  const own = await context.store.read((session) => readOwnIdentity(session, given.installation, given.own.macSince !== null))
  const policy = { ...given, own }
  const groups: Group[] = []
  for (const group of eachGroup(listing.kept, policy.ownerKind)) {
    if (group !== null) groups.push(group)
    if (group === null || groups.length % groupsAStatement === 0) await giveWay()
  }
  const classified: Classified[] = []
  for (let at = 0; at < groups.length; at += groupsAStatement) {
    const part = groups.slice(at, at + groupsAStatement)
    const refs = [...new Set(part.flatMap((group) => (group.ref !== null && isRef(group.ref) ? [group.ref] : [])))]
    const now = await context.store.now()
    const evidence = await context.store.read((session) => evidenceOf(session, refs, now))
    for (const group of part) {
      const known = (group.ref === null ? undefined : evidence.get(group.ref)) ?? null
      const { location, nativeId } = leader(group).resource
      const clock = { listingStartedAt: listing.startedAt, now }
      const verdict = classifyGroup(group, known, inventory, clock, policy)
      classified.push({
        target: resourceKey(policy.provider, location, nativeId),
        group,
        evidence: known,
        verdict,
        rewind: rewindOf(verdict.reason, group, own),
      })
    }
    await giveWay()
  }
  return classified
}

export const memberStates = ({ group, power }: Classified): { kind: string; nativeID: string; state: string }[] =>
  group.members.map((member) => ({
    kind: member.resource.kind,
    nativeID: redact(member.resource.nativeId),
    state: redact(member === group.owner ? (power ?? member.providerState) : member.providerState),
  }))
