/** Compares the fresh reads of a bound group with its baseline, its progress and its own delete calls. */
import { notVisibleYetText } from '../provision/absence.ts'
import { labelsHash as hashOf } from './fresh-protection.ts'
import { identityKey, isSameMember, memberNames, named, type Member } from './identity.ts'
import type { MemberState } from './member-state.ts'
import type { MissingMemberPolicy } from './missing-member.ts'
import type { Found } from './ownership.ts'
import { comparesLabels, type Removal } from './parse.ts'
import { withBaseline, type BoundMember } from './record.ts'
import type { MemberStates } from './steps.ts'
import { isMissing } from './stopped.ts'

export type MemberRead =
  /** Identity and ownership agree with the records. A missing field is one that the provider's reads do not show. */
  | {
      kind: 'present'
      labelsHash?: string | undefined
      attachedTo?: readonly string[] | undefined
      takesAlong?: readonly string[] | undefined
      /** The provider reports that it is being deleted. */
      going?: true
    }
  /** An exact not-found for the bound immutable id. */
  | { kind: 'absent'; proof: string }
  | { kind: 'unknown'; error: string }
  | { kind: 'contradiction'; why: string }

export interface GroupFacts {
  /** In deletion order. The other fields name them by `memberNames`. */
  members: readonly BoundMember[]
  progress: readonly string[]
  /** The members whose delete call was accepted or confirmed. */
  answered: ReadonlySet<string>
  /** The members whose absence an operator acknowledged, each with the name and reason. */
  acknowledged: ReadonlyMap<string, string>
  /** The members that stay by the keep rule. */
  saved?: ReadonlySet<string>
  /** The members that have been saved. Whoever wanted one may delete it. */
  labelled?: ReadonlySet<string>
  /** The kinds that detaching saves. The keep rule decides about such a member, so that a discard can delete it. */
  cascadeKinds?: readonly string[]
  /** The member whose deletion is being verified. */
  underWay?: string | undefined
  /** One for each remaining member. */
  reads: ReadonlyMap<string, MemberRead>
  onMissingMember: MissingMemberPolicy
}

export type GroupJudgement =
  /** These members exist although an operator acknowledged their absence. */
  | { kind: 'lapsed'; members: BoundMember[] }
  /** Verified gone, with a known cause. It is added to the progress before any further call. */
  | { kind: 'append'; member: BoundMember; proof: string }
  | { kind: 'failed'; member: BoundMember; error: string; contradiction: boolean }
  /** It differs from its baseline. */
  | { kind: 'changed'; member: BoundMember; why: string }
  /** Verified absent without a confirmed delete call. It is appended with its cause, and the removal continues. */
  | { kind: 'missing'; member: BoundMember }
  /** The same under `onMissingMember: stop`: the removal waits for an acknowledgement. */
  | { kind: 'unexplained'; members: BoundMember[] }
  | { kind: 'next'; member: BoundMember }
  /** Only saved members remain. */
  | { kind: 'saved'; member: BoundMember }
  /** Every member is in the progress. */
  | { kind: 'done' }

const memberRead = (removal: Removal, state: MemberState): MemberRead => {
  if (state.kind === 'absent') return state
  if (state.kind === 'invisible') return { kind: 'unknown', error: notVisibleYetText(state.until) }
  if (state.kind === 'failed')
    return state.contradiction ? { kind: 'contradiction', why: state.error } : { kind: 'unknown', error: state.error }
  const { existence, labels, attachedTo, takesAlong } = state.found
  // The labels of a resource that is being deleted may be unreadable already.
  if (existence !== 'exists') return { kind: 'present', attachedTo, takesAlong, going: true }
  const labelsHash = labels === undefined || !comparesLabels(removal) ? undefined : hashOf(labels)
  return { kind: 'present', attachedTo, takesAlong, labelsHash }
}

