/**
 * The removal state machine. `nextStep` returns one step, the engine performs it, and after a read it asks again.
 *
 * Only `decideDelete` returns a delete, after every check above it has passed, the keep rule (`kept.ts`) among them. The engine then commits an intent, which checks the row lock
 * and `blockedBy` once more (I3, I7, I10).
 */
import { hostReleaseBlockedBy } from '../host.ts'
import { classifyLookUp } from '../provision/index.ts'
import { deletesOrphans, type SweepMode } from '../settings/sweep.ts'
import type { Stop } from '../installation/stop.ts'
import { checkExhausted, confirmGone, verify } from './after-call.ts'
import { decideBinding, needsBinding } from './bind.ts'
import { blockedBy, type HoldFacts, type RemovalTarget } from './blocks.ts'
import { cascadeOf, cascadesNow, groupFacts, judgeGroup } from './group.ts'
import { isSameMember, memberNames, named, type Member } from './identity.ts'
import { dropStep, keepSaved, labelSaved, presentAmong, signOn, signsOf, stopIfKept } from './kept.ts'
import type { Present } from './member-state.ts'
import { keyMismatch } from './ownership.ts'
import { isMachine, type Removal } from './parse.ts'
import {
  causeOf,
  checkAccount,
  fail,
  finishIfAbsent,
  holdCommand,
  read,
  readCauses,
  waitIfInvisible,
  waitIfProtected,
  withCause,
} from './steps.ts'
import type { Facts, MemberStates, ProviderFacts, Step } from './steps.ts'
import { missingText } from './stopped.ts'

/** The sweep mode governs orphans, also in the middle of a plan. An ended lease's box is deleted in every mode. */
const modeBlock = ({ kind }: Removal, mode: SweepMode): string | null =>
  kind === 'orphan' && !deletesOrphans(mode) ? `mode ${mode}` : null

export const blockOf = (
  removal: Removal,
  { target, holds, frozenScopes }: { target: RemovalTarget; holds: readonly HoldFacts[]; frozenScopes: readonly (string | Stop)[] },
  mode: SweepMode,
): string | null => blockedBy(target, holds, frozenScopes) ?? modeBlock(removal, mode)

/** A call that was already accepted is still verified. */
export const lacksApproval = ({ removal, mode }: Facts): boolean =>
  mode === 'approve' && removal.kind === 'orphan' && removal.phase !== 'verifying' && removal.evidence?.found?.plan?.approval === undefined

export const nextStep = (facts: Facts): Step => {
  const { removal, provider, block, reads } = facts
  if (removal.phase === 'finished' || removal.phase === 'review') return { kind: 'none' }
  // Another replica, or this one after an upgrade, may be able to read the record.
  if (removal.phase === 'unreadable') return { kind: 'review', why: removal.why, recheckMs: 60_000 }
  if (removal.phase === 'exhausted') return checkExhausted(facts)
  if (facts.backendMissing && removal.kind === 'unleased')
    return { kind: 'give-up', why: `backend ${removal.backend} no longer exists`, isContradicted: false }
  if (provider === null) return { kind: 'wait', reason: 'no-provider' }

  // The credentials must reach the removal's own account. A blocked removal is not being tried, so it does not fail.
  const account = checkAccount(facts)
  if (account !== null) return account
  if (reads.account && block === null) return fail(facts, reads.account.why)

  // No hold, freeze, stop or sweep mode may apply.
  if (block !== null) return { kind: 'wait', reason: 'blocked', why: block }

  // A removal that began in delete mode returns to the sweeps, which ask for its approval.
  if (lacksApproval(facts)) return { kind: 'drop', why: 'sweeps are now in approve mode, and nobody approved this deletion' }

  // The removal, its create attempt and its members must agree.
  const mismatch = keyMismatch(removal, { attempt: removal.attempt, members: [...removal.members, ...removal.planned] })
  if (mismatch !== null) return { kind: 'review', why: `nothing was deleted: ${mismatch}` }

  // The members must be known. A group is bound as a whole before its first deletion; a single resource is bound by its intent.
  if (removal.members.length > 0) return decideMembers(facts, provider, removal.members)
  const first = removal.planned[0] ?? removal.attempt.machine ?? reads.machine
  if (first === undefined) return findMachine(facts, provider)
  return needsBinding(removal, provider) ? decideBinding(facts, provider, first) : decideMembers(facts, provider, [first])
}

