/**
 * Classifies one group, as a pure function of inventory, evidence, clock and policy. Only an `orphan` may ever be deleted, and anything
 * uncertain is protected. The first match wins: unmanaged, bound to an active instance, operation in progress, not covered by the listing,
 * recently changed, ownership not verified, protected, and only then orphan. Each group is classified on its own, so the listing's order
 * does not matter.
 */
import {
  boundAttempt,
  isActive,
  isResourceOf,
  stuckAt,
  type AttemptEvidence,
  type Fact,
  type FactSource,
  type InstanceEvidence,
  type LedgerEvidence,
  type RefEvidence,
  type RemovalEvidence,
  type SweepClock,
  type SweepPolicy,
} from './evidence.ts'
import { asExisting, leader, type Group } from './group.ts'
import { isRef } from '../ids.ts'
import { completeCell, type Inventory } from './inventory.ts'
import { isLive } from '../lease/index.ts'
import { proofTexts, proveGroup, proveMember } from './ownership.ts'
import { lostOwnershipLabels } from '../labels/index.ts'
import { shownBackstop } from './newer.ts'
import { macExpected } from './own-identity.ts'
import { conclude, fact, type Case, type Other, type Verdict } from './verdict-case.ts'
import { awaitsDiscard, classifyProtection, signsOfGroup } from './verdict-protection.ts'
import { reasonOf, type ReasonOf } from './verdict-reasons.ts'

const shown = (group: Group, clock: SweepClock): Fact => {
  const { resource, name, providerState, tags } = leader(group)
  const others = group.members.length > 1 ? ` and ${group.members.length - 1} more` : ''
  const ref = tags.ref === null ? 'no readable ref' : `ref ${tags.ref}`
  return fact(
    'listing',
    clock.listingStartedAt,
    `${resource.kind} ${resource.nativeId} (${name}) in ${resource.location}${others}: ${providerState}, ${ref}`,
  )
}

/**
 * Classifies a ref that this database never issued, without another installation's tag. If the resource is verifiably this installation's,
 * the ledger was rewound. A valid signed tag verifies that. So does the immutable token, if no signed tag is expected or its key is unknown
 * (rotated since the backup). A ref without such evidence is unmanaged.
 */
const unknownRefReason = (group: Group, { own }: SweepPolicy): Other => {
  const macs = group.members.map((member) => own.verifyMac(member.tags, member.resource.scope).kind)
  if (macs.includes('valid')) return 'contradiction.unknown-ref-of-ours'
  if (group.installation === null) return 'foreign.unknown-ref'
  if (macs.includes('wrong')) return 'contradiction.wrong-mac'
  const named = group.members.every((member) => member.fixedAttemptToken !== null && member.fixedAttemptToken === member.tags.attempt)
  if (macs.includes('unknown-key')) return named ? 'contradiction.unknown-ref-of-ours' : 'contradiction.wrong-mac'
  if (!named) return 'foreign.unknown-ref'
  return group.members.some((member) => macExpected(own, member)) ? 'contradiction.no-mac' : 'contradiction.unknown-ref-of-ours'
}

