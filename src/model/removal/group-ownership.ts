/** The ownership check of a whole group (I6). A removal runs it before it binds the group, and `explain` and `discard` run it too. */
import { isLaunchedWith } from '../keeping/launch.ts'
import type { Discard, KeepingRecord } from '../keeping/record.ts'
import { identityKey, type Identity } from './identity.ts'
import { isUntagged, whyNotInternal, type Found } from './ownership.ts'
import { lostTagKey, tagProblemOf, type Creator, type TagProblem } from './tags.ts'

export interface OwnershipFacts {
  attempt: Creator & Pick<KeepingRecord, 'companions'> & { scope: string }
  /** The members whose identity is recorded, besides the attempt's companions. */
  known: readonly Identity[]
  group: readonly Found[]
  ownerKind: string
  /** The kinds that the provider may create without tags. */
  internalKinds: readonly string[]
  now: number
}

export interface OwnershipProblem extends TagProblem {
  member: Found
}

/** Each member needs matching tags, and an immutable link: a recorded identity, or the token that created it. Machines come first. */
export const findOwnershipProblems = ({ attempt, known, group, ownerKind, internalKinds, now }: OwnershipFacts): OwnershipProblem[] => {
  const recorded = new Set([...known, ...attempt.companions.map(({ resource }) => resource)].map(identityKey))
  // Other members may be verified only through a machine.
  const machines: Found[] = []
  const problemOf = (found: Found): TagProblem | null => {
    const { resource, fixedAttemptToken } = found
    const isRecorded = recorded.has(identityKey(resource))
    const unverified = (why: string | null): TagProblem | null => (why === null ? null : { why, lost: [] })
    // Another account may have the same ids.
    if (resource.scope !== attempt.scope) return unverified(`it is in account ${resource.scope}, but the removal is for ${attempt.scope}`)
    if (!isRecorded && internalKinds.includes(resource.kind) && isUntagged(found))
      return unverified(whyNotInternal(found, machines[0], attempt.token))
    // A tagged member without a token of its own belongs to the verified machine that it was launched with.
    const isLaunched = fixedAttemptToken === null && machines.some((one) => isLaunchedWith(one, found, attempt.companions, 'later'))
    const isLinked = isRecorded || isLaunched || fixedAttemptToken === attempt.token
    const problem = tagProblemOf(attempt, found, now)
    if (isLinked) return problem
    return unverified(problem?.why ?? 'no immutable attribute links it to the create attempt')
  }
  const rank = (one: Found): number => (one.resource.kind === ownerKind ? 0 : 1 + Number(isUntagged(one)))
  const problems: OwnershipProblem[] = []
  for (const member of group.toSorted((a, b) => rank(a) - rank(b))) {
    const problem = problemOf(member)
    if (problem !== null) problems.push({ ...problem, member })
    else if (member.resource.kind === ownerKind) machines.push(member)
  }
  return problems
}

export interface WaiverPlan {
  /** Members that have only lost tags, and whose create token matches. */
  waivable: OwnershipProblem[]
  /** What remains once those are waived. Any of these leaves only a manual deletion. */
  firm: OwnershipProblem[]
}

export const waiverKeys = (problems: readonly OwnershipProblem[]): string[] =>
  problems.flatMap(({ member, lost }) => lost.map((tag) => lostTagKey(member, tag)))

/** Which of a group's ownership problems a discard may waive, whatever was waived before. */
export const planWaiver = (facts: OwnershipFacts): WaiverPlan => {
  const problemsUnder = (discard: Discard | null): OwnershipProblem[] =>
    findOwnershipProblems({ ...facts, attempt: { ...facts.attempt, discard } })
  const waivable = problemsUnder(null).filter(({ member, lost }) => lost.length > 0 && member.fixedAttemptToken === facts.attempt.token)
  return { waivable, firm: problemsUnder({ signs: waiverKeys(waivable), until: Infinity }) }
}
