/**
 * From reserved to bound: the complete group is read afresh, and its whole identity is committed before the first deletion (leases R76, R77). What is no
 * whole group of its provider's topology is not touched.
 */
import { adoptedFrom, companionsOf } from '../../store/attempts.ts'
import { sha256 } from '../../lib/sha256.ts'
import { labelsHash, protectedNow } from '../../model/removal/fresh-protection.ts'
import type { Baseline } from '../../model/removal/group.ts'
import { memberNames, wholeKey } from '../../model/removal/member-key.ts'
import { goneBefore } from '../../model/removal/gone-before.ts'
import { isUntagged, maybeInternal, whyNotInternal } from '../../model/removal/internal-member.ts'
import { isFound, preflight, removalKind, resourceKey } from '../../model/removal/index.ts'
import { cascadeCause, unknownCause } from '../../model/removal/missing-member.ts'
import { isLapsed, missingText, type MissingMember } from '../../model/removal/stopped.ts'
import { inOrder, oneMember, requiredKinds, shapeOf, type Shape, type ShapeMember } from '../../model/removal/topology.ts'
import type { FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { removalsOfAttempt, type RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import type { RowLock } from '../pipeline.ts'
import { announceDiskWait, causeOf, policyOf, withCause } from './absence.ts'
import { applyHeld, type Proved } from './apply.ts'
import { inspectGroup } from './calls.ts'
import { applyDropped } from './giveup.ts'
import { allAbsent, protectionOf, readAll, unseenUntil, type Reads } from './group.ts'
import { namesOf, type RemovalWork } from './load.ts'
import { applyBound, type Binding } from './members.ts'
import { needsPerson } from './stop.ts'
import type { RemovalTools } from './tools.ts'
import { applyUnseen, tooYoungUntil } from './young.ts'
import { acknowledgedOf, identitiesOf, isRecordedCascade, isRecordedMachine, plannedOf, progressOf } from './row.ts'

/** Has what is taken back more than one member, as far as is known before anything is read? */
export const isGroup = (work: RemovalWork, provider: Provider): boolean =>
  plannedOf(work.removal).length > 1 ||
  work.attempt.members !== null ||
  (provider.inspect !== undefined && (provider.topology?.(work.config).order.length ?? 1) > 1)

interface Member extends ShapeMember {
  found: FoundResource
}

const memberOf = (found: FoundResource): Member => ({
  kind: found.resource.kind,
  nativeId: found.resource.nativeId,
  attachedTo: found.attachedTo ?? [],
  takesAlong: found.takesAlong ?? [],
  reportOnly: found.reportOnly ?? null,
  found,
})

const keysOf = (members: readonly Member[]): Set<string> => new Set(members.map(({ found }) => wholeKey(found.resource)))

/** What carried no tags got here as the owner's own, and in no other way. */
const isInternal = ({ found }: Member): boolean => isUntagged(found)

/** @param gone all members that are already gone; `before` are those among them that earlier removals verified */
const baselineOf = (members: readonly Member[], before: readonly ResourceIdentity[], gone: readonly ResourceIdentity[]): Baseline => {
  const nameOf = memberNames([...gone, ...members.map(({ found }) => found.resource)])
  return {
    boundAt: 0,
    ...(before.length === 0 ? {} : { before: before.map(nameOf) }),
    ...(members.some(isInternal) ? { untagged: members.filter(isInternal).map(({ found }) => nameOf(found.resource)) } : {}),
    members: members.map(({ found, attachedTo, takesAlong }) => ({
      immutableId: nameOf(found.resource),
      labelsHash: found.labels === undefined ? null : labelsHash(found.labels, sha256),
      attachedTo: found.attachedTo === undefined ? null : attachedTo,
      takesAlong: found.takesAlong === undefined ? null : takesAlong,
    })),
  }
}

/** Two facts, one of them fixed at creation: what the attempt recorded or a sweep proved, or the token that made it (I6). Null: it is ours. */
const notOurs = async (
  tools: RemovalTools,
  work: RemovalWork,
  known: ReadonlySet<string>,
  found: FoundResource,
): Promise<string | null> => {
  const { removal, attempt } = work
  const maker = adoptedFrom(attempt)
  const installation = maker ?? tools.installation
  // Another account has the same ids (leases R75).
  if (found.resource.scope !== removal.scope) return `it is in account ${found.resource.scope}, but the removal is for ${removal.scope}`
  const verdict = preflight(
    { resource: found.resource, ref: removal.ref, installation, attemptToken: attempt.token },
    found,
    found.existence === 'exists',
  )
  if (verdict.kind === 'contradiction') return verdict.why
  const forged = maker === null ? await tools.context.keyring.signatureProblem(found, attempt.mac_key) : null
  if (forged !== null) return forged
  if (known.has(wholeKey(found.resource)) || found.fixedAttemptToken === attempt.token) return null
  return 'no immutable attribute links it to the create attempt'
}

type Seen = { kind: 'all'; members: Member[] } | { kind: 'failed'; error: string; contradiction: string | null }

/** Everything that exists of the group now. Where the provider knows no groups, what is known is all there is. */
const lookAt = async (tools: RemovalTools, lock: RowLock, work: RemovalWork, provider: Provider, reads: Reads): Promise<Seen> => {
  const known = [...reads.values()]
  const present = known.flatMap(({ judged }) => (judged.kind === 'present' ? [judged.found] : []))
  const inspected = await inspectGroup(
    work,
    provider,
    known.map((one) => one.identity),
    lock.signal,
  )
  if (inspected?.kind === 'incomplete')
    return { kind: 'failed', error: `could not read the resource group: ${inspected.why}`, contradiction: null }
  const members = (inspected?.members ?? present).map(memberOf)
  const shown = keysOf(members)
  const lost = present.find(({ resource }) => !shown.has(wholeKey(resource)))
  if (lost)
    return {
      kind: 'failed',
      error: `${lost.resource.kind} ${lost.resource.nativeId} exists but is missing from its group`,
      contradiction: null,
    }
  const own = new Set([...known.map((one) => one.identity), ...companionsOf(work.attempt)].map(wholeKey))
  const topology = provider.topology?.(work.config)
  // Owners first, because other members may be proved only through a verified owner.
  const owners: FoundResource[] = []
  const rank = (one: Member): number => (isInternal(one) ? 2 : Number(one.kind !== provider.ownerKind))
  for (const { found } of members.toSorted((a, b) => rank(a) - rank(b))) {
    // A tagged member without a token of its own belongs to the verified owner that takes it along.
    if (found.fixedAttemptToken === null && owners.some((owner) => owner.takesAlong?.includes(found.resource.nativeId)))
      own.add(wholeKey(found.resource))
    const internal = maybeInternal(topology, found)
    const why = internal ? whyNotInternal(found, owners, work.attempt.token) : await notOurs(tools, work, own, found)
    if (!internal && found.resource.kind === provider.ownerKind) owners.push(found)
    if (why === null) continue
    const { kind, nativeId, location } = found.resource
    return {
      kind: 'failed',
      error: `group member ${kind} ${nativeId}: ${why}`,
      contradiction: resourceKey(work.removal.provider, location, nativeId),
    }
  }
  return { kind: 'all', members }
}

/** How the group differs from the one that the sweep planned to delete; null if it does not. */
const differsFromPlan = (planned: readonly ResourceIdentity[], members: readonly Member[], mayLack: boolean): string | null => {
  const then = new Set(planned.map(wholeKey))
  const now = keysOf(members)
  const added = members.find(({ found }) => !then.has(wholeKey(found.resource)))
  if (added) return `${added.kind} ${added.nativeId} was added to the group`
  const lost = mayLack ? undefined : planned.find((one) => !now.has(wholeKey(one)))
  return lost ? `group member ${lost.kind} ${lost.nativeId} is gone` : null
}

/** The members that the topology's `maybeUnlisted` adds to a sweep's plan. */
const unlistedOf = (work: RemovalWork, provider: Provider, members: readonly Member[]): ResourceIdentity[] => {
  const kinds = provider.topology?.(work.config).maybeUnlisted ?? []
  const recorded = new Set(companionsOf(work.attempt).map(wholeKey))
  const cascades = members.find(({ kind }) => kind === provider.ownerKind)?.takesAlong ?? []
  return members
    .filter(({ kind, nativeId, found }) => kinds.includes(kind) && cascades.includes(nativeId) && protectedNow(found) === null)
    .map(({ found }) => found.resource)
    .filter((resource) => recorded.has(wholeKey(resource)))
}

/** Does its provider show nothing of its group either? Where it knows no groups, what was read is all there is. */
export const nothingLeftOf = async (
  work: RemovalWork,
  provider: Provider,
  known: readonly ResourceIdentity[],
  signal: AbortSignal,
): Promise<boolean> => {
  const inspected = await inspectGroup(work, provider, known, signal)
  return inspected === undefined || (inspected.kind === 'complete' && inspected.members.length === 0)
}

const missingOf = (work: RemovalWork, provider: Provider, members: readonly Member[], shape: Shape, reads: Reads): MissingMember[] => {
  const kinds = shape.kind === 'incomplete' ? shape.missing : []
  const missing = kinds.map((kind): MissingMember => ({ kind, immutableId: null, nativeId: null }))
  // A row of the first version tells of nothing that was removed: also its owner must be there, or a person says why it is not (leases R90).
  if (work.removal.version !== 1 || members.some((one) => one.kind === provider.ownerKind)) return missing
  const owners = [...reads.values()].filter((one) => one.judged.kind === 'absent' && one.identity.kind === provider.ownerKind)
  return [
    ...owners.map(({ identity: { kind, immutableId, nativeId, location } }) => ({ kind, immutableId, nativeId, location })),
    ...missing,
  ]
}

/** What an earlier removal of this attempt proved gone, and what stays so: whatever is there again is no absence. */
const before = async (tools: RemovalTools, { removal }: RemovalWork, members: readonly Member[]): Promise<ResourceIdentity[]> => {
  const rows = await tools.context.store.read((session) => removalsOfAttempt(session, removal.attempt_id))
  const there = keysOf(members)
  const earlier = rows.filter((row) => row.id !== removal.id).map((row) => ({ bound: identitiesOf(row), progress: progressOf(row) }))
  return goneBefore(earlier).filter((one) => !there.has(wholeKey(one)))
}

interface Absence extends Proved {
  cause: string | null
}

/** The known members that are gone, each with its cause in the proof. */
const absencesIn = async (tools: RemovalTools, work: RemovalWork, provider: Provider, reads: Reads): Promise<Absence[]> => {
  const absences: Absence[] = []
  const machineIsGone = [...reads.values()].some((one) => one.judged.kind === 'absent' && isRecordedMachine(work.attempt, one.identity))
  for (const { identity, judged } of reads.values()) {
    if (judged.kind !== 'absent') continue
    const cascaded = machineIsGone && isRecordedCascade(work.attempt, identity)
    const cause = cascaded ? cascadeCause : await causeOf(tools.context.store, work, provider, identity, judged)
    absences.push({ work, identity, proof: withCause(judged.proof, cause), cause })
  }
  return absences
}

type Decision =
  | { kind: 'bind'; members: Member[]; before: ResourceIdentity[]; absent: Absence[]; absentKinds: string[] }
  /** It is not bound now, and this gives the row back. */
  | { kind: 'settle'; by: () => Promise<void> }

const settleBy = (by: () => Promise<void>): Decision => ({ kind: 'settle', by })

/** A read that failed, or what protects or changed something that a sweep found: the whole group waits, or is judged afresh. Null: nothing stands against it. */
const stoppedByReads = (tools: RemovalTools, lock: RowLock, work: RemovalWork, reads: Reads): Decision | null => {
  const { store } = tools.context
  for (const { identity, judged } of reads.values()) {
    if (judged.kind !== 'failed') continue
    const contradiction = judged.contradiction ? resourceKey(work.removal.provider, identity.location, identity.nativeId) : null
    return settleBy(() => tools.failed({ lock, work, error: judged.error, contradiction }))
  }
  const unseen = unseenUntil(reads)
  if (unseen !== null) return settleBy(() => store.write((tx) => applyUnseen(tx, lock, work, unseen)))
  const by = protectionOf(reads)
  if (by !== null) return settleBy(() => store.write((tx) => applyHeld(tx, lock, work, by)))
  for (const { judged } of reads.values()) {
    if (judged.kind !== 'present' || judged.changed === null) continue
    const { changed } = judged
    return settleBy(() => store.write((tx) => applyDropped(tx, lock, work, changed)))
  }
  return null
}

const decide = async (
  tools: RemovalTools,
  lock: RowLock,
  work: RemovalWork,
  provider: Provider,
  known: readonly ResourceIdentity[],
): Promise<Decision> => {
  const { store } = tools.context
  const found = isFound(work.removal.cause)
  const reads = await readAll(tools, work, provider, known, lock.signal)
  const stopped = stoppedByReads(tools, lock, work, reads)
  if (stopped !== null) return stopped
  // Companions may be invisible for as long as the machine, unless they were recorded and the machine is known to be terminated.
  const isTerminated = [...reads.values()].some(
    ({ identity, judged }) => judged.kind === 'absent' && judged.terminated !== undefined && isRecordedMachine(work.attempt, identity),
  )
  const young = !(isTerminated && work.attempt.members !== null) && (await tooYoungUntil(store, work, provider)) !== null
  const seen = await lookAt(tools, lock, work, provider, reads)
  if (seen.kind === 'failed') return settleBy(() => tools.failed({ lock, work, ...seen }))
  const { members } = seen
  if (members.length === 0 && young && isGroup(work, provider)) {
    const error = 'no member of the group is visible, but it is too new for that to prove absence'
    return settleBy(() => tools.failed({ lock, work, error, contradiction: null }))
  }
  const shown = keysOf(members)
  const absent = (await absencesIn(tools, work, provider, reads)).filter(({ identity }) => !shown.has(wholeKey(identity)))
  if (members.length === 0)
    return settleBy(async () => {
      // Nothing is left to delete, so only the absences are recorded.
      const empty = allAbsent(lock, work, reads)
      if (empty) await tools.finish({ ...empty, all: absent, proof: absent.at(-1)?.proof ?? empty.proof })
      tools.settle(work)
    })
  const drop = (why: string): Decision => settleBy(() => store.write((tx) => applyDropped(tx, lock, work, why)))
  const continues = policyOf(work) === 'continue'
  const differs = found ? differsFromPlan([...known, ...unlistedOf(work, provider, members)], members, continues) : null
  if (differs !== null) return drop(differs)

  const earlier = await before(tools, work, members)
  const there = members.map(({ found }) => found.resource)
  const said = acknowledgedOf(work.removal).filter((one) => !isLapsed(one, there))
  const topology = provider.topology?.(work.config)
  const accounted = [...said, ...earlier, ...(continues ? absent.map(({ identity }) => identity) : [])]
  // A young group may still gain companions, so it is not bound as incomplete.
  const lacks = (kind: string): boolean => ![...members, ...accounted].some((one) => one.kind === kind)
  const question = { entrance: found ? 'found' : 'ended', recorded: companionsOf(work.attempt) } as const
  const absentKinds = continues && !young && topology ? requiredKinds(topology, question).filter(lacks) : []
  const gone = [...accounted.map(({ kind, nativeId }) => ({ kind, nativeId })), ...absentKinds.map((kind) => ({ kind, nativeId: null }))]
  const shape: Shape<Member> = topology === undefined ? { kind: 'exact', members } : shapeOf(topology, members, { ...question, gone })
  const missing = missingOf(work, provider, members, shape, reads).filter((one) => !gone.some((other) => other.kind === one.kind))
  if (shape.kind === 'exact' && missing.length === 0) return { kind: 'bind', members: shape.members, before: earlier, absent, absentKinds }
  const why = shape.kind === 'exact' ? `the group is incomplete: ${missing.map(missingText).join(', ')} is gone` : shape.why
  if (found) return drop(why)
  if (shape.kind === 'refused' || shape.kind === 'blocked') return settleBy(() => store.write((tx) => needsPerson(tx, lock, work, why)))
  if (young) return settleBy(() => tools.failed({ lock, work, error: why, contradiction: null }))
  const code = work.removal.version === 1 ? 'unexplained-absence' : 'incomplete'
  const { sorted, ring } = inOrder(topology ?? oneMember(provider.ownerKind), members)
  const standing = [...sorted, ...ring].map(({ found: one }) => one.resource)
  return settleBy(() =>
    store.write((tx) => needsPerson(tx, lock, work, why, { code, missing, seen: { at: tx.now, there: standing, unknown: null } })),
  )
}

/** Under `continue`, absent members are bound too, so that a lone survivor is still compared with a baseline before it is deleted. */
const bindingOf = (work: RemovalWork, decision: Decision & { kind: 'bind' }): Binding => {
  const { members, before: earlier, absent, absentKinds } = decision
  const missing = policyOf(work) === 'continue' ? absent.map(({ identity }) => identity) : []
  const gone = [...new Map([...earlier, ...missing].map((one) => [wholeKey(one), one])).values()]
  const baseline = { ...baselineOf(members, earlier, gone), ...(absentKinds.length === 0 ? {} : { absentKinds }) }
  return { members: members.map(({ found }) => found.resource), before: gone, baseline, absent }
}

/** Someone may have deleted a leased machine to rescue its disks, so they wait one grace period unless the cause is known. */
const applyBinding = async (
  tx: Tx,
  { context }: RemovalTools,
  lock: RowLock,
  work: RemovalWork,
  diskKinds: readonly string[],
  decision: Decision & { kind: 'bind' },
): Promise<RemovalRow | undefined> => {
  const { removal, attempt } = work
  const binding = bindingOf(work, decision)
  const machine = decision.absent.find(({ identity }) => isRecordedMachine(attempt, identity))
  const wasLeased = removalKind({ cause: removal.cause, leaseId: removal.lease_id }) === 'ordered'
  if (machine === undefined || !wasLeased || policyOf(work) === 'stop') return applyBound(tx, lock, work, binding)
  const disks = machine.cause === unknownCause ? binding.members.filter(({ kind }) => diskKinds.includes(kind)) : []
  const disksUntil = disks.length === 0 ? null : tx.now + context.sweepSettings(removal.provider).graceMs.value
  const bound = await applyBound(tx, lock, work, { ...binding, baseline: { ...binding.baseline, vanished: { disksUntil } } })
  if (bound && disksUntil !== null) await announceDiskWait(tx, { ...work, removal: bound }, disks, disksUntil)
  return bound
}

/** @returns the removal once it is bound; undefined if this step ended otherwise and released the row */
export const bindGroup = async (
  tools: RemovalTools,
  lock: RowLock,
  work: RemovalWork,
  provider: Provider,
  known: readonly ResourceIdentity[],
): Promise<RemovalWork | undefined> => {
  const decision = await decide(tools, lock, work, provider, known)
  if (decision.kind === 'settle') {
    await decision.by()
    return undefined
  }
  const diskKinds = provider.topology?.(work.config).disks ?? []
  const bound = await tools.context.store.write((tx) => applyBinding(tx, tools, lock, work, diskKinds, decision))
  // From here on, a hold on any member stops the removal, including in this pass.
  return bound && { ...work, removal: bound, target: { ...work.target, resourceKeys: namesOf(bound, work.attempt) } }
}
