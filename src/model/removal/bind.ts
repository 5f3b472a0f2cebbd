/** Binding: a whole group is read afresh, verified, and its members are recorded before the first deletion. */
import { withoutCopies } from '../keeping/launch.ts'
import { possibleSurvivors } from '../keeping/record.ts'
import type { Sign } from '../keeping/signs.ts'
import { labelsHash } from './fresh-protection.ts'
import { dropStep, presentAmong, signOn, signsOf, stopIfKept } from './kept.ts'
import type { Baseline } from './record.ts'
import { identityKey, memberNames, named, uniqueMembers, type Member } from './identity.ts'
import { cascadeCause, isUnexplained } from './missing-member.ts'
import { findOwnershipProblems } from './group-ownership.ts'
import { refusalText } from './member-state.ts'
import { isUntagged, type Found } from './ownership.ts'
import { goesWithMachine, isMachine, type Removal } from './parse.ts'
import { absentAmong, causeOf, fail, read, readCauses, waitIfInvisible, waitIfProtected, withCause } from './steps.ts'
import type { Facts, MemberStates, Proof, ProviderFacts, Step } from './steps.ts'
import { isLapsed, missingText, type MissingMember } from './stopped.ts'
import { lostTagKey } from './tags.ts'
import { inOrder, oneMember, requiredKinds, shapeOf, type Shape, type ShapeMember } from './topology.ts'

/** Whether the removal may have more than one member, as far as is known before any read. */
export const needsBinding = ({ planned, attempt }: Removal, provider: ProviderFacts): boolean =>
  planned.length > 1 || attempt.companions.length > 0 || (provider.inspects && (provider.topology?.order.length ?? 1) > 1)

const companionsOf = ({ attempt }: Removal): Member[] => attempt.companions.map((one) => one.resource)
const keysOf = (group: readonly Found[]): Set<string> => new Set(group.map(({ resource }) => identityKey(resource)))

const checkOwnership = (
  facts: Facts,
  { ownerKind, topology }: ProviderFacts,
  known: readonly Member[],
  group: readonly Found[],
): Step | null => {
  const { removal, now } = facts
  const [problem] = findOwnershipProblems({
    attempt: removal.attempt,
    known,
    group,
    ownerKind,
    internalKinds: topology?.internal ?? [],
    now,
  })
  if (problem === undefined) return null
  const { resource } = problem.member
  return fail(facts, `group member ${named(resource)}: ${refusalText(removal, problem)}`, resource)
}

/** How the group differs from the one that the sweep planned to delete; null if it does not. */
const differsFromPlan = (removal: Removal, provider: ProviderFacts, known: readonly Member[], group: readonly Found[]): string | null => {
  const recorded = new Set(companionsOf(removal).map(identityKey))
  const cascades = group.find(({ resource }) => resource.kind === provider.ownerKind)?.takesAlong ?? []
  const mayBeUnlisted = (found: Found): boolean =>
    provider.topology?.maybeUnlisted?.includes(found.resource.kind) === true &&
    cascades.includes(found.resource.nativeId) &&
    recorded.has(identityKey(found.resource))
  const [planned, present] = [new Set(known.map(identityKey)), keysOf(group)]
  const added = group.find((found) => !planned.has(identityKey(found.resource)) && !mayBeUnlisted(found))
  if (added) return `${named(added.resource)} was added to the group`
  const lost = removal.onMissingMember === 'continue' ? undefined : known.find((one) => !present.has(identityKey(one)))
  return lost ? `group member ${named(lost)} is gone` : null
}

/** A failed read, a sign or a changed orphan stops the whole group. Which attachments are foreign shows only once the group is read. */
const checkKnown = (facts: Facts, provider: ProviderFacts, states: MemberStates): Step | null => {
  for (const { member, state } of states) {
    if (state.kind !== 'failed') continue
    const why = member.kind === provider.ownerKind ? state.error : `group member ${named(member)}: ${state.error}`
    return fail(facts, why, state.contradiction && member)
  }
  const [changed] = states.flatMap(({ state }) => (state.kind === 'present' && state.changed !== null ? [state.changed] : []))
  const present = presentAmong(states)
  const unattached = present.map((found) => ({ ...found, attachedTo: [], leavesBehind: [] }))
  const signs = signsOf(facts, provider, unattached).filter(({ code }) => code !== 'foreign-cascade')
  const stop = waitIfInvisible(states) ?? waitIfProtected(states) ?? stopIfKept(facts, provider, present, signs)
  return stop ?? (changed === undefined ? null : dropStep(provider, present, changed))
}