/** The verdict if the group belongs to another installation or project, or its owner is unknown. */
const classifyForeign = (group: Group, evidence: RefEvidence | null, clock: SweepClock, policy: SweepPolicy): Verdict | null => {
  const listed = shown(group, clock)
  if (group.ref === null) return conclude('protected.labels-unreadable', [listed])
  if (!isRef(group.ref)) return conclude('foreign.malformed-ref', [listed])
  const installation = group.installation
  const other = installation !== null && installation !== policy.installation
  const tag = fact(
    'listing',
    clock.listingStartedAt,
    `its tag names installation ${installation ?? '(none)'}; this one is ${policy.installation}`,
  )
  const ledger = evidence?.ledger ?? null
  const isFormer = installation !== null && policy.own.former.includes(installation)
  if (isFormer || (ledger !== null && ledger.issuedAt < policy.own.heldSince)) return conclude('foreign.former-installation', [listed, tag])
  if (evidence === null || ledger === null) {
    if (other) return conclude('foreign.other-installation', [listed, tag])
    const unknown = fact('ledger', evidence?.readAt ?? clock.now, 'no project of this installation issued this ref')
    const verdict = conclude(unknownRefReason(group, policy), [listed, tag, unknown])
    const isRunning = verdict.reason === 'contradiction.unknown-ref-of-ours' && group.owner?.power !== 'stopped'
    const backstop = isRunning ? shownBackstop(group.owner, policy) : null
    return backstop === null ? verdict : { ...verdict, backstop }
  }
  if (other) {
    const recorded = group.members.some((member) => evidence.attempts.some((attempt) => isResourceOf(attempt, member)))
    return conclude(recorded ? 'contradiction.other-installation' : 'foreign.other-installation', [listed, tag])
  }
  if (ledger.project === policy.project) return null
  return conclude('held.other-project', [
    listed,
    fact('ledger', evidence.readAt, `issued to ${ledger.ownerName} of project ${ledger.project}`),
  ])
}

/** Detects a resource that this installation created after the latest start that this database records. */
const classifyEpoch = (group: Group, clock: SweepClock, { own }: SweepPolicy): Verdict | null => {
  for (const member of group.members) {
    const mac = own.verifyMac(member.tags, member.resource.scope)
    if (mac.kind !== 'valid' || mac.epoch <= own.epoch) continue
    const epochFact = fact(
      'listing',
      clock.listingStartedAt,
      `its signed tag names epoch ${mac.epoch}; the latest in this database is ${own.epoch}`,
    )
    return conclude('contradiction.newer-epoch', [shown(group, clock), epochFact])
  }
  return null
}

const describeInstance = (instance: InstanceEvidence, readAt: number): Fact =>
  fact('instance', readAt, `box record ${instance.id} is ${instance.state}${instance.gaveUpAt === null ? '' : ', retries exhausted'}`)

const describeBound = (attempt: AttemptEvidence, readAt: number): Fact =>
  fact(
    'attempt',
    readAt,
    `attempt ${attempt.number} recorded ${attempt.kind ?? 'a resource'} ${attempt.nativeId ?? '?'} (${attempt.immutableId ?? 'no immutable id'}) in ${attempt.location}`,
  )

const leaseReasonOf = (evidence: RefEvidence): 'held.live-lease' | 'held.retained' | null => {
  if (evidence.lease === null) return null
  if (isLive(evidence.lease.state)) return 'held.live-lease'
  return evidence.lease.retained ? 'held.retained' : null
}

/** Whether the instance's bound resource is being deleted. */
const isEnding = ({ instance, removals }: RefEvidence, bound: AttemptEvidence): boolean =>
  instance?.state === 'terminating' && instance.gaveUpAt === null && removals.some((one) => one.open && one.attemptId === bound.id)

/** Whether the group is the one that the bound attempt recorded, or its remains without the owner resource. */
const isBoundGroup = (group: Group, bound: AttemptEvidence): boolean =>
  group.owner !== null
    ? isResourceOf(bound, group.owner)
    : group.token === bound.token ||
      (bound.nativeId !== null && group.location === bound.location && group.outside.includes(bound.nativeId))

/** Classifies a group that an active instance uses. Null if the instance uses a different one. */
const classifyActive = (one: Case, instance: InstanceEvidence): Verdict | null => {
  const { group, evidence, listed } = one
  const bound = boundAttempt(evidence)
  const state = describeInstance(instance, evidence.readAt)
  if (!bound || bound.immutableId === null) return conclude('contradiction.no-provisioning-data', [listed, state])
  const facts = [listed, state, describeBound(bound, evidence.readAt)]
  if (group.owner !== null) {
    if (!isResourceOf(bound, group.owner)) return null
    return conclude(evidence.lease?.retained === true ? 'held.retained' : 'tracked.bound', facts)
  }
  if (!isBoundGroup(group, bound)) return null
  if (bound.nativeId !== null && group.location === bound.location && group.outside.includes(bound.nativeId))
    return conclude('tracked.attached', facts)
  // The group is part of a box that is in use, so it is no orphan until its owner resource is verified missing and its instance has ended
  // (I10).
  return group.members.every((member) => proveMember(member, evidence, one.policy).kind === 'proved')
    ? conclude('missing.owner', facts)
    : null
}

