/** What a fresh read of one member means for its removal. */
import { absenceCountsFrom, unprovedUntil } from '../provision/absence.ts'
import { decideExpiry } from '../direct/expiry.ts'
import { changedSince } from './fresh-protection.ts'
import { identityKey, memberNames, type Member } from './identity.ts'
import { isUntagged, lacksOwnershipTags, whyOtherIdentity, type Found } from './ownership.ts'
import { comparesLabels, goesWithMachine, isAdoptedRemains, isMachine, type Removal } from './parse.ts'
import { withBaseline } from './record.ts'
import { tagProblemOf, type TagProblem } from './tags.ts'

/** Another resource that the read showed, and that disagrees with the records. */
export interface Contradiction {
  nativeId: string
  location: string
  why: string
}

export interface Absent {
  kind: 'absent'
  proof: string
  contradictions: Contradiction[]
  /** The provider still lists the resource as terminated. */
  terminated?: { reason: string | null; at?: number }
  /** The provider has hidden the resource instead of deleting it. */
  isHidden?: true
}

export type ReadResult =
  | Absent
  | { kind: 'present'; found: Found; contradictions: Contradiction[] }
  | { kind: 'replaced'; why: string }
  | { kind: 'unknown'; error: string }

/** Identity and ownership agree with the records. */
export interface Present {
  kind: 'present'
  found: Found
  contradictions: Contradiction[]
  /** Why the labels of a direct box no longer show it as expired. */
  protectedBy: string | null
  /** How an orphan differs from what the sweep saw. */
  changed: string | null
}

export type MemberState =
  | Absent
  | Present
  /** Not found, but too new for that to count before `until`. */
  | { kind: 'invisible'; until: number }
  | { kind: 'failed'; error: string; contradiction: boolean; replaced?: true }

/** A direct `cleanup` orders a removal because of the machine's expiry labels, so the fresh read must still show them as expired. */
const protectionOf = ({ cause, evidence, attempt }: Removal, found: Found): string | null => {
  if (cause !== 'expired' || !evidence?.direct || found.resource.kind !== attempt.machine?.kind) return null
  if (isAdoptedRemains(attempt.machine)) return null
  const { action, reason, why } = decideExpiry(found, evidence.direct.at)
  // A wake renews the labels while the box is still stopped.
  const isWaking = found.guard?.kind === 'ended' && (reason === 'not_expired' || reason === 'in_use')
  return isWaking || (action === 'skip' && found.existence === 'exists') ? `its labels (${why})` : null
}

const changeOf = ({ kind, evidence }: Removal, member: Member, found: Found): string | null => {
  const snapshots = kind === 'orphan' ? evidence?.found?.members : undefined
  const then = snapshots?.find((one) => one.nativeId === member.nativeId && one.kind === member.kind && one.location === member.location)
  return then ? changedSince(then, found) : null
}

const contradicted = (error: string): MemberState & { kind: 'failed' } => ({ kind: 'failed', error, contradiction: true })

/** Nobody can restore a lost signature, so the text of a lost tag names the command that knows the way out. */
export const refusalText = ({ instanceId }: Removal, { why, lost }: TagProblem): string =>
  lost.length === 0 ? why : `${why}, so it is not deleted automatically; "leasehold explain ${instanceId}" shows how to delete it`

const wasBoundUntagged = ({ baseline, members }: Removal, member: Member): boolean =>
  baseline?.untagged?.includes(memberNames(members)(member)) === true

/** A member that was bound without tags may stay so. Ownership tags that it has gained are checked, and other labels by `judgeGroup`. */
export const isStillUntagged = (removal: Removal, found: Found): boolean =>
  wasBoundUntagged(removal, found.resource) &&
  (found.existence !== 'exists' || (comparesLabels(removal) ? isUntagged : lacksOwnershipTags)(found))

/** Checks identity, ownership tags and signature (I6). An absence still needs `confirmAbsence`. */
export const classifyRead = (removal: Removal, member: Member, read: ReadResult, now: number): MemberState => {
  if (read.kind === 'absent') return read
  if (read.kind === 'unknown') return { kind: 'failed', error: `the fresh read failed: ${read.error}`, contradiction: false }
  if (read.kind === 'replaced') return { ...contradicted(`a different resource now has this name: ${read.why}`), replaced: true }
  const { found } = read
  const otherIdentity = whyOtherIdentity(member, found.resource)
  if (otherIdentity !== null) return { ...contradicted(otherIdentity), replaced: true }
  if (removal.machineVanished && isMachine(removal, member))
    return contradicted('the machine was reported gone and has reappeared, so nothing is deleted')
  const problem = isStillUntagged(removal, found) ? null : tagProblemOf(removal.attempt, found, now)
  const gained = wasBoundUntagged(removal, member) ? 'it had no tags when the removal began, and has some now: ' : ''
  if (problem !== null) return contradicted(gained + refusalText(removal, problem))
  return { ...read, protectedBy: protectionOf(removal, found), changed: changeOf(removal, member, found) }
}

/** When the provider's consistency window ends, in ms. An earlier not-found proves nothing (I5). */
export const absenceProvableAt = ({ attempt, members, evidence, openedAt }: Removal, visibilitySeconds: number): number => {
  const created = absenceCountsFrom({ deadlineAt: attempt.deadlineAt, knownAt: attempt.machine && openedAt }, visibilitySeconds)
  // A direct cleanup orders the removal after one not-found. The second must come a visibility window later.
  return members.length === 0 && evidence?.direct !== undefined ? Math.max(created, openedAt + visibilitySeconds * 1000) : created
}

export interface AbsenceChecks {
  /** The end of the consistency window, if it had not passed before the read. */
  windowEnd: number | null
  /** Why the account was not confirmed after the read. A not-found in another account proves nothing. */
  accountError: string | null
  /** The `identityKey` of each member whose delete call the provider accepted. */
  answered?: ReadonlySet<string>
  machine?: ReadResult
}

/** Whether a not-found counts. Inside the consistency window it needs a cause, for which the caller may first be asked to read more. */
export const confirmAbsence = (
  removal: Removal,
  member: Member,
  absent: Absent,
  checks: AbsenceChecks,
): MemberState | 'answered' | { kind: 'read'; machine: Member } => {
  const { accountError, answered, machine } = checks
  if (accountError !== null) return { kind: 'failed', error: accountError, contradiction: false }
  const cascades = goesWithMachine(removal, member)
  const until = unprovedUntil(absent, checks.windowEnd)
  if (until === null) return absent
  if (removal.machineVanished && (cascades || isMachine(removal, member))) return absent
  if (answered === undefined) return 'answered'
  const bound = withBaseline(removal.members, removal.baseline)
  // Accepted calls also delete their cascades, directly or through another member.
  const deleted = new Set(bound.filter((one) => answered.has(identityKey(one))).flatMap((one) => one.takesAlong ?? []))
  for (const id of deleted) for (const next of bound.find((one) => one.nativeId === id)?.takesAlong ?? []) deleted.add(next)
  if (answered.has(identityKey(member)) || deleted.has(member.nativeId)) return absent
  if (cascades && removal.attempt.machine !== null && machine === undefined) return { kind: 'read', machine: removal.attempt.machine }
  return machine?.kind === 'absent' && machine.terminated !== undefined ? absent : { kind: 'invisible', until }
}