/** The create's result was never recorded, so the machine is looked up by its ref. */
const findMachine = (facts: Facts, provider: ProviderFacts): Step => {
  const { lookup } = facts.reads
  if (lookup === undefined) return read('lookup')
  if ('error' in lookup) return fail(facts, lookup.error)
  const { attempt, ref } = facts.removal
  const machines = lookup.found.filter((one) => one.resource.kind === provider.ownerKind)
  const verdict = classifyLookUp(machines, attempt.token, ref, attempt.installation)
  if (verdict.kind === 'one') return { kind: 'record', what: 'machine', machine: verdict.candidate.resource }
  if (verdict.kind === 'contradiction') return { kind: 'review', why: verdict.why }
  if (lookup.windowEnd !== null) return { kind: 'wait', reason: 'invisible', until: lookup.windowEnd }
  return { kind: 'review', why: 'no resource id was recorded, and a lookup found nothing' }
}

/** Every remaining member must have a fresh read that verifies its identity and ownership (`classifyRead`), or its absence. */
const decideMembers = (facts: Facts, provider: ProviderFacts, members: readonly Member[]): Step => {
  const { removal, reads } = facts
  const nameOf = memberNames(members)
  const remains = (member: Member): boolean => !removal.progress.includes(nameOf(member))
  // A vanished machine is read again before every step, in case it reappears.
  const isWatched = (member: Member): boolean => removal.machineVanished && isMachine(removal, member)
  const states = reads.members
  if (states === undefined)
    return read(
      'members',
      members.filter((one) => remains(one) || isWatched(one)),
    )
  const isAlone = members.length === 1 && members.every(remains)
  for (const { member, state } of states)
    if (state.kind === 'failed' && (isAlone || isWatched(member)))
      return fail(facts, isAlone ? state.error : `${named(member)}: ${state.error}`, state.contradiction && member)
  return waitIfInvisible(states) ?? (isAlone ? decideAlone : decideGroup)(facts, provider, states)
}

const finishWithCauses = (facts: Facts, states: MemberStates): Step | null =>
  facts.removal.phase === 'verifying'
    ? finishIfAbsent(states)
    : (readCauses(facts) ?? finishIfAbsent(states, (member, state) => withCause(state.proof, causeOf(facts, member, state))))

/** A group of one has no baseline, and its exact not-found finishes the removal under either missing-member policy. */
const decideAlone = (facts: Facts, provider: ProviderFacts, states: MemberStates): Step => {
  const [only] = states
  if (only?.state.kind !== 'present') return finishWithCauses(facts, states) ?? unreachable(facts)
  const { member, state } = only
  const present = [state.found]
  const signs = signsOf(facts, provider, present)
  const kept = stopIfKept(facts, provider, present, signs)
  if (kept !== null) return kept
  return signOn(signs, member) ? keepSaved(facts, provider, present, signs) : decideDelete(facts, provider, member, state, null)
}