/** A blocked removal may stay half done indefinitely, so its progress is reported. */
const blockedFacts = ({ id, stoppedBy, bound, progress = [] }: RemovalEvidence, readAt: number): Fact[] => [
  fact('removal', readAt, `removal ${id} started and is now blocked by ${stoppedBy}`),
  ...(progress.length === 0 ? [] : [fact('removal', readAt, `${progress.length} of its ${bound.length} members are verified gone`)]),
]

/** The verdict if a create or a removal is in progress. */
const classifyInFlight = (one: Case): Verdict | null => {
  const { group, evidence, clock, policy, listed } = one
  const { instance } = evidence
  const openAttempts = evidence.attempts.filter((attempt) => attempt.outcome === 'open')
  const facts = instance === null ? [listed] : [listed, describeInstance(instance, evidence.readAt)]
  if (instance?.state === 'pending') {
    const newest = openAttempts.toSorted((a, b) => b.number - a.number)[0]
    const stuck = newest ? stuckAt(newest) : instance.changedAt + 2 * policy.attemptMs
    return clock.now >= stuck ? conclude('inFlight.stuck', facts) : conclude('inFlight.pending', facts, stuck)
  }
  const groupAttempt = evidence.attempts.find((attempt) => attempt.token === group.token)
  // The box's removal does not cover another attempt's machine, and a hold can keep it open for good.
  const boundId = instance?.boundAttemptId ?? groupAttempt?.id
  const isDuplicate = groupAttempt !== undefined && groupAttempt.id !== boundId
  if (instance?.state === 'terminating' && instance.gaveUpAt === null && !isDuplicate) return conclude('inFlight.terminating', facts)
  const ids = new Set(group.members.map((member) => member.resource.immutableId))
  const removal = evidence.removals.find(
    (candidate) =>
      candidate.open && (candidate.attemptId === groupAttempt?.id || candidate.bound.some((bound) => ids.has(bound.immutableId))),
  )
  // A guessed label blocks an orphan's removal indefinitely, so the verdict must show that it needs review.
  const protection = removal?.isOfOrphan ? classifyProtection(one) : null
  const guessedLabels = protection?.guessedLabels
  if (removal?.stoppedBy != null) {
    const held = conclude('protected.removal-held', [...facts, ...blockedFacts(removal, evidence.readAt)])
    const signs = protection?.reason === 'protected.hold' ? [] : signsOfGroup(group, evidence, { ...policy, now: clock.now })
    return { ...held, ...(guessedLabels && { guessedLabels }), signs: signs.map(({ code }) => code) }
  }
  if (protection && guessedLabels) return protection
  if (removal) return conclude('inFlight.removal-open', [...facts, fact('removal', evidence.readAt, `removal ${removal.id} is open`)])
  if (groupAttempt?.outcome === 'open' && clock.now < stuckAt(groupAttempt))
    return conclude(
      'inFlight.attempt-open',
      [...facts, fact('attempt', evidence.readAt, `attempt ${groupAttempt.number} is open`)],
      stuckAt(groupAttempt),
    )
  if (group.members.some((member) => member.existence === 'going')) return conclude('inFlight.going', facts)
  return null
}

interface Change {
  what: string
  source: FactSource
  at: number
}

