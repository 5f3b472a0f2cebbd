/** A claim authorizes changes to a direct box only if the claim file, the database and the box all identify the same resource. */
import { isDirectClaim, isReady, type Claim, type ClaimRead } from './claim-file.ts'
import { isDirect } from './labels.ts'

const identityFields = ['cloudID', 'cloudImmutableID'] as const
const leaseFields = ['leaseID', 'slug', 'provider', 'providerScope', 'createAttemptID'] as const

/** The database's values, under a claim's field names. */
export type Recorded = Pick<Claim, (typeof leaseFields | typeof identityFields)[number]>

export type Authority =
  | { kind: 'claimed'; claim: Claim }
  | { kind: 'refused'; reason: 'unclaimed' | 'claim_unusable' | 'claim_disagrees'; why: string }

export const adoptAdvice = (leaseID: string): string => `run "leasehold admin claims adopt ${leaseID}" to review the evidence and adopt it`

/** The advice is not `cleanup`, which would also delete other boxes. */
export const neverClaimedText = (leaseID: string): string =>
  `it has no claim, because its create was interrupted before a box existed. To end the lease, run "leasehold admin claims adopt ${leaseID} --yes", and then "leasehold stop ${leaseID}"`

const disagreement = (claim: Claim, recorded: Recorded | null): string | null => {
  if (!isDirectClaim(claim)) return `its claim belongs to the coordinator at ${claim.coordinator}`
  if (recorded === null) return 'it has a claim but is not in the local database'
  if (!isReady(claim) && claim.labels['state'] !== 'provisioning') return 'its claim is neither ready nor provisioning'
  // A create may have crashed after it recorded the identity in the database and before it updated the claim.
  const known = identityFields.filter((field) => isReady(claim) || claim[field] !== null)
  const wrong = [...leaseFields, ...known].filter((field) => claim[field] !== recorded[field])
  return wrong.length === 0 ? null : `its claim and the local database differ in ${wrong.join(', ')}`
}

/** @param recorded null: the database has no such lease */
export const authorityOf = (leaseID: string, read: ClaimRead, recorded: Recorded | null): Authority => {
  const advice = adoptAdvice(leaseID)
  if (read.kind === 'none') return { kind: 'refused', reason: 'unclaimed', why: `it has no claim on this machine; ${advice}` }
  if (read.kind === 'bad')
    return { kind: 'refused', reason: 'claim_unusable', why: `its claim file ${read.problem}; move the file elsewhere, then ${advice}` }
  const why = disagreement(read.claim, recorded)
  return why === null ? { kind: 'claimed', claim: read.claim } : { kind: 'refused', reason: 'claim_disagrees', why: `${why}; ${advice}` }
}

/** Checks the box's ownership labels. Null if they name this lease. */
export const whyNotLabelled = (
  labels: Readonly<Record<string, string>>,
  lease: Pick<Claim, 'leaseID' | 'slug' | 'provider'>,
): string | null => {
  if (!isDirect(labels)) return 'its labels do not identify a direct box'
  const wanted = { leasehold: 'true', created_by: 'leasehold', provider: lease.provider, lease: lease.leaseID, slug: lease.slug }
  const wrong = Object.entries(wanted).filter(([key, value]) => labels[key] !== value)
  return wrong.length === 0 ? null : `its labels lack ${wrong.map((pair) => pair.join('=')).join(', ')}`
}