/** Every absence must be recorded, no sign may keep the group, and every member that is not saved must be as it was bound (`judgeGroup`). */
const decideGroup = (facts: Facts, provider: ProviderFacts, states: MemberStates): Step => {
  const { removal, reads, now } = facts
  const mayBeExplained =
    states.some(({ state }) => state.kind === 'absent') || removal.baseline?.members.some((one) => one.takesAlong?.length)
  if (mayBeExplained && reads.calls === undefined) return read('calls')
  const present = presentAmong(states)
  const signs = signsOf(facts, provider, present)
  const group = groupFacts(removal, states, reads.calls?.answered, (member) => signOn(signs, member) !== undefined)
  const cascades = cascadesNow(group)
  if (cascades.size > 0) return { kind: 'record', what: 'cascades', cascades }
  const verdict = judgeGroup(group)
  if (verdict.kind === 'done') return confirmGone(facts)
  if (verdict.kind === 'lapsed') return { kind: 'record', what: 'lapsed', members: verdict.members }
  if (verdict.kind === 'failed') return fail(facts, verdict.error, verdict.contradiction && verdict.member)
  if (verdict.kind === 'unexplained') {
    const missing = verdict.members.map(({ immutableId, nativeId, kind, location }) => ({ immutableId, nativeId, kind, location }))
    const why = `${missing.map(missingText).join(', ')} of the group ${missing.length === 1 ? 'is' : 'are'} gone without a confirmed delete call, so the other members are not deleted`
    return { kind: 'review', why, stopped: { code: 'unexplained-absence', missing } }
  }
  const { member, state } = states.find((one) => isSameMember(one.member, verdict.member)) ?? unreachable(facts)
  if (verdict.kind === 'append') return { kind: 'record', what: 'progress', identity: member, proof: verdict.proof }
  if (verdict.kind === 'missing' && state.kind === 'absent')
    return (
      readCauses(facts) ?? {
        kind: 'record',
        what: 'progress',
        identity: member,
        proof: withCause(state.proof, causeOf(facts, member, state)),
      }
    )
  const kept = waitIfProtected(states) ?? stopIfKept(facts, provider, present, signs)
  if (kept !== null) return kept
  // A changed orphan goes back to the sweeps. Any other removal keeps failing until the change is undone.
  if (verdict.kind === 'changed' && removal.kind === 'orphan') return dropStep(provider, present, verdict.why)
  if (verdict.kind === 'changed') return fail(facts, `the group changed after the removal began: ${verdict.why}`, member)
  if (verdict.kind === 'saved') return keepSaved(facts, provider, present, signs)
  if (verdict.kind !== 'next' || state.kind !== 'present') return unreachable(facts)
  const label = member.kind === provider.ownerKind && removal.phase !== 'verifying' ? labelSaved(facts, provider, present, signs) : null
  if (label !== null) return label

  // Someone may have deleted the machine to rescue its disks, so they wait one grace period.
  const until = provider.topology?.disks?.includes(member.kind) ? (removal.baseline?.vanished?.disksUntil ?? now) : now
  if (until > now) {
    const why = `the machine vanished for an unknown cause, so ${named(member)} is kept until ${new Date(until).toISOString()}. To keep it longer: ${holdCommand(removal.provider, member)}`
    return { kind: 'wait', reason: 'postponed', why, until }
  }
  return decideDelete(facts, provider, member, state, states)
}

/** @param group the fresh reads of the member's group; null if it is alone */
const decideDelete = (facts: Facts, provider: ProviderFacts, member: Member, state: Present, group: MemberStates | null): Step => {
  const { removal } = facts
  // An accepted call is not repeated until it counts as failed.
  if (removal.phase === 'verifying') return verify(facts, removal, member, state)
  // The host policy blocks only the call, so a host that was already released is still verified as gone.
  const isAutomaticHostRelease = member.kind === provider.hostKind && (removal.cause === 'host-idle' || removal.kind === 'orphan')
  const protection = state.protectedBy ?? (isAutomaticHostRelease ? hostReleaseBlockedBy(facts.hostPolicy) : null)
  const block = state.protectedBy ?? modeBlock(removal, facts.mode) ?? protection
  if (block !== null) return { kind: 'wait', reason: 'blocked', why: block, ...(block === protection ? { refusal: 'protected' } : {}) }
  if (state.changed !== null) return dropStep(provider, [state.found], state.changed)
  return { kind: 'delete', member, read: state, isAlone: group === null, along: cascadeOf(group ?? [], state.found) }
}

const unreachable = ({ removal }: Facts): never => {
  throw new Error(`the reads of ${removal.ref} do not match its members`)
}
