/**
 * What protects a managed group from deletion: a hold, a label, or a shape that its provider does not allow to be deleted. See
 * `verdict.ts`.
 */
import type { Fact, RefEvidence, RemovalEvidence } from './evidence.ts'
import type { ObservedResource } from './observed-resource.ts'
import { expiryLabel } from '../expiry-label.ts'
import { holdAmong, type HoldFacts } from '../removal/blocks.ts'
import { resourceKey } from '../removal/identity.ts'
import { goneBefore } from '../removal/progress.ts'
import type { Group } from './group.ts'
import { keepLabel } from '../keep.ts'
import { shapeOf, type Shape, type ShapeMember, type Topology } from '../removal/topology.ts'
import { conclude, fact, type Case, type Other, type Verdict } from './verdict-case.ts'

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

/**
 * Whether the group has exactly a shape that its provider allows to be deleted. Members whose deletion an earlier removal of the same
 * attempt verified do not count as missing, so that removal can be resumed.
 */
export const shapeOfGroup = (
  group: Group,
  evidence: RefEvidence | null,
  topology: Topology | undefined,
): Shape<ShapeMember & { seen: ObservedResource }> => {
  const members = group.members.map((seen) => ({
    kind: seen.resource.kind,
    nativeId: seen.resource.nativeId,
    attachedTo: seen.attachedTo,
    takesAlong: seen.takesAlong ?? [],
    reportOnly: seen.reportOnly,
    seen,
  }))
  // Without a topology, only the owner is deleted. Later sweeps find what was created with it.
  if (topology === undefined) return { kind: 'exact', members: group.owner ? members.filter((one) => one.seen === group.owner) : members }
  const attempt = evidence?.attempts.find((one) => one.token === group.token)
  const gone = goneBefore((evidence?.removals ?? []).filter((removal) => removal.attemptId === attempt?.id))
  return shapeOf(topology, members, { entrance: 'found', gone, recorded: attempt?.companions })
}

/** The attempt's latest removal that an operator closed without verification. */
const closedRemoval = ({ group, evidence }: Case): RemovalEvidence | undefined => {
  const groupAttempt = evidence.attempts.find((attempt) => attempt.token === group.token)
  const closed = evidence.removals.filter((removal) => removal.attemptId === groupAttempt?.id && removal.closed != null)
  return closed.toSorted((a, b) => (a.closed?.at ?? 0) - (b.closed?.at ?? 0)).at(-1)
}

/** Why the provider does not allow deleting the group in this shape. */
const whyNotInThisShape = (one: Case): { reason: Other; fact: string } | null => {
  const { group, evidence, policy } = one
  for (const { reportOnly, resource } of group.members)
    if (reportOnly !== null) return { reason: 'protected.report-only', fact: `${resource.kind} ${resource.nativeId}: ${reportOnly}` }
  if (group.outside.length > 0) return { reason: 'protected.attached-outside', fact: `attached to ${group.outside.join(', ')}` }
  const mixed = policy.topology?.sameLabels?.find((key) => new Set(group.members.map(({ labels }) => labels?.[key])).size > 1)
  if (mixed !== undefined) return { reason: 'protected.report-only', fact: `the members have different values of label ${mixed}` }
  const shape = shapeOfGroup(group, evidence, policy.topology)
  return shape.kind === 'exact' ? null : { reason: 'protected.report-only', fact: shape.why }
}

/** If an operator closed the group's removal, the verdict reports that, with who closed it and what to delete manually. */
const classifyShape = (one: Case): Verdict | null => {
  const { group, clock, listed } = one
  const why = whyNotInThisShape(one)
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

/** An expiry label on any member protects the group until that time. */
const classifyExpiry = ({ group, clock, listed }: Case): Verdict | null => {
  for (const { labels, createdAt, resource } of group.members) {
    const found = labels === null ? null : expiryLabel(labels, { createdAt, now: clock.now })
    if (found === null) continue
    const { label, until } = found
    const text = `${resource.kind} ${resource.nativeId}: label ${label}=${labels?.[label] ?? ''}`
    const how = until === null ? ', which is not a readable time' : ''
    return conclude('protected.expiry', [listed, fact('listing', clock.listingStartedAt, text + how)], until)
  }
  return null
}

/** The group's protection, if any. One protected member protects the whole group. */
export const classifyProtection = (one: Case): Verdict | null => {
  const { group, clock, listed } = one
  const hold = holdOn(one)
  if (hold) return conclude('protected.hold', [listed, fact('hold', clock.now, `hold ${hold.id} on ${hold.targetType} ${hold.targetId}`)])
  const factsAbout = (member: ObservedResource, text: string): Fact[] => [
    listed,
    fact('listing', clock.listingStartedAt, `${member.resource.kind} ${member.resource.nativeId}: ${text}`),
  ]
  for (const member of group.members) {
    const label = member.labels === null ? null : keepLabel(member.labels)
    if (label !== null) return conclude('protected.keep', factsAbout(member, `label ${label}=${member.labels?.[label] ?? ''}`))
  }
  const expiry = classifyExpiry(one)
  if (expiry !== null) return expiry
  // A fleet's box has no lease labels, so its lease's keep setting exists only in the database.
  const { lease, readAt } = one.evidence
  if (lease?.keep != null) return conclude('protected.keep', [listed, fact('lease', readAt, `its lease ${lease.id} has "${lease.keep}"`)])
  return classifyRecords(one) ?? classifyShape(one)
}