type Absence = Proof & { cause: string | null }

export const decideBinding = (facts: Facts, provider: ProviderFacts, first: Member): Step => {
  const { removal, reads } = facts
  const states = reads.members
  if (states === undefined) return read('members', removal.planned.length > 0 ? removal.planned : [first, ...companionsOf(removal)])
  const stop = checkKnown(facts, provider, states)
  if (stop !== null) return stop
  const known = states.map(({ member }) => member)
  if (reads.group === undefined) return read('group', known)
  if (reads.group.error !== undefined) return fail(facts, `could not read the resource group: ${reads.group.error}`)
  const present = presentAmong(states)
  const recorded = new Set([...known, ...companionsOf(removal)].map(identityKey))
  const group = withoutCopies(reads.group.members ?? present, {
    ownerKind: provider.ownerKind,
    companions: removal.attempt.companions,
    isRecorded: ({ resource }) => recorded.has(identityKey(resource)),
  })
  const shown = keysOf(group)
  const lost = present.find(({ resource }) => !shown.has(identityKey(resource)))
  if (lost) return fail(facts, `${named(lost.resource)} exists but is missing from its group`)
  if (reads.goneEarlier === undefined) return read('goneEarlier')
  const signs = signsOf(facts, provider, group)
  const kept = stopIfKept(facts, provider, group, signs)
  if (kept !== null) return kept
  const unverified = checkOwnership(facts, provider, known, group)
  if (unverified !== null) return unverified

  const gone = absentAmong(states)
  const machine = gone.find(({ member }) => isMachine(removal, member))
  // Companions may be invisible for as long as the machine, unless they were recorded and the machine is known to be terminated.
  const isNew = reads.group.windowEnd !== null && !(machine?.state.terminated !== undefined && removal.attempt.companions.length > 0)
  if (group.length === 0 && isNew) return fail(facts, 'no member of the group is visible, but it is too new for that to prove absence')
  const causes = gone.length > 0 ? readCauses(facts) : null
  if (causes !== null) return causes
  const absent = gone
    .filter(({ member }) => !shown.has(identityKey(member)))
    .map(({ member, state }): Absence => {
      const cause = machine && goesWithMachine(removal, member) ? cascadeCause : causeOf(facts, member, state)
      return { identity: member, proof: withCause(state.proof, cause), cause }
    })
  const [one, ...others] = absent
  if (group.length === 0 && one)
    return { kind: 'finish', proofs: [one, ...others], contradictions: gone.flatMap(({ state }) => state.contradictions) }
  const differs = removal.kind === 'orphan' ? differsFromPlan(removal, provider, known, group) : null
  if (differs !== null) return { kind: 'drop', why: differs }
  const earlier = reads.goneEarlier.filter((member) => !shown.has(identityKey(member)))
  return checkShape(facts, provider, { group, earlier, absent, isNew, signs })
}

interface Survey {
  group: readonly Found[]
  earlier: Member[]
  absent: Absence[]
  isNew: boolean
  signs: readonly Sign[]
}

type Shaped = ShapeMember & { found: Found }

