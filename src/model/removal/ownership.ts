/** Whether a fresh read proves that a resource is the one that a create attempt made: by its tags and by an immutable attribute (I6). */
import type { ReadMember } from '../keeping/member.ts'
import { named, sameResource, type Identity, type Member } from './identity.ts'

/** What removals use of the provider contract's `FoundResource`. */
export interface Found extends ReadMember {
  /** Why the machine can never run again. */
  ended?: string
  resource: Member
  tags: { ref: string | null; installation: string | null; attempt: string | null; mac: string | null }
  fixedAttemptToken: string | null
  providerState: string
  name?: string
  launchedAt?: number | null
  attachedAt?: number | null
  madeWith?: readonly string[]
  version?: string
  unchecked?: string
  /** Why its signed tag is not this installation's; null if it verifies or none is expected. */
  signatureError: string | null
}

export interface Bound {
  resource: Identity
  ref: string
  installation: string
  attemptToken: string
}

export type Preflight = { kind: 'go' } | { kind: 'contradiction'; why: string }

export const whyOtherIdentity = (recorded: Identity, read: Identity): string | null =>
  sameResource(recorded, read)
    ? null
    : `the resource now has a different identity (${read.immutableId}) than the one created (${recorded.immutableId})`

/**
 * Compares a fresh read with the recorded identity and ownership tags.
 * @param tagsReadable false if the provider has nothing left to read tags from, as for a box whose first process has ended
 */
export const preflight = (bound: Bound, fresh: Pick<Found, 'resource' | 'tags'>, tagsReadable: boolean): Preflight => {
  const why = whyOtherIdentity(bound.resource, fresh.resource)
  if (why !== null) return { kind: 'contradiction', why }
  const expected = { ref: bound.ref, installation: bound.installation, attempt: bound.attemptToken }
  const wrong = tagsReadable ? (['ref', 'installation', 'attempt'] as const).filter((tag) => fresh.tags[tag] !== expected[tag]) : []
  return wrong.length > 0
    ? { kind: 'contradiction', why: `its ${wrong.join(', ')} tag no longer matches the recorded value` }
    : { kind: 'go' }
}

/** The labels were read, and no ownership tag is among them. */
export const lacksOwnershipTags = ({ tags, labels }: Pick<Found, 'tags' | 'labels'>): boolean =>
  Object.values(tags).every((value) => value === null) && labels !== undefined && labels !== null

/** The labels were read and are empty. Unreadable labels do not count. */
export const isUntagged = (found: Pick<Found, 'tags' | 'labels'>): boolean =>
  lacksOwnershipTags(found) && Object.keys(found.labels ?? {}).length === 0

/**
 * An untagged resource, such as a system disk, is a member only if it was created with a verified machine and is attached to nothing else.
 * @returns why it is not; null if it is
 */
export const whyNotInternal = (one: Found, machine: Found | undefined, attemptToken: string): string | null => {
  if (machine?.existence !== 'exists') return 'it has no tags, and its group has no running machine that proves ownership'
  const on = one.attachedTo ?? []
  if (on.length !== 1 || on[0] !== machine.resource.nativeId)
    return `it has no tags, and it is not attached only to ${named(machine.resource)}`
  return one.fixedAttemptToken === attemptToken ? null : 'it has no tags, and no immutable attribute links it to the create attempt'
}

export interface RemovalKey {
  scope: string
  ref: string
  attemptId: string
  instanceId: string
}

const keyNames = { attemptId: 'id', instanceId: 'instance', ref: 'ref', scope: 'account' } as const

/** Why a removal disagrees with its create attempt or its members; null if all agree. A late create response may name another account. */
export const keyMismatch = (
  removal: RemovalKey,
  { attempt, members }: { attempt: RemovalKey; members: readonly Identity[] },
): string | null => {
  for (const key of ['attemptId', 'instanceId', 'ref', 'scope'] as const)
    if (attempt[key] !== removal[key])
      return `the create attempt has a different ${keyNames[key]} (${attempt[key]}) than the removal (${removal[key]})`
  const foreign = members.find((member) => member.scope !== removal.scope)
  return foreign === undefined ? null : `${named(foreign)} is in account ${foreign.scope}, but the removal is for ${removal.scope}`
}
