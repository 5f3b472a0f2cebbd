/** The ownership tags, as every cloud writes and reads them. */
import type { CreateRequest, OwnershipTags } from '../contract.ts'
import { guestTag } from './guest-tags.ts'

export type Tags = Record<string, string>

export const ownerTag = {
  ref: 'leasehold_ref',
  installation: 'leasehold_installation',
  attempt: 'leasehold_attempt',
  mac: 'leasehold_mac',
} as const

/** The tags of every resource that an attempt creates. */
export const attemptTags = (request: Pick<CreateRequest, 'labels' | 'ref' | 'installation' | 'attemptToken' | 'mac'>): Tags => ({
  ...request.labels,
  [ownerTag.ref]: request.ref,
  [ownerTag.installation]: request.installation,
  [ownerTag.attempt]: request.attemptToken,
  ...(request.mac === null ? {} : { [ownerTag.mac]: request.mac }),
})

export const ownershipOf = (tags: Readonly<Tags>): OwnershipTags => ({
  ref: tags[ownerTag.ref] ?? null,
  installation: tags[ownerTag.installation] ?? null,
  attempt: tags[ownerTag.attempt] ?? null,
  mac: tags[ownerTag.mac] ?? null,
})

/** Every resource that Leasehold creates has this label, with the value `true`. */
export const productLabel = 'leasehold'

export const isListed = (tags: Readonly<Tags> = {}): boolean => ownerTag.ref in tags || tags[productLabel] === 'true'

const guestPrefixes = Object.values(guestTag)

/** The `labels` of a read. Guest tags are left out: a hold rewrites them, and changed labels would stop a removal in progress. */
export const labelsOf = (tags: Readonly<Tags>): Tags =>
  Object.fromEntries(Object.entries(tags).filter(([key]) => !guestPrefixes.some((prefix) => key.startsWith(prefix))))
