/**
 * One step of a removal of several members: a fresh read of every survivor, a judgement, and then at most one of these: an explained absence is appended to
 * the progress, the next member is called, or the end is recorded (leases R78-R84). Nothing is called in a pass that appended something.
 */
import { cascadesNow, judgeGroup, named, type BoundMember, type GroupFacts } from '../../model/removal/group.ts'
import { isFound, resourceKey } from '../../model/removal/index.ts'
import { wholeKey } from '../../model/removal/member-key.ts'
import { isMissing, missingText, type MissingMember } from '../../model/removal/stopped.ts'
import type { Contradiction, FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { answeredMembers } from '../../store/audit.ts'
import { stillLocked } from '../../store/due.ts'
import type { RemovalRow } from '../../store/removals.ts'
import { applyDiskWait, causeOf, policyOf, withCause } from './absence.ts'
import { applyHeld, applyPoll } from './apply.ts'
import { applyDropped } from './giveup.ts'
import type { Gone } from './gone.ts'
import { memberRead, type Judged } from './judge.ts'
import type { RemovalWork } from './load.ts'
import { applyLapsed, lapse } from './lapsed.ts'
import { applyCascades, applyProgress, currentMember } from './members.ts'
import { needsPerson } from './stop.ts'
import { applyUnseen, readJudged } from './young.ts'
import type { RemovalTools } from './tools.ts'
import { acknowledgedOf, baselineOf, boundMembers, identitiesOf, isRecordedMachine, machineVanished, namesIn, progressOf } from './row.ts'
import type { RowLock } from '../pipeline.ts'

/** By `wholeKey`. */
export type Reads = ReadonlyMap<string, { identity: ResourceIdentity; judged: Judged }>

/** Fresh, and all at once: one slow answer delays no other. */
export const readAll = async (
  tools: RemovalTools,
  work: RemovalWork,
  provider: Provider,
  identities: readonly ResourceIdentity[],
  signal: AbortSignal,
): Promise<Reads> => {
  const read = await Promise.all(
    identities.map(async (identity) => ({ identity, judged: await readJudged(tools, work, provider, identity, signal) })),
  )
  return new Map(read.map((one) => [wholeKey(one.identity), one]))
}

/** The label or option of any member protects all of them (leases R68). */
export const protectionOf = (reads: Reads): string | null => {
  for (const { judged, identity } of reads.values())
    if (judged.kind === 'present' && judged.protectedBy !== null) return `${identity.kind} ${identity.nativeId}: ${judged.protectedBy}`
  return null
}

/** ms: some of these are not found, and are too young for that to count before; null: none is. */
export const unseenUntil = (reads: Reads): number | null => {
  for (const { judged } of reads.values()) if (judged.kind === 'unseen') return judged.until
  return null
}

/** All of these are proved absent, by exact reads; undefined: not all are. */
export const allAbsent = (lock: RowLock, work: RemovalWork, reads: Reads): Gone | undefined => {
  const all: { identity: ResourceIdentity; proof: string }[] = []
  const contradictions: Contradiction[] = []
  for (const { identity, judged } of reads.values()) {
    if (judged.kind !== 'absent') return undefined
    all.push({ identity, proof: judged.proof })
    contradictions.push(...judged.contradictions)
  }
  const [first] = all
  return first && { lock, work, identity: first.identity, proof: all.at(-1)?.proof ?? first.proof, contradictions, all }
}

const underWay = (removal: RemovalRow): { underWay?: string } => {
  const member = currentMember(removal)
  return member === undefined ? {} : { underWay: namesIn(removal)(member) }
}

const takesSome = ({ takesAlong }: BoundMember): boolean => takesAlong !== null && takesAlong.length > 0

/** What goes with it, and what goes with that, each as it was read just now. */
const alongWith = (reads: Reads, taker: FoundResource): { nativeId: string; version: string }[] => {
  const found = [...reads.values()].flatMap(({ judged }) => (judged.kind === 'present' ? [judged.found] : []))
  const goes = new Set([taker])
  // A set that is added to while it is walked hands out the new ones too.
  for (const one of goes) for (const other of found) if (one.takesAlong?.includes(other.resource.nativeId) === true) goes.add(other)
  const along = [...goes].filter((one) => one !== taker)
  return along.flatMap(({ resource, version }) => (version === undefined ? [] : [{ nativeId: resource.nativeId, version }]))
}

const factsOf = async (tools: RemovalTools, work: RemovalWork, reads: Reads): Promise<GroupFacts> => {
  const { removal } = work
  const nameOf = namesIn(removal)
  const members = boundMembers(removal)
  const isAsked = [...reads.values()].some((one) => one.judged.kind === 'absent') || members.some(takesSome)
  const answered = isAsked ? await tools.context.store.read((session) => answeredMembers(session, removal.id)) : new Set<string>()
  return {
    members,
    progress: progressOf(removal),
    answered: new Set(members.filter((one) => answered.has(wholeKey(one))).map(nameOf)),
    ...(removal.state === 'verifying' && removal.accepted_at !== null ? underWay(removal) : {}),
    acknowledged: new Map(
      acknowledgedOf(removal).flatMap((one) =>
        members.filter((member) => isMissing(one, member)).map((member) => [nameOf(member), `${one.by}: ${one.reason}`]),
      ),
    ),
    reads: new Map([...reads.values()].map(({ identity, judged }) => [nameOf(identity), memberRead(judged)])),
    onMissingMember: policyOf(work),
  }
}

/** The name of a member that was verified gone is free, so another resource may have it by now. */
const allowingReuse = (reads: Reads): Reads => {
  const reused: Judged = { kind: 'absent', proof: 'its name now belongs to a different resource', contradictions: [] }
  return new Map(
    [...reads].map(([key, one]) => [key, one.judged.kind === 'failed' && one.judged.replaced ? { ...one, judged: reused } : one]),
  )
}

/** Finishes a removal whose members were all verified gone, if one more read of each confirms that. */
const clear = async (tools: RemovalTools, lock: RowLock, work: RemovalWork, provider: Provider): Promise<void> => {
  const { log, store } = tools.context
  const members = identitiesOf(work.removal)
  const fresh = await readAll(tools, work, provider, members, lock.signal)
  const reads = policyOf(work) === 'continue' ? allowingReuse(fresh) : fresh
  for (const { identity, judged } of reads.values()) {
    if (judged.kind === 'absent') continue
    if (judged.kind === 'unseen') return store.write((tx) => applyUnseen(tx, lock, work, judged.until))
    if (judged.kind === 'failed')
      return tools.failed({ lock, work, error: `${identity.kind} ${identity.nativeId}: ${judged.error}`, contradiction: null })
    log.warn(
      { removal: work.removal.id, member: identity.nativeId },
      'a resource that was verified gone has reappeared; the removal stays open',
    )
    await store.write(async (tx) => (await stillLocked(tx, 'removals', [lock])).size > 0 && lapse(tx, work, [identity]))
    const error = `${identity.kind} ${identity.nativeId} was verified gone and has reappeared, so the removal stays open`
    return tools.failed({ lock, work, error, contradiction: resourceKey(work.removal.provider, identity.location, identity.nativeId) })
  }
  const whole = allAbsent(lock, work, reads)
  if (whole) await tools.finish(whole)
  tools.settle(work)
}

const missingOf = ({ immutableId, nativeId, kind, location }: BoundMember): MissingMember => ({ immutableId, nativeId, kind, location })

export const stepGroup = async (tools: RemovalTools, lock: RowLock, work: RemovalWork, provider: Provider): Promise<void> => {
  const { context } = tools
  const { store } = context
  const { removal } = work
  const progress = new Set(progressOf(removal))
  const nameOf = namesIn(removal)
  // A vanished machine is read again before every step, in case it reappears.
  const isWatched = (one: ResourceIdentity): boolean => isRecordedMachine(work.attempt, one) && machineVanished(removal)
  const wanted = identitiesOf(removal).filter((one) => !progress.has(nameOf(one)) || isWatched(one))
  const reads = await readAll(tools, work, provider, wanted, lock.signal)
  for (const { identity, judged } of reads.values())
    if (judged.kind === 'failed' && isWatched(identity)) {
      const contradiction = judged.contradiction ? resourceKey(removal.provider, identity.location, identity.nativeId) : null
      return tools.failed({ lock, work, error: `${named(identity)}: ${judged.error}`, contradiction })
    }
  const unseen = unseenUntil(reads)
  if (unseen !== null) return store.write((tx) => applyUnseen(tx, lock, work, unseen))
  const facts = await factsOf(tools, work, reads)
  const cascades = cascadesNow(facts)
  // Record a cascade that no longer applies before any further call.
  if (cascades.size > 0) {
    await store.write((tx) => applyCascades(tx, lock, removal, cascades))
    context.signals.wake('remove')
    return
  }
  const verdict = judgeGroup(facts)
  const of = (member: BoundMember): { identity: ResourceIdentity; judged: Judged } => {
    const one = reads.get(wholeKey(member))
    if (!one) throw new Error(`removal ${removal.id} has no member ${wholeKey(member)}`)
    return one
  }
  // A protecting label holds the removal; any other change is evaluated below.
  const by = verdict.kind === 'changed' || verdict.kind === 'next' ? protectionOf(reads) : null
  if (by !== null) return store.write((tx) => applyHeld(tx, lock, work, by))
  switch (verdict.kind) {
    case 'done':
      return clear(tools, lock, work, provider)
    case 'lapsed':
      await store.write((tx) => applyLapsed(tx, lock, work, verdict.members))
      return context.signals.wake('remove')
    case 'append':
    case 'missing': {
      const { identity, judged } = of(verdict.member)
      if (judged.kind !== 'absent') throw new Error(`removal ${removal.id}: ${identity.nativeId} was not read as absent`)
      const proof =
        verdict.kind === 'append' ? verdict.proof : withCause(judged.proof, await causeOf(store, work, provider, identity, judged))
      await store.write((tx) => applyProgress(tx, { lock, work, identity, proof }))
      context.signals.wake('remove')
      return tools.settle(work)
    }
    case 'failed': {
      const { location, nativeId } = verdict.member
      const contradiction = verdict.contradiction ? resourceKey(removal.provider, location, nativeId) : null
      return tools.failed({ lock, work, error: verdict.error, contradiction })
    }
    case 'changed': {
      if (isFound(removal.cause)) return store.write((tx) => applyDropped(tx, lock, work, verdict.why))
      const { location, nativeId } = verdict.member
      const error = `the group changed after the removal began: ${verdict.why}`
      return tools.failed({ lock, work, error, contradiction: resourceKey(removal.provider, location, nativeId) })
    }
    case 'unexplained': {
      const missing = verdict.members.map(missingOf)
      const error = `${missing.map(missingText).join(', ')} of the group ${missing.length === 1 ? 'is' : 'are'} gone without a confirmed delete call, so the other members are not deleted`
      return store.write((tx) => needsPerson(tx, lock, work, error, { code: 'unexplained-absence', missing }))
    }
    case 'next': {
      const { identity, judged } = of(verdict.member)
      if (judged.kind !== 'present') throw new Error(`removal ${removal.id}: ${identity.nativeId} was not read`)
      const isDisk = provider.topology?.(work.config).disks?.includes(identity.kind) === true
      const until = (isDisk ? baselineOf(removal)?.vanished?.disksUntil : null) ?? null
      if (until !== null && until > (await store.now())) {
        await store.write((tx) => applyDiskWait(tx, lock, work, identity, until))
        return tools.settle(work)
      }
      const answer = await tools.take(lock, work, provider, identity, judged, undefined, alongWith(reads, judged.found))
      // The next pass verifies the deletion without sending a second call.
      if (answer?.kind === 'gone') {
        await store.write((tx) => applyPoll(tx, lock, work, 0))
        context.signals.wake('remove')
      }
    }
  }
}
