/** Whether the ownership tags of a resource agree with the create attempt that made it, and when an approver may waive a lost one (I6). */
import { sha256 } from '../../lib/sha256.ts'
import type { Discard } from '../keeping/record.ts'
import { identityKey } from './identity.ts'
import type { Found } from './ownership.ts'

/** What the records say about the tags of an attempt's resources. */
export interface Creator {
  ref: string
  token: string
  /** The installation that the tags must name. For an adopted box it is the one that created it, whose signature cannot be checked. */
  installation: string
  isAdopted: boolean
  discard: Discard | null
}

type Tag = keyof Found['tags']
type Tagged = Pick<Found, 'resource' | 'existence' | 'tags' | 'labels' | 'fixedAttemptToken' | 'signatureError'>

export interface TagProblem {
  why: string
  /** The tags that are missing. Empty if another tag differs, or the tags could not be read. */
  lost: readonly Tag[]
}

const tagsText = (tags: readonly Tag[]): string =>
  `its ${tags.map((tag) => `leasehold_${tag}`).join(', ')} ${tags.length === 1 ? 'tag is' : 'tags are'}`

/** Identifies one lost tag of one resource in a discard. */
export const lostTagKey = ({ resource }: Pick<Found, 'resource'>, tag: Tag): string =>
  sha256(JSON.stringify([identityKey(resource), 'lost', tag]))

/** A discard waives a tag only on the resource and for the day that it was approved for. */
const isWaived = ({ discard, token }: Creator, found: Tagged, lost: readonly Tag[], now: number): boolean => {
  // The discard verified the create token, which some providers show only when the whole group is read.
  if (discard === null || now >= discard.until || (found.fixedAttemptToken ?? token) !== token) return false
  return lost.every((tag) => discard.signs.includes(lostTagKey(found, tag)))
}

/** @returns null if the tags and their signature are the recorded ones */
export const tagProblemOf = (creator: Creator, found: Tagged, now: number): TagProblem | null => {
  const { tags, existence, labels } = found
  const expected = { ref: creator.ref, installation: creator.installation, attempt: creator.token }
  // A resource that is being deleted may have no tags left.
  const compared = existence === 'exists' ? (['ref', 'installation', 'attempt'] as const) : []
  const different = compared.filter((tag) => tags[tag] !== null && tags[tag] !== expected[tag])
  if (different.length > 0) return { why: `its ${different.join(', ')} tag no longer matches the recorded value`, lost: [] }
  const signatureError = creator.isAdopted ? null : found.signatureError
  if (signatureError !== null && tags.mac !== null) return { why: signatureError, lost: [] }
  const lost: Tag[] = [...compared.filter((tag) => tags[tag] === null), ...(signatureError === null ? [] : (['mac'] as const))]
  if (lost.length === 0) return null
  if (labels === null) return { why: 'its tags cannot be read', lost: [] }
  return isWaived(creator, found, lost, now) ? null : { why: `${tagsText(lost)} missing`, lost }
}
