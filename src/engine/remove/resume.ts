/** An exhausted removal resumes as the same row, never as a second one. */
import type { Baseline } from '../../model/removal/record.ts'
import { identityKey, memberNames } from '../../model/removal/identity.ts'
import { baselineOf, boundMembers, goneOf, identitiesOf, namesIn, progressOf } from '../../model/removal/record.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import { answeredMembers } from '../../store/audit.ts'
import { appendEvents } from '../../store/events.ts'
import { markResumed } from '../../store/removal-writes.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { evidenceOf, requestEvent, type RemovalRequest } from './request.ts'

/**
 * Keeps the progress. The remaining members are now compared with what the latest sweep saw of them. A bound member that is neither gone nor
 * in that sweep's plan stays bound, and the removal stops at it.
 */
export const resumeRemoval = async (tx: Tx, row: RemovalRow, request: RemovalRequest): Promise<void> => {
  const { members, cause } = request
  const [bound, gone, seen] = [identitiesOf(row), new Set(goneOf(row).map(identityKey)), new Set(members?.map(identityKey))]
  const answered = bound.length > 1 ? await answeredMembers(tx, row.id) : []
  // A member that was deleted after the last read is not in the progress yet. It must stay bound until its absence is verified (I7).
  const isPartial = progressOf(row).length > 0 || (members !== undefined && [...answered].some((key) => !seen.has(key)))
  const identity = [...bound.filter((member) => gone.has(identityKey(member)) || !seen.has(identityKey(member))), ...(members ?? [])]
  const isResumed = await markResumed(tx, row, {
    cause,
    identity: isPartial ? JSON.stringify(identity) : null,
    progress: JSON.stringify(renamed(row, progressOf(row), identity)),
    baseline: isPartial ? JSON.stringify(rebased(row, request, identity)) : null,
    planned: members ? JSON.stringify(members) : null,
    evidence: evidenceOf(request),
  })
  if (isResumed) await appendEvents(tx, [requestEvent(tx, 'removal.continued', request, row.identity)])
}

/** Translates member names to the new list, in which another member may share an id. */
const renamed = (row: RemovalRow, names: readonly string[], identity: readonly ResourceIdentity[]): string[] => {
  const before = new Map(identitiesOf(row).map((member) => [namesIn(row)(member), member]))
  const nameOf = memberNames(identity)
  return names.map((name) => {
    const member = before.get(name)
    return member === undefined ? name : nameOf(member)
  })
}

/** The remaining members as the new quarantine saw them, and the others as they were bound. */
const rebased = (row: RemovalRow, { found }: RemovalRequest, identity: readonly ResourceIdentity[]): Baseline => {
  const before = new Map(boundMembers(row).map((member) => [identityKey(member), member]))
  const nameOf = memberNames(identity)
  const { boundAt = 0, before: earlier, untagged } = baselineOf(row) ?? {}
  return {
    boundAt,
    ...(earlier === undefined ? {} : { before: renamed(row, earlier, identity) }),
    ...(untagged === undefined ? {} : { untagged: renamed(row, untagged, identity) }),
    members: identity.map((member) => {
      const { location, kind, nativeId } = member
      const then = found?.members?.find((one) => one.location === location && one.kind === kind && one.nativeId === nativeId)
      const was = before.get(identityKey(member))
      return {
        immutableId: nameOf(member),
        labelsHash: then?.labelsHash ?? was?.labelsHash ?? null,
        attachedTo: then?.attachedTo ?? was?.attachedTo ?? null,
        takesAlong: was?.takesAlong ?? (then ? [] : null),
      }
    }),
  }
}
