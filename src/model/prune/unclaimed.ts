/**
 * Revisions without a stamp, of a release that an application still declares (prune R11). Content that is equal is no reason to write, so nothing stamps
 * them by itself, and what carries no stamp is nobody's. A person may claim them, as they were shown.
 */
import { sha256 } from '../../lib/sha256.ts'
import { canonical } from './canonical.ts'

export interface Unstamped {
  clusterId: string
  application: string
  release: string
  uid: string
  revisions: readonly { number: number; configId: string; /** SHA-256 of the record's bytes. */ hash: string }[]
}

/** Stands for exactly these records: what a person claims is what was looked at. 64 hex digits. */
export const unclaimedFingerprint = ({ clusterId, application, release, uid, revisions }: Unstamped): string =>
  sha256(
    canonical({ clusterId, application, release, uid, revisions: revisions.map(({ number, configId, hash }) => [number, configId, hash]) }),
  )

export interface ClaimFacts {
  application: string
  release: string
  /** By its last plan; null: it has none. */
  declared: readonly string[] | null
  /** Of all releases with that name on the Swarm; null: the records disagree on which it is, or there is none. */
  found: { headController: string | null; otherDoubts: readonly string[]; fingerprint: string; unstamped: number } | null
  controllerId: string
  /** As it was shown. */
  fingerprint: string
}

/** Why a claim is refused; null: it stands. `changed`: it was looked at before something changed. */
export const whyNoClaim = (facts: ClaimFacts): { kind: 'unfit' | 'changed'; why: string } | null => {
  const { application, release, declared, found, controllerId } = facts
  const unfit = (why: string) => ({ kind: 'unfit', why }) as const
  if (declared?.includes(release) !== true) return unfit(`the last plan of ${application} does not declare release ${release}`)
  if (found === null) return unfit(`expected exactly one recorded release named ${release}`)
  if (found.headController !== controllerId)
    return unfit(`release ${release} belongs to controller ${found.headController ?? '(unknown)'}: run "leasehold prune adopt" first`)
  if (found.otherDoubts.length > 0) return unfit(found.otherDoubts.join('; '))
  if (found.unstamped === 0) return unfit(`all revisions of ${release} have ownership labels, so there is nothing to claim`)
  return found.fingerprint === facts.fingerprint
    ? null
    : { kind: 'changed', why: `the records of ${release} no longer match that fingerprint: check "leasehold prune status" again` }
}