/** The group must fit the provider's topology, and every required member must be present or accounted for. */
const checkShape = (facts: Facts, { topology, ownerKind }: ProviderFacts, survey: Survey): Step => {
  const { removal } = facts
  const { group, earlier, absent, isNew } = survey
  const members = group.map((found): Shaped => {
    const { resource, reportOnly = null } = found
    // A saved member is not deleted, so it may be attached to anything.
    const attachedTo = signOn(survey.signs, resource) ? [] : (found.attachedTo ?? [])
    return { kind: resource.kind, nativeId: resource.nativeId, attachedTo, reportOnly, found }
  })
  const continues = removal.onMissingMember === 'continue'
  const acknowledged = removal.acknowledged.filter(
    (one) =>
      !isLapsed(
        one,
        group.map(({ resource }) => resource),
      ),
  )
  const accounted = [...acknowledged, ...earlier, ...(continues ? absent.map(({ identity }) => identity) : [])]
  const lacks = (kind: string): boolean => ![...members, ...accounted].some((one) => one.kind === kind)
  const question = {
    entrance: removal.kind === 'orphan' ? 'found' : 'ended',
    recorded: companionsOf(removal),
    mayBeIncomplete: removal.attempt.requested.isNewerThanBackup === true,
  } as const
  // A new group may still gain companions, so it is not bound as incomplete.
  const absentKinds = continues && !isNew && topology ? requiredKinds(topology, question).filter(lacks) : []
  const gone = [...accounted, ...absentKinds.map((kind) => ({ kind, nativeId: null }))]
  const survivors = removal.kind === 'orphan' ? possibleSurvivors(removal.attempt) : []
  const shape: Shape<Shaped> =
    topology === undefined ? { kind: 'exact', members } : shapeOf(topology, members, { ...question, gone, survivors })
  // A version 1 record has no history of calls, so its machine must exist or be acknowledged as missing.
  const needsMachine = removal.version === 1 && !members.some((one) => one.kind === ownerKind)
  const machines = needsMachine ? absent.map(({ identity }) => identity).filter(({ kind }) => kind === ownerKind) : []
  const missing: MissingMember[] = [
    ...machines.map(({ kind, immutableId, nativeId, location }) => ({ kind, immutableId, nativeId, location })),
    ...(shape.kind === 'incomplete' ? shape.missing : []).map((kind) => ({ kind, immutableId: null, nativeId: null })),
  ].filter((one) => !gone.some((other) => other.kind === one.kind))
  if (shape.kind === 'exact' && missing.length === 0) return binding(removal, topology?.disks ?? [], shape.members, survey, absentKinds)
  const why = shape.kind === 'exact' ? `the group is incomplete: ${missing.map(missingText).join(', ')} is gone` : shape.why
  if (removal.kind === 'orphan') return { kind: 'drop', why }
  if (shape.kind === 'refused' || shape.kind === 'blocked') return { kind: 'review', why }
  if (isNew) return fail(facts, why)
  const { sorted, ring } = inOrder(topology ?? oneMember(ownerKind), members)
  const seen = { at: facts.now, there: [...sorted, ...ring].map(({ found }) => found.resource), unknown: null }
  return { kind: 'review', why, stopped: { code: removal.version === 1 ? 'unexplained-absence' : 'incomplete', missing, seen } }
}

/** Under `continue`, absent members are bound too, so that a lone survivor is still compared with a baseline before it is deleted. */
const binding = (
  removal: Removal,
  diskKinds: readonly string[],
  sorted: Shaped[],
  { earlier, absent, signs }: Survey,
  absentKinds: string[],
): Step => {
  const continues = removal.onMissingMember === 'continue'
  const members = sorted.map(({ found }) => found.resource)
  const gone = uniqueMembers([...earlier, ...(continues ? absent.map(({ identity }) => identity) : [])])
  const nameOf = memberNames([...gone, ...members])
  // A member whose tags a discard has waived still needs that discard at every read.
  const isWaived = (found: Found): boolean => removal.attempt.discard?.signs.includes(lostTagKey(found, 'ref')) === true
  const untagged = sorted.filter(({ found }) => isUntagged(found) && !isWaived(found)).map(({ found }) => nameOf(found.resource))
  const leftBehind = sorted
    .flatMap(({ found }) => found.madeWith?.filter((id) => found.leavesBehind?.includes(id)) ?? [])
    .filter((id) => !members.some(({ nativeId }) => nativeId === id))
  const baseline: Baseline = {
    boundAt: 0,
    ...(earlier.length === 0 ? {} : { before: earlier.map(nameOf) }),
    ...(untagged.length === 0 ? {} : { untagged }),
    members: sorted.map(({ found }) => ({
      immutableId: nameOf(found.resource),
      labelsHash: found.labels === undefined ? null : labelsHash(found.labels),
      attachedTo: signOn(signs, found.resource) ? null : (found.attachedTo ?? null),
      takesAlong: found.takesAlong ?? null,
    })),
    ...(absentKinds.length === 0 ? {} : { absentKinds }),
    ...(leftBehind.length === 0 ? {} : { leftBehind }),
  }
  const vanished = removal.kind === 'leased' && continues ? absent.find(({ identity }) => isMachine(removal, identity)) : undefined
  const waitingDisks = vanished ? members.filter(({ kind }) => isUnexplained(vanished.cause) && diskKinds.includes(kind)) : null
  return { kind: 'record', what: 'binding', members, gone, baseline, absent, waitingDisks }
}
