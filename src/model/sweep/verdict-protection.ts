/**
 * What protects a managed group from deletion: a sign of the keep rule, or a shape that its provider does not allow to be deleted. See
 * `verdict.ts`.
 */
import { redact } from '../../lib/redact.ts'
import type { Fact, RefEvidence, RemovalEvidence } from './evidence.ts'
import type { ObservedResource } from './observed-resource.ts'
import { possibleSurvivors } from '../keeping/record.ts'
import { findSigns } from '../keeping/rule.ts'
import { idOfSign, signsWith, signText, type Sign, type SignCode } from '../keeping/signs.ts'
import { holdAmong, type HoldFacts } from '../removal/blocks.ts'
import { resourceKey } from '../removal/identity.ts'
import { goneBefore } from '../removal/progress.ts'
import type { Group } from './group.ts'
import { ownerAndDeadline } from './newer.ts'
import { shapeOf, type Shape, type ShapeMember, type Topology } from '../removal/topology.ts'
import { conclude, fact, type Case, type Other, type Verdict } from './verdict-case.ts'
import { keepOfLease } from '../labels/policy.ts'
import { keepsOrphanExplicitly } from '../reports/disposition.ts'

const holdOn = ({ group, evidence, ledger, policy }: Case): HoldFacts | undefined =>
  policy.holds.length === 0
    ? undefined
    : holdAmong(policy.holds, {
        resourceKeys: group.members.map(({ resource }) => resourceKey(policy.provider, resource.location, resource.nativeId)),
        instanceId: evidence.instance?.id ?? ledger.ownerId,
        leaseId: evidence.lease?.id,
        project: ledger.project,
        scope: policy.scope,
      })

/** A saved member is not deleted, so it may be attached to anything. */
const isSaved = (signs: readonly Sign[], { resource }: ObservedResource): boolean =>
  signsWith(signs, 'member').some(({ member }) => member?.kind === resource.kind && member.nativeId === resource.nativeId)

export interface SignBasis {
  ownerKind: string
  topology?: Topology | undefined
  policyLabels?: readonly string[] | undefined
  now: number
}

/** The keep rule's answer for a listed group. */
export const signsOfGroup = (group: Group, evidence: RefEvidence | null, facts: SignBasis): Sign[] => {
  const {
    requested,
    companions = [],
    power = null,
    discard = null,
  } = evidence?.attempts.find((one) => one.token === group.token)?.keeping ?? {}
  return findSigns({
    members: group.members,
    goneIds: [],
    ownerKind: facts.ownerKind,
    requested: requested ?? { keepLabels: [], cascadeKinds: facts.topology?.cascadeKinds ?? [] },
    companions,
    power,
    discard,
    policyLabels: facts.policyLabels,
    block: null,
    isRetained: false,
    standing: 'orphan',
    now: facts.now,
  })
}

/**
 * Whether the group has exactly a shape that its provider allows to be deleted. Members whose deletion an earlier removal of the same
 * attempt verified do not count as missing, so that removal can be resumed.
 */
export const shapeOfGroup = (
  group: Group,
  evidence: RefEvidence | null,
  topology: Topology | undefined,
  signs: readonly Sign[] = [],
): Shape<ShapeMember & { seen: ObservedResource }> => {
  const members = group.members.map((seen) => ({
    kind: seen.resource.kind,
    nativeId: seen.resource.nativeId,
    attachedTo: isSaved(signs, seen) ? [] : seen.attachedTo,
    reportOnly: seen.reportOnly,
    seen,
  }))
  // Without a topology, only the owner is deleted. Later sweeps find what was created with it.
  if (topology === undefined) return { kind: 'exact', members: group.owner ? members.filter((one) => one.seen === group.owner) : members }
  const attempt = evidence?.attempts.find((one) => one.token === group.token)
  const gone = goneBefore((evidence?.removals ?? []).filter((removal) => removal.attemptId === attempt?.id))
  const survivors = attempt?.keeping ? possibleSurvivors(attempt.keeping) : []
  const mayBeIncomplete = attempt?.keeping?.requested?.isNewerThanBackup === true
  return shapeOf(topology, members, { entrance: 'found', gone, recorded: attempt?.companions, survivors, mayBeIncomplete })
}