/** The changes to the group's owner, newest last. Heartbeats and reads do not count. */
const changesOf = (one: Case): Change[] => {
  const { group, evidence, ledger } = one
  const { instance } = evidence
  const changes: Change[] = []
  const add = (what: string, source: FactSource, at: number | null | undefined): void => {
    if (at !== null && at !== undefined) changes.push({ what, source, at })
  }
  add('its box record ended', 'ledger', ledger.ownerClosedAt)
  // A manually deleted row leaves no end time, so only the ref's issue time is known.
  if (instance === null && ledger.ownerClosedAt === null) add('its ref was issued', 'ledger', ledger.issuedAt)
  add('its box record changed', 'instance', instance?.changedAt)
  add('its box was recorded as terminated', 'instance', instance?.terminatedAt)
  add('its removal exhausted its retries', 'instance', instance?.gaveUpAt)
  for (const attempt of evidence.attempts) {
    add(`attempt ${attempt.number} was opened`, 'attempt', attempt.openedAt)
    add(`attempt ${attempt.number} ended`, 'attempt', attempt.endedAt)
  }
  for (const member of group.members) add(`${member.resource.kind} ${member.resource.nativeId} was made`, 'listing', member.createdAt)
  return changes.toSorted((a, b) => a.at - b.at)
}

/** A change at or after the listing's start minus the margin may be newer than what the listing shows. */
const classifyMargin = (one: Case): Verdict | null => {
  const { clock, policy, evidence } = one
  const newest = changesOf(one).at(-1)
  if (!newest || newest.at < clock.listingStartedAt - policy.marginMs) return null
  const facts = [one.listed, { fact: newest.what, source: newest.source, at: newest.at }]
  if (evidence.instance) facts.push(describeInstance(evidence.instance, evidence.readAt))
  return conclude('settling.changed', facts, newest.at + policy.marginMs + 1)
}

const orphanReason = (instance: InstanceEvidence | null, bound: AttemptEvidence | undefined, policy: SweepPolicy): ReasonOf<'orphan'> => {
  if (instance === null) return 'orphan.owner-gone'
  if (instance.gaveUpAt !== null) return 'orphan.gave-up'
  if (!isActive(instance)) return 'orphan.owner-ended'
  return bound !== undefined && bound.scope !== policy.scope ? 'orphan.lives-elsewhere' : 'orphan.not-the-bound-one'
}

/** Names the lease, which a reader may otherwise take for the resource that is deleted. */
const orphanText = (reason: ReasonOf<'orphan'>, { lease }: RefEvidence, bound: AttemptEvidence | undefined): { text?: string } => {
  if (lease?.label === undefined || reason === 'orphan.owner-gone') return {}
  if (reason === 'orphan.owner-ended') return { text: `Left over from lease ${lease.label}, which has ended.` }
  if (reason === 'orphan.gave-up') return { text: `Left over from lease ${lease.label}, whose deletion retries are exhausted.` }
  const where = reason === 'orphan.lives-elsewhere' ? ' in another account' : ''
  return {
    text: `Duplicate left by a failed create. Lease ${lease.label} uses ${bound?.nativeId ?? 'another box'}${where}, which is not affected.`,
  }
}

