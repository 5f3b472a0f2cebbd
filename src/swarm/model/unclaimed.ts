/**
 * Unstamped revisions of a release that is still declared. Equal content causes no write, so they are never stamped automatically and stay
 * unowned. An operator can claim them, exactly as they were shown.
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

/** 64 hex digits that identify exactly these records, so that a claim covers only what was reviewed. */
export const unclaimedFingerprint = ({ clusterId, application, release, uid, revisions }: Unstamped): string =>
  sha256(
    canonical({ clusterId, application, release, uid, revisions: revisions.map(({ number, configId, hash }) => [number, configId, hash]) }),
  )

export interface ClaimFacts {
  application: string
  release: string
  /** The releases in the application's last plan; null if it has none. */
  declared: readonly string[] | null
  /** The release with that name on the Swarm; null if there is none, or more than one. */
  found: { headController: string | null; otherDoubts: readonly string[]; fingerprint: string; unstamped: number } | null
  controllerId: string
  /** The fingerprint that the operator was shown. */
  fingerprint: string
}

/** Why a claim is refused; null if it is valid. `changed`: the records changed after they were shown. */
export const whyNoClaim = (facts: ClaimFacts): { kind: 'unfit' | 'changed'; why: string } | null => {
  const { application, release, declared, found, controllerId } = facts
  const unfit = (why: string) => ({ kind: 'unfit', why }) as const
  if (declared?.includes(release) !== true) return unfit(`the last plan of ${application} does not declare release ${release}`)
  if (found === null) return unfit(`expected exactly one recorded release named ${release}`)
  if (found.headController !== controllerId)
    return unfit(`release ${release} belongs to controller ${found.headController ?? '(unknown)'}: run "leasehold swarm adopt" first`)
  if (found.otherDoubts.length > 0) return unfit(found.otherDoubts.join('; '))
  if (found.unstamped === 0) return unfit(`all revisions of ${release} have ownership labels, so there is nothing to claim`)
  return found.fingerprint === facts.fingerprint
    ? null
    : { kind: 'changed', why: `the records of ${release} no longer match that fingerprint: check "leasehold swarm status" again` }
}