/** The attempt's latest removal that an operator closed without verification. */
const closedRemoval = ({ group, evidence }: Case): RemovalEvidence | undefined => {
  const groupAttempt = evidence.attempts.find((attempt) => attempt.token === group.token)
  const closed = evidence.removals.filter((removal) => removal.attemptId === groupAttempt?.id && removal.closed != null)
  return closed.toSorted((a, b) => (a.closed?.at ?? 0) - (b.closed?.at ?? 0)).at(-1)
}

/** Why the provider does not allow deleting the group in this shape. */
const whyNotInThisShape = (one: Case, signs: readonly Sign[]): { reason: Other; fact: string } | null => {
  const { group, evidence, policy } = one
  const stopping = signsWith(signs, 'group', 'doubt')
  const outside = group.outside.filter((id) => group.members.some((member) => member.attachedTo.includes(id) && !isSaved(signs, member)))
  const sign = stopping.find(({ code }) => code === 'report-only') ?? (outside.length > 0 ? undefined : stopping[0])
  if (sign) return { reason: 'protected.report-only', fact: signText(sign) }
  if (outside.length > 0) return { reason: 'protected.attached-outside', fact: `attached to ${outside.join(', ')}` }
  const mixed = policy.topology?.sameLabels?.find((key) => new Set(group.members.map(({ labels }) => labels?.[key])).size > 1)
  if (mixed !== undefined) return { reason: 'protected.report-only', fact: `the members have different values of label ${mixed}` }
  const shape = shapeOfGroup(group, evidence, policy.topology, signs)
  return shape.kind === 'exact' ? null : { reason: 'protected.report-only', fact: shape.why }
}

/** If an operator closed the group's removal, the verdict reports that, with who closed it and what to delete manually. */
const classifyShape = (one: Case, signs: readonly Sign[]): Verdict | null => {
  const { group, clock, listed } = one
  const why = whyNotInThisShape(one, signs)
  if (why === null) return null
  const shape = fact('listing', clock.listingStartedAt, why.fact)
  const removal = closedRemoval(one)
  if (removal?.closed == null) return conclude(why.reason, [listed, shape])
  const { by, reason, at } = removal.closed
  const left = group.members.map(({ resource }) => `${resource.kind} ${resource.nativeId} in ${resource.location}`).join(', ')
  return conclude('protected.removal-closed', [
    listed,
    fact('removal', at, `removal ${removal.id} was closed by ${by}: ${reason}`),
    shape,
    fact('listing', clock.listingStartedAt, `delete manually: ${left}`),
  ])
}

/** An unreadable record of any of the attempt's removals protects the group, whatever that removal's state. */
const classifyRecords = ({ group, evidence, listed }: Case): Verdict | null => {
  const groupAttempt = evidence.attempts.find((attempt) => attempt.token === group.token)
  const broken = evidence.removals.find((removal) => removal.attemptId === groupAttempt?.id && removal.unreadable != null)
  if (broken === undefined) return null
  return conclude('protected.removal-unreadable', [listed, fact('removal', evidence.readAt, `removal ${broken.id}: ${broken.unreadable}`)])
}

const holdFact = ({ id, targetType, targetId }: HoldFacts, now: number): Fact =>
  fact('hold', now, `hold ${id} on ${targetType} ${targetId}`)

/** Whether the group is newer than a restored backup, and no discard covers it. */
export const awaitsDiscard = ({ group, evidence, policy, clock }: Case): boolean =>
  signsOfGroup(group, evidence, { ...policy, now: clock.now }).some(({ code }) => code === 'newer-than-backup')

/** Null if a label or flag keeps the whole group: advice to discard it would override that too. */
const classifyNewer = ({ group, policy, clock, listed }: Case, signs: readonly Sign[], hold: HoldFacts | undefined): Verdict | null => {
  const doubts = signs.filter(({ code }) => code === 'newer-than-backup')
  if (doubts[0] === undefined || signsWith(signs, 'group').length > 0) return null
  const ids = group.owner ? [group.owner.resource.nativeId] : doubts.flatMap((sign) => idOfSign(sign) ?? [])
  const discardKeys = ids.map((id) => resourceKey(policy.provider, group.location, id))
  const discard = `"leasehold discard ${discardKeys.join(' ')} --reason TEXT"`
  const steps = hold
    ? `Hold ${hold.id} protects it. Once it is unused, remove the hold and run ${discard}.`
    : `To keep it, run "leasehold hold add ${discardKeys[0]} --reason TEXT". Once it is unused, run ${discard}.`
  const text = `Newer than the restored backup, and may still be in use (${redact(ownerAndDeadline(group, policy))}). ${steps}`
  const facts = [listed, fact('attempt', clock.now, signText(doubts[0])), ...(hold ? [holdFact(hold, clock.now)] : [])]
  return { ...conclude('protected.newer-than-backup', facts), text, discardKeys }
}