/** @param answered the `identityKey` of each member whose delete call the provider accepted */
export const groupFacts = (
  removal: Removal,
  states: MemberStates,
  answered: ReadonlySet<string> = new Set(),
  isSaved: (member: Member) => boolean = () => false,
): GroupFacts => {
  const { members, progress } = removal
  const nameOf = memberNames(members)
  const acknowledged = removal.acknowledged.flatMap((one) =>
    members.filter((member) => isMissing(one, member)).map((member) => [nameOf(member), `${one.by}: ${one.reason}`] as const),
  )
  const wasLabelled = (member: Member): boolean =>
    removal.attempt.companions.some((one) => one.isSaved === true && isSameMember(one.resource, member))
  const saved = new Set(members.filter((one) => isSaved(one) && !answered.has(identityKey(one))).map(nameOf))
  return {
    saved,
    labelled: new Set(members.filter(wasLabelled).map(nameOf)),
    cascadeKinds: removal.attempt.requested.cascadeKinds,
    members: withBaseline(members, removal.baseline),
    progress,
    answered: new Set(members.filter((one) => answered.has(identityKey(one))).map(nameOf)),
    acknowledged: new Map(acknowledged),
    underWay: removal.phase === 'verifying' ? members.map(nameOf).find((name) => !progress.includes(name) && !saved.has(name)) : undefined,
    reads: new Map(states.map(({ member, state }) => [nameOf(member), memberRead(removal, state)])),
    onMissingMember: removal.onMissingMember,
  }
}

/** The members that are deleted with `parent`, directly or through another, with the versions that were just read. */
export const cascadeOf = (states: MemberStates, parent: Found): { nativeId: string; version: string }[] => {
  const present = states.flatMap(({ state }) => (state.kind === 'present' ? [state.found] : []))
  const deleted = new Set([parent])
  for (const one of deleted) for (const other of present) if (one.takesAlong?.includes(other.resource.nativeId)) deleted.add(other)
  return [...deleted].slice(1).flatMap(({ resource, version }) => (version === undefined ? [] : [{ nativeId: resource.nativeId, version }]))
}

const nameIn = ({ members }: Pick<GroupFacts, 'members'>): ((member: BoundMember) => string) => memberNames(members)

const parentsOf = ({ members }: GroupFacts, member: BoundMember): BoundMember[] =>
  members.filter((other) => other.takesAlong?.includes(member.nativeId) === true)

/** This removal's call is deleting the member. One that still exists has not deleted its cascade. */
const isGoing = (facts: GroupFacts, parent: BoundMember): boolean => {
  const name = nameIn(facts)(parent)
  const read = facts.reads.get(name)
  return facts.answered.has(name) && (read?.kind === 'absent' || (read?.kind === 'present' && read.going === true))
}

/** The member may have gone with a parent whose deletion was just accepted but does not show yet. The next read decides. */
const awaitsParent = (facts: GroupFacts, member: BoundMember): boolean =>
  parentsOf(facts, member)
    .map(nameIn(facts))
    .some((parent) => parent === facts.underWay && facts.answered.has(parent) && facts.reads.get(parent)?.kind === 'present')

/**
 * Finds the cascades that differ from the baseline. Before its call, a parent's read shows its cascade. Once it is gone, a member that still
 * exists has left the cascade, unless the keep rule is waiting for that member. Only a current cascade explains an absence.
 * @returns the cascade of each parent that changed
 */
export const cascadesNow = (facts: GroupFacts): ReadonlyMap<string, readonly string[]> => {
  const nameOf = nameIn(facts)
  const existing = new Set(
    facts.members.flatMap((member) => {
      const read = facts.reads.get(nameOf(member))
      return read?.kind === 'present' && read.going !== true && !facts.saved?.has(nameOf(member)) ? [member.nativeId] : []
    }),
  )
  const now = new Map<string, readonly string[]>()
  for (const member of facts.members) {
    const { takesAlong } = member
    if (takesAlong === null) continue
    const name = nameOf(member)
    const read = facts.reads.get(name)
    const shown = read?.kind === 'present' && read.going !== true && !facts.answered.has(name) ? read.takesAlong : undefined
    const isGone = facts.progress.includes(name)
    const isMember = (id: string): boolean => takesAlong.includes(id) || facts.members.some(({ nativeId }) => nativeId === id)
    const cascade = (shown ?? takesAlong).filter((id) => isMember(id) && !(isGone && existing.has(id)))
    if (cascade.length !== takesAlong.length || cascade.some((id) => !takesAlong.includes(id))) now.set(name, cascade)
  }
  return now
}

const explained = (facts: GroupFacts, member: BoundMember, proof: string): string | null => {
  const nameOf = nameIn(facts)
  if (facts.answered.has(nameOf(member))) return proof
  const who = facts.acknowledged.get(nameOf(member))
  if (who !== undefined) return `${proof}; its absence was acknowledged by ${who}`
  const parent = parentsOf(facts, member).find((other) => facts.progress.includes(nameOf(other)) || isGoing(facts, other))
  if (facts.labelled?.has(nameOf(member))) return `${proof}; it had been saved, and Leasehold made no delete call for it`
  return parent === undefined ? null : `${proof}; deleted by cascade from ${named(parent)}`
}

