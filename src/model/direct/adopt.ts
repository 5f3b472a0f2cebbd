/** Decides whether a box that this database does not know can be adopted, and reads its lease from its labels. */
import { capSeconds, type Clocks } from '../lease/clocks.ts'
import { whyNotLabelled } from './claim.ts'
import { mostTtlSeconds } from './labels.ts'
import { isInstallationId, isRef, type Ref } from '../ids.ts'
import type { Candidate } from '../provision/index.ts'
import { slugify } from '../lease/slug.ts'

export interface Adoptable {
  kind: 'adoptable'
  ref: Ref
  installation: string
  attemptToken: string
  slug: string
  clocks: Clocks
}

const whole = (text: string | undefined): number => (/^[1-9]\d{0,11}$/.test(text ?? '') ? Number(text) : Number.NaN)

/** Tags can be copied, so an immutable attribute must name the same attempt (I6). A coordinator's box is never adopted. */
export const decideAdoption = (
  { tags, fixedAttemptToken }: Candidate,
  labels: Readonly<Record<string, string>>,
  lease: { leaseID: string; provider: string },
): Adoptable | { kind: 'refused'; why: string } => {
  const slug = slugify(labels['slug'] ?? '') ?? 'unknown'
  const wrong = whyNotLabelled(labels, { ...lease, slug })
  if (wrong !== null) return { kind: 'refused', why: wrong }
  const { ref, installation, attempt } = tags
  if (ref === null || !isRef(ref) || installation === null || !isInstallationId(installation))
    return { kind: 'refused', why: 'its ownership tags are missing or unreadable' }
  if (attempt === null || attempt !== fixedAttemptToken)
    return { kind: 'refused', why: 'no immutable attribute confirms its tags, so they may have been copied' }
  const clocks = {
    createdAt: whole(labels['created_at']) * 1000,
    lastTouchedAt: whole(labels['last_touched_at']) * 1000,
    ttlSeconds: Math.min(mostTtlSeconds(labels), whole(labels['ttl_secs'])),
    idleSeconds: Math.min(capSeconds, whole(labels['idle_timeout_secs'])),
  }
  if (Object.values(clocks).some(Number.isNaN)) return { kind: 'refused', why: 'the timestamps in its labels are not numbers' }
  return { kind: 'adoptable', ref, installation, attemptToken: attempt, slug, clocks }
}

/** What the user is shown before confirming. */
export interface AdoptionEvidence {
  leaseID: string
  slug: string
  provider: string
  backend: string
  scope: string
  location: string
  cloudID: string | null
  cloudImmutableID: string | null
  /** The installation that created the box, if this database has no record of it. */
  madeBy: string | null
  /** Null: no box was found, or its labels can't be read. */
  labels: Record<string, string> | null
  /** The revision of the claim that the new one replaces. */
  replaces: string | null
}
