/**
 * The quarantine: an orphan must stay unchanged for the grace period before it may be deleted. It is eligible once two complete inventories
 * show the same fingerprint, the last at or after its first sighting plus the grace period. Any change restarts the quarantine, even a
 * change back. An incomplete inventory neither counts nor resets it.
 */
import { stableText, type Group } from './group.ts'

/** The durable part of a finding. Times are those at which the listings began, in ms. */
export interface Quarantine {
  fingerprint: string
  firstSeenAt: number
  lastSeenAt: number
  /** Complete inventories with this fingerprint. */
  timesSeen: number
}

/** What one inventory shows of the group. `complete`: the inventory counts for its location (see `countsFor`). */
export type Sighting =
  | { kind: 'orphan'; fingerprint: string; at: number; complete: boolean }
  /** It was classified as something other than an orphan. */
  | { kind: 'other'; at: number; complete: boolean }
  | { kind: 'absent'; at: number; complete: boolean }

export type Advance =
  | { kind: 'appeared' | 'changed' | 'again'; quarantine: Quarantine }
  /** Nothing changes, because the inventory was incomplete or was already counted. */
  | { kind: 'uncounted'; quarantine: Quarantine | null }
  | { kind: 'ended' }

/**
 * The text that is hashed into the fingerprint: the members with their ids, names, tags, labels, locations and attachments. It omits
 * volatile data, such as the provider's state and the database's rows.
 */
export const fingerprintText = (provider: string, group: Group): string =>
  JSON.stringify([provider, group.members.map(stableText).toSorted()])

const begin = (fingerprint: string, at: number): Quarantine => ({ fingerprint, firstSeenAt: at, lastSeenAt: at, timesSeen: 1 })

export const advance = (before: Quarantine | null, sighting: Sighting): Advance => {
  if (!sighting.complete || (before !== null && sighting.at <= before.lastSeenAt)) return { kind: 'uncounted', quarantine: before }
  if (sighting.kind !== 'orphan') return before === null ? { kind: 'uncounted', quarantine: null } : { kind: 'ended' }
  if (before === null) return { kind: 'appeared', quarantine: begin(sighting.fingerprint, sighting.at) }
  if (before.fingerprint !== sighting.fingerprint) return { kind: 'changed', quarantine: begin(sighting.fingerprint, sighting.at) }
  return { kind: 'again', quarantine: { ...before, lastSeenAt: sighting.at, timesSeen: before.timesSeen + 1 } }
}

/** How many complete inventories must agree, whatever the grace period. */
const inventoriesNeeded = 2

/** A complete inventory that begins at or after this time can end the quarantine, in ms. */
export const eligibleAt = (quarantine: Quarantine, graceMs: number): number => quarantine.firstSeenAt + graceMs

/** @param graceMs 0 is allowed: two complete inventories still have to agree */
export const isEligible = (quarantine: Quarantine, graceMs: number, now: number): boolean =>
  quarantine.timesSeen >= inventoriesNeeded && quarantine.lastSeenAt >= eligibleAt(quarantine, graceMs) && quarantine.lastSeenAt <= now

/** How many more complete inventories it needs at least. */
export const inventoriesMissing = (quarantine: Quarantine, graceMs: number): number =>
  Math.max(inventoriesNeeded - quarantine.timesSeen, quarantine.lastSeenAt >= eligibleAt(quarantine, graceMs) ? 0 : 1)