/** A member that was bound without tags may get them late, but only those that another member was bound with. */
const hasBoundLabels = (member: BoundMember, read: MemberRead & { kind: 'present' }, members: readonly BoundMember[]): boolean => {
  const { labelsHash } = read
  if (labelsHash === undefined || member.labelsHash === null) return true
  const models = [member, ...(member.untagged ? members.filter((other) => !other.untagged) : [])]
  return models.some((one) => one.labelsHash === labelsHash)
}

/**
 * How a member differs from its baseline; null if it does not. It may lose an attachment only to a member that is in the progress. Its
 * cascade, and the detaching of a disk or address that was in one, are left to the keep rule.
 */
export const memberChange = (
  member: BoundMember,
  read: MemberRead & { kind: 'present' },
  facts: Pick<GroupFacts, 'members' | 'progress' | 'cascadeKinds'>,
): string | null => {
  if (!hasBoundLabels(member, read, facts.members)) return `the labels of ${named(member)} have changed`
  const { attachedTo: before } = member
  const { attachedTo: now } = read
  if (now === undefined || before === null) return null
  const added = now.find((id) => !before.includes(id))
  if (added !== undefined) return `${named(member)} is now attached to ${added}`
  if (facts.cascadeKinds?.includes(member.kind)) return null
  const isGone = (id: string): boolean => facts.members.some((one) => one.nativeId === id && facts.progress.includes(nameIn(facts)(one)))
  const lost = before.find((id) => !now.includes(id) && !isGone(id))
  return lost === undefined ? null : `${named(member)} is no longer attached to ${lost}`
}

/** Decides one step of a removal. In order: record an explained absence, stop on a doubt, handle other absences, delete the next member. */
export const judgeGroup = (facts: GroupFacts): GroupJudgement => {
  const nameOf = nameIn(facts)
  const survivors = facts.members.filter((member) => !facts.progress.includes(nameOf(member)))
  const [first] = survivors
  if (first === undefined) return { kind: 'done' }
  const seen = survivors.map((member) => ({
    member,
    read: facts.reads.get(nameOf(member)) ?? ({ kind: 'unknown', error: 'it was not read' } as const),
  }))
  const reappeared = seen.filter(({ member, read }) => read.kind === 'present' && facts.acknowledged.has(nameOf(member)))
  if (reappeared.length > 0) return { kind: 'lapsed', members: reappeared.map(({ member }) => member) }
  const missing: BoundMember[] = []
  for (const { member, read } of seen) {
    if (read.kind !== 'absent') continue
    const proof = explained(facts, member, read.proof)
    if (proof !== null) return { kind: 'append', member, proof }
    if (!awaitsParent(facts, member)) missing.push(member)
  }
  for (const { member, read } of seen) {
    if (read.kind === 'contradiction') return { kind: 'failed', member, error: `${named(member)}: ${read.why}`, contradiction: true }
    if (read.kind === 'unknown') return { kind: 'failed', member, error: `${named(member)}: ${read.error}`, contradiction: false }
  }
  if (missing[0]) {
    const stops = facts.onMissingMember === 'stop' && facts.members.length > 1
    return stops ? { kind: 'unexplained', members: missing } : { kind: 'missing', member: missing[0] }
  }
  // A member that is being deleted may release its attachments before it reads as gone.
  // Under `stop`, only a deletion that this removal requested explains that.
  const isGoingAnyway = (read: MemberRead): boolean =>
    facts.onMissingMember === 'continue' && read.kind === 'present' && read.going === true
  const leaving = seen.filter(({ member, read }) => nameOf(member) === facts.underWay || isGoingAnyway(read))
  const progress = [...facts.progress, ...leaving.map(({ member }) => nameOf(member))]
  const ending = seen.filter(({ member }) => !facts.saved?.has(nameOf(member)))
  for (const { member, read } of ending) {
    const why = read.kind === 'present' ? memberChange(member, read, { ...facts, progress }) : null
    if (why !== null) return { kind: 'changed', member, why }
  }
  const [next] = ending
  return next === undefined ? { kind: 'saved', member: first } : { kind: 'next', member: next.member }
}