/** Checks every reason not to call the group an orphan, in order, ending with ownership and protection. */
const classifyCandidate = (one: Case): Verdict => {
  const { group, evidence, ledger, inventory, clock, policy, listed } = one
  const { instance } = evidence
  const bound = boundAttempt(evidence)
  const state = instance
    ? describeInstance(instance, evidence.readAt)
    : fact('ledger', evidence.readAt, `its owner ${ledger.ownerName} (${ledger.ownerId}) is gone`)
  // Active instances were handled earlier. Here, a lease takes precedence over an instance that has ended (I10).
  const leaseReason = instance && isActive(instance) ? null : leaseReasonOf(evidence)
  // An expired lease stays live in its row until its removal succeeds, so a failing removal is not a contradiction.
  if (leaseReason === 'held.live-lease' && bound && isBoundGroup(group, bound) && isEnding(evidence, bound))
    return conclude('inFlight.terminating', [
      listed,
      state,
      fact('removal', evidence.readAt, 'its removal was requested and is being retried'),
    ])
  if (leaseReason !== null && bound && isBoundGroup(group, bound))
    return conclude(leaseReason, [listed, state, fact('lease', evidence.readAt, `lease ${evidence.lease?.id} is ${evidence.lease?.state}`)])
  const inFlight = classifyInFlight(one)
  if (inFlight) return inFlight
  if (group.inconsistent) return conclude('unseen.inconsistent', [listed])
  // A disk may belong to a live machine whose page of the listing failed.
  if (group.owner === null && completeCell(inventory, group.location, policy.ownerKind) === null)
    return conclude('unseen.owner-kind', [
      listed,
      fact('coverage', inventory.endedAt, `the listing of ${policy.ownerKind} in ${group.location} is incomplete`),
    ])
  const margin = classifyMargin(one)
  // A group that waits for a discard is protected however young it is, and its finding is urgent.
  if (margin && !awaitsDiscard(one)) return margin
  if (group.members.some((member) => member.labels === null)) return conclude('protected.labels-unreadable', [listed, state])
  if (group.members.some((member) => member.resource.scope !== policy.scope)) return conclude('contradiction.other-scope', [listed])
  if (group.members.some((member) => !policy.kinds.includes(member.resource.kind))) return conclude('contradiction.wrong-kind', [listed])
  if (group.shared) return conclude('contradiction.shared', [listed])
  const proofs = proveGroup(group, evidence, policy)
  if (!Array.isArray(proofs)) {
    const { kind, nativeId } = proofs.member.resource
    return conclude(proofs.reason, [
      listed,
      state,
      fact('listing', clock.listingStartedAt, `ownership of ${kind} ${nativeId} is not verified`),
    ])
  }
  if (policy.writesLabels && group.members.some(({ labels }) => labels !== null && lostOwnershipLabels(labels)))
    return conclude('protected.labels-unreadable', [listed, state])
  const protection = classifyProtection(one)
  if (protection) return protection
  const facts = [listed, state]
  if (bound) facts.push(describeBound(bound, evidence.readAt))
  for (const proof of proofs)
    facts.push(fact('attempt', evidence.readAt, `ownership of ${proof.kind} ${proof.immutableId} is verified by ${proofTexts[proof.by]}`))
  const reason = orphanReason(instance, bound, policy)
  const isNewer = evidence.attempts.some(({ token, keeping }) => token === group.token && keeping?.requested?.isNewerThanBackup)
  const text = isNewer
    ? { text: 'Newer than the restored backup, and a discard has approved its deletion.' }
    : orphanText(reason, evidence, bound)
  return { kind: 'orphan', reason, ...text, facts, until: null, proofs }
}

/** The timing of a backend that has left the account is unknown, so its attempts get at least the provider's. */
const policyFor = ({ attempts }: RefEvidence, policy: SweepPolicy): SweepPolicy => {
  if (attempts.every(({ backend }) => backend === undefined || policy.backends.includes(backend))) return policy
  const { marginMs, attemptMs } = policy.defaults
  return { ...policy, marginMs: Math.max(policy.marginMs, marginMs), attemptMs: Math.max(policy.attemptMs, attemptMs) }
}

/**
 * Only `orphan` can lead to a removal, and only after the quarantine, a plan and a fresh read.
 * @param evidence null if the ref cannot be looked up
 */
export const classifyGroup = (
  group: Group,
  evidence: RefEvidence | null,
  inventory: Inventory,
  clock: SweepClock,
  policy: SweepPolicy,
): Verdict => {
  const foreign = classifyForeign(group, evidence, clock, policy) ?? classifyEpoch(group, clock, policy)
  if (foreign) return foreign
  const known = evidence as RefEvidence
  const one: Case = {
    group,
    evidence: known,
    ledger: known.ledger as LedgerEvidence,
    inventory,
    clock,
    policy: policyFor(known, policy),
    listed: shown(group, clock),
  }
  if (known.instance && isActive(known.instance)) {
    const verdict = classifyActive(one, known.instance)
    if (verdict) return verdict
  }
  return classifyCandidate(policy.staysWhenStopped ? { ...one, group: asExisting(group) } : one)
}

/** False if the group must be checked again soon. */
export const isSettled = (verdict: Verdict): boolean => reasonOf(verdict.reason).settled
