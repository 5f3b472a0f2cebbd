/**
 * Verifies ownership. Two facts must agree, one of them immutable (I6). The first is the resource's tags. The second is one of:
 * - the immutable id that one of the ref's attempts recorded, or that an earlier removal bound;
 * - an immutable token that names an attempt in this scope and location. This counts only while the attempt has recorded no identity
 * of that kind, since a resource with the same token and another id was not created by that attempt;
 * - for an internal resource attached to a verified owner resource: a creation time within that attempt, and `isLaunchedWith` if the
 * service reports no creation time or a person could have attached it.
 */
import { isLaunchedWith } from '../keeping/launch.ts'
import { isSameMember } from '../removal/identity.ts'
import { isResourceOf, type AttemptEvidence, type RefEvidence, type SweepPolicy } from './evidence.ts'
import type { ObservedResource } from './observed-resource.ts'
import type { Group } from './group.ts'
import type { ReasonOf } from './verdict-reasons.ts'

export interface Proof {
  immutableId: string
  kind: string
  attemptId: string
  by: 'recorded-id' | 'fixed-token' | 'bound-by-removal' | 'made-with-its-owner'
}

export type Ownership = { kind: 'proved'; proof: Proof } | { kind: 'unproved'; reason: ReasonOf<'contradiction'>; member: ObservedResource }

const unproved = (member: ObservedResource, reason: ReasonOf<'contradiction'>): Ownership => ({ kind: 'unproved', reason, member })

/** Whether the signed tag is invalid or has an unknown key. `lacksMac` checks for one that was written and is now missing. */
const macProblem = (member: ObservedResource, policy: SweepPolicy): ReasonOf<'contradiction'> | null => {
  const { kind } = policy.own.verifyMac(member.tags, member.resource.scope)
  return kind === 'wrong' || kind === 'unknown-key' ? 'contradiction.wrong-mac' : null
}
const lacksMac = (member: ObservedResource, attempt: AttemptEvidence): boolean => attempt.macKey !== null && member.tags.mac === null

const agreed = (member: ObservedResource, attempt: AttemptEvidence, by: Proof['by'], installation: string): Ownership => {
  const disagree =
    member.tags.installation !== installation ||
    member.tags.attempt !== attempt.token ||
    (member.fixedAttemptToken !== null && member.fixedAttemptToken !== attempt.token)
  if (disagree) return unproved(member, 'contradiction.tags-disagree')
  if (lacksMac(member, attempt)) return unproved(member, 'contradiction.no-mac')
  const { immutableId, kind } = member.resource
  return { kind: 'proved', proof: { immutableId, kind, attemptId: attempt.id, by } }
}

const boundBefore = (member: ObservedResource, evidence: RefEvidence): AttemptEvidence | undefined => {
  const { scope, location, kind, immutableId } = member.resource
  const removal = evidence.removals.find((one) =>
    one.bound.some((id) => id.immutableId === immutableId && id.kind === kind && id.location === location && id.scope === scope),
  )
  return removal && evidence.attempts.find((attempt) => attempt.id === removal.attemptId)
}

/** Verifies one resource on its own. */
export const proveMember = (member: ObservedResource, evidence: RefEvidence, policy: SweepPolicy): Ownership => {
  const forged = macProblem(member, policy)
  if (forged !== null) return unproved(member, forged)
  const recorded = evidence.attempts.find(
    (attempt) => isResourceOf(attempt, member) || attempt.companions?.some((one) => isSameMember(one, member.resource)),
  )
  if (recorded) return agreed(member, recorded, 'recorded-id', policy.installation)
  const bound = boundBefore(member, evidence)
  if (bound) return agreed(member, bound, 'bound-by-removal', policy.installation)
  const token = member.fixedAttemptToken
  if (token === null) return unproved(member, 'contradiction.tags-only')
  const attempt = evidence.attempts.find((one) => one.token === token)
  if (!attempt) return unproved(member, member.tags.attempt === token ? 'contradiction.unknown-attempt' : 'contradiction.tags-disagree')
  if (attempt.scope !== member.resource.scope || attempt.location !== member.resource.location)
    return unproved(member, 'contradiction.attempt-elsewhere')
  const { kind } = member.resource
  // The attempt recorded another id for this kind. A token may be part of a name, which a recreated resource can have too.
  const isReplaced = kind === policy.ownerKind ? attempt.immutableId !== null : attempt.companions?.some((one) => one.kind === kind)
  if (isReplaced) return unproved(member, 'contradiction.another-identity')
  return agreed(member, attempt, 'fixed-token', policy.installation)
}

const madeWith = (member: ObservedResource, group: Group, owner: Proof, evidence: RefEvidence, policy: SweepPolicy): Ownership => {
  const attempt = evidence.attempts.find((one) => one.id === owner.attemptId)
  const created = member.createdAt
  const isLaunched = group.owner !== null && isLaunchedWith(group.owner, member, attempt?.keeping?.companions ?? [], 'later')
  const needsLaunch = created === null || member.attachedAt !== undefined
  if (!attempt || (needsLaunch && !isLaunched) || member.tags.attempt !== attempt.token) return unproved(member, 'contradiction.tags-only')
  if (lacksMac(member, attempt)) return unproved(member, 'contradiction.no-mac')
  const end = Math.min(attempt.deadlineAt, attempt.endedAt ?? Infinity)
  // The margin covers the skew between the provider's clock and the database's.
  const inside = created === null || (created >= attempt.openedAt - policy.marginMs && created <= end + policy.marginMs)
  return inside ? agreed(member, attempt, 'made-with-its-owner', policy.installation) : unproved(member, 'contradiction.tags-only')
}

/** Every member's proof, or the first unverified member, which protects the whole group. */
export const proveGroup = (group: Group, evidence: RefEvidence, policy: SweepPolicy): Proof[] | (Ownership & { kind: 'unproved' }) => {
  const proofs: Proof[] = []
  let owner: Proof | null = null
  for (const member of group.members) {
    let ownership = proveMember(member, evidence, policy)
    // Only a member without its own immutable attribute may rely on its owner. A conflicting attribute stays a contradiction.
    if (ownership.kind === 'unproved' && ownership.reason === 'contradiction.tags-only' && owner !== null && member !== group.owner)
      ownership = madeWith(member, group, owner, evidence, policy)
    if (ownership.kind === 'unproved') return ownership
    if (member === group.owner) owner = ownership.proof
    proofs.push(ownership.proof)
  }
  return proofs
}

/** The description of each kind of proof. */
export const proofTexts: Record<Proof['by'], string> = {
  'recorded-id': 'its tags, and the immutable id recorded at creation',
  'fixed-token': 'its tags, and the immutable token of the create attempt',
  'bound-by-removal': 'its tags, and the immutable id that an earlier removal recorded',
  'made-with-its-owner': 'its tags, and its creation together with a verified machine',
}
