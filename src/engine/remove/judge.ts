/** What a fresh read, or an answer, says of one resource of a removal. */
import { decideDirect } from '../../model/direct/table.ts'
import { adoptedFrom } from '../../store/attempts.ts'
import { sha256 } from '../../lib/sha256.ts'
import { changedSince, labelsHash, protectedNow } from '../../model/removal/fresh-protection.ts'
import { notVisibleYetText } from '../../model/absence.ts'
import type { MemberRead } from '../../model/removal/group.ts'
import type { RemovalEvidence } from '../../model/removal/evidence.ts'
import { isFound, preflight } from '../../model/removal/index.ts'
import type { Contradiction, FoundResource, ReadOutcome, RemoveOutcome, ResourceIdentity } from '../../providers/contract.ts'
import type { RemovalWork } from './load.ts'
import { gotTags, isRecordedMachine, isStillUntagged, machineVanished, wasUntagged } from './row.ts'

export type Absent = Extract<ReadOutcome, { kind: 'absent' }>

export type Judged =
  | Absent
  /** Not found, and too young for that to count before `until`, in ms. */
  | { kind: 'unseen'; until: number }
  | {
      kind: 'present'
      found: FoundResource
      existence: 'exists' | 'going' | 'gone'
      contradictions: Contradiction[]
      fingerprint: Record<string, unknown>
      /** What stands against taking it back now, if a sweep found it. */
      protectedBy: string | null
      /** What of it is not as the sweep saw it. */
      changed: string | null
    }
  | { kind: 'failed'; error: string; contradiction: boolean; replaced?: true }

/** Only what a sweep found: what its holder gave up goes however it looks by now. */
const changedOf = ({ removal }: RemovalWork, identity: ResourceIdentity, found: FoundResource): string | null => {
  if (!isFound(removal.cause) || removal.evidence === null) return null
  const { found: stoodOn } = JSON.parse(removal.evidence) as RemovalEvidence
  // Names are given again to things of other kinds, and elsewhere.
  const then = stoodOn?.members?.find(
    (member) => member.nativeId === identity.nativeId && member.kind === identity.kind && member.location === identity.location,
  )
  return then ? changedSince(then, found, sha256) : null
}

/** Where `cleanup` ordered the removal, the table is asked once more on the last read before the call (leases R96). */
const keptByLabels = ({ removal, attempt }: RemovalWork, found: FoundResource): string | null => {
  if (removal.cause !== 'expired' || removal.evidence === null || found.existence !== 'exists') return null
  const { direct } = JSON.parse(removal.evidence) as RemovalEvidence
  if (!direct || found.resource.kind !== attempt.kind) return null
  const { action, why } = decideDirect(found.labels ?? null, direct.at)
  return action === 'skip' ? `its labels (${why})` : null
}

export const judge = (work: RemovalWork, identity: ResourceIdentity, read: ReadOutcome, installation: string): Judged => {
  switch (read.kind) {
    case 'absent':
      return read
    case 'unknown':
      return { kind: 'failed', error: `the fresh read failed: ${read.error}`, contradiction: false }
    case 'replaced':
      return { kind: 'failed', error: `a different resource now has this name: ${read.why}`, contradiction: true, replaced: true }
    case 'present': {
      const { found } = read
      if (isRecordedMachine(work.attempt, identity) && machineVanished(work.removal))
        return { kind: 'failed', error: 'the machine was reported gone and has reappeared, so nothing is deleted', contradiction: true }
      const bound = {
        resource: identity,
        ref: work.removal.ref,
        installation: adoptedFrom(work.attempt) ?? installation,
        attemptToken: work.attempt.token,
      }
      const tagged = found.existence === 'exists' && !isStillUntagged(work.removal, found)
      const verdict = preflight(bound, found, tagged)
      if (verdict.kind === 'contradiction') {
        const late = tagged && wasUntagged(work.removal, identity) ? `${gotTags}: ` : ''
        return { kind: 'failed', error: `${late}${verdict.why}`, contradiction: true }
      }
      return {
        kind: 'present',
        found,
        existence: found.existence,
        contradictions: read.contradictions,
        fingerprint: {
          resource: found.resource,
          tags: found.tags,
          state: found.providerState,
          ...(found.version === undefined ? {} : { version: found.version }),
        },
        protectedBy: isFound(work.removal.cause) ? protectedNow(found) : keptByLabels(work, found),
        changed: changedOf(work, identity, found),
      }
    }
  }
}

/** The same for the judgement of its group. Of what is on its way out the labels may be unreadable already. */
export const memberRead = (judged: Judged): MemberRead => {
  switch (judged.kind) {
    case 'absent':
      return { kind: 'absent', proof: judged.proof }
    case 'unseen':
      return { kind: 'unknown', error: notVisibleYetText(judged.until) }
    case 'failed':
      return judged.contradiction ? { kind: 'contradiction', why: judged.error } : { kind: 'unknown', error: judged.error }
    case 'present': {
      const { labels, attachedTo, takesAlong } = judged.found
      return {
        kind: 'present',
        ...(judged.existence === 'exists' ? {} : { going: true as const }),
        ...(labels === undefined || judged.existence !== 'exists' ? {} : { labelsHash: labelsHash(labels, sha256) }),
        ...(attachedTo === undefined ? {} : { attachedTo }),
        ...(takesAlong === undefined ? {} : { takesAlong }),
      }
    }
  }
}

export const failureOf = (outcome: RemoveOutcome): string | null => {
  switch (outcome.kind) {
    case 'accepted':
    case 'gone':
      return null
    case 'blocked':
      return `blocked by ${outcome.by}`
    case 'retryLater':
    case 'notBefore':
      return `the provider asked to retry later: ${outcome.why}`
    case 'denied':
      return `permission denied: ${outcome.permission}`
    case 'changed':
      return `the resource changed after it was read, so it was not deleted: ${outcome.why}`
    case 'unknown':
      return outcome.error
  }
}