/** @param discardKeys empty if the label is only in the records, where no discard overrides it */
const withGuess = (verdict: Verdict, labels: readonly string[], discardKeys: readonly string[]): Verdict => {
  const guessedLabels = [...new Set(labels)].map((label) => redact(label))
  const subject = guessedLabels.length === 1 ? 'The label' : 'The labels'
  return { ...verdict, text: `${subject} ${guessedLabels.join(', ')} may be meant to keep this orphan.`, guessedLabels, discardKeys }
}

const protectedBy = ({ group, policy, clock, listed }: Case, reason: Other, sign: Sign, signs: readonly Sign[]): Verdict => {
  const cause = fact('listing', clock.listingStartedAt, signText(sign))
  const verdict = { ...conclude(reason, [listed, cause], sign.until ?? null), signs: [...new Set(signs.map(({ code }) => code))] }
  if (sign.guessedLabel === undefined || keepsOrphanExplicitly(verdict.signs)) return verdict
  const guesses = signs.filter(({ guessedLabel }) => guessedLabel !== undefined)
  const labels = guesses.flatMap(({ guessedLabel }) => guessedLabel ?? [])
  const keys = new Set(guesses.map((one) => resourceKey(policy.provider, group.location, idOfSign(one) ?? '')))
  return withGuess(verdict, labels, [...keys])
}

/** A fleet's box has no lease labels, so its lease's keep setting exists only in the database. */
const classifyLease = ({ evidence: { lease, readAt }, policy, listed }: Case, signs: readonly Sign[]): Verdict | null => {
  const labels = lease?.keepLabels ?? {}
  const key = keepOfLease(labels, policy.policyLabels)
  if (lease === null || key === null) return null
  const verdict = conclude('protected.keep', [listed, fact('lease', readAt, `its lease ${lease.id} has "${key}"`)])
  return withGuess({ ...verdict, signs: signs.map(({ code }) => code) }, [`${key}=${labels[key] ?? ''}`], [])
}

/** The verdict of each sign that has its own, in order. The others are reported with the group's shape. */
const reasons: readonly (readonly [SignCode, Other])[] = [
  ['keep-label', 'protected.keep'],
  ['keep-annotation', 'protected.keep'],
  ['possible-keep-label', 'protected.keep'],
  ['expiry-label', 'protected.expiry'],
  ['protection', 'protected.provider'],
  ['used-elsewhere', 'protected.attached-outside'],
]

/** The group's protection, if any. A group with a saved member is still an orphan if it has others, and its removal keeps that member. */
export const classifyProtection = (one: Case): Verdict | null => {
  const { group, evidence, policy, clock, listed } = one
  const hold = holdOn(one)
  const signs = signsOfGroup(group, evidence, { ...policy, now: clock.now })
  const newer = classifyNewer(one, signs, hold)
  if (newer) return newer
  if (hold) return conclude('protected.hold', [listed, holdFact(hold, clock.now)])
  for (const [code, reason] of reasons) {
    // Of several expiry labels the latest counts, and an unreadable one never ends.
    const [sign] = signs.filter((other) => other.code === code).toSorted((a, b) => (b.until ?? Infinity) - (a.until ?? Infinity) || 0)
    if (sign) return protectedBy(one, reason, sign, signs)
  }
  const byLease = classifyLease(one, signs)
  if (byLease) return byLease
  const [saved] = signsWith(signs, 'member')
  if (saved && group.members.every((member) => isSaved(signs, member)))
    return protectedBy(one, 'protected.saved', saved, signsWith(signs, 'member'))
  return classifyRecords(one) ?? classifyShape(one, signs)
}
