/**
 * A compact hash table of the resources that active instances are bound to: 16 bytes each, at a load of one to two thirds, so that millions
 * fit. It answers `isPlainlyTracked` without a database query per page, and records which refs were listed.
 *
 * It is filled before the listing, so it may only prevent deletion. An entry that changes afterwards is marked as doubtful, and doubtful or
 * unknown refs are looked up in the database after their page. Refs are stored exactly (36^12 is below 2^63). The rest is stored as 62 bits
 * of hash, salted per sweep, so that a chance collision affects only one sweep and cannot be provoked.
 */
import type { SweepPolicy } from './evidence.ts'
import type { ObservedResource } from './observed-resource.ts'
import { claimedEpoch } from '../labels/mac.ts'

export interface BoundEntry {
  ref: string
  /** `token\nscope\nlocation` of the attempt. Null if nothing is recorded; the entry then never matches. */
  place: string | null
  /** `kind\nimmutable id` of the recorded resource. */
  identity: string | null
}

export interface BoundTable {
  add(entry: BoundEntry): void
  /** Whether the resource is plainly tracked. If it is the bound resource itself, its ref is marked as seen. False proves nothing. */
  canSkip(observed: ObservedResource, policy: Pick<SweepPolicy, 'installation' | 'ownerKind' | 'own'>): boolean
  /** Marks an entry whose owner changed after it was added, so that it no longer matches. */
  doubt(ref: string): void
  /** For a ref that was looked up in the database. */
  markSeen(ref: string): void
  wasSeen(ref: string): boolean
  /** The added refs that were not seen. Null marks a point to yield. */
  unseen(): Generator<string | null>
}

const shards = 256
const smallest = 16
/**
 * Each slot has the two halves of the ref, the place hash with the marks in its lowest bits, and the identity hash. A first half of 0 is an
 * empty slot.
 */
const wide = 4
const seenMark = 1
const doubtMark = 2
const marks = seenMark | doubtMark
const newline = 10
const pace = 16_384

interface Shard {
  slots: Uint32Array<ArrayBuffer>
  count: number
}
interface Slot {
  slots: Uint32Array
  at: number
}

const mixCode = (hash: number, code: number): number => {
  const mixed = Math.imul(hash ^ Math.imul(code, 0xcc9e2d51), 0x1b873593)
  return (mixed << 13) | (mixed >>> 19)
}
const mixText = (hash: number, text: string): number => {
  let mixed = hash
  for (let i = 0; i < text.length; i++) mixed = mixCode(mixed, text.charCodeAt(i))
  return mixed
}
const finish = (hash: number): number => {
  let mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (mixed ^ (mixed >>> 16)) >>> 0
}
const withoutMarks = (hash: number): number => (hash & ~marks) >>> 0

/** Six characters of `[a-z0-9]` as a number below 2^32; -1 for any other text. */
const half = (text: string, from: number): number => {
  let value = 0
  for (let i = from; i < from + 6; i++) {
    const code = text.charCodeAt(i)
    const digit = code >= 97 && code <= 122 ? code - 87 : code >= 48 && code <= 57 ? code - 48 : -1
    if (digit < 0) return -1
    value = value * 36 + digit
  }
  return value
}
const halfText = (value: number): string => value.toString(36).padStart(6, '0')

const spread = (high: number, low: number): number => finish(Math.imul(high, 0x9e3779b1) ^ low)

/** The slot of this ref, or the empty slot where it belongs. */
const slotOf = (slots: Uint32Array, high: number, low: number): number => {
  const last = slots.length / wide - 1
  for (let slot = (spread(high, low) >>> 8) & last; ; slot = (slot + 1) & last) {
    const at = slot * wide
    if (slots[at] === 0 || (slots[at] === high && slots[at + 1] === low)) return at
  }
}

/** One shard at a time, so that no call has to move the whole table. */
const grow = (shard: Shard): void => {
  const bigger = new Uint32Array(shard.slots.length * 2)
  for (let at = 0; at < shard.slots.length; at += wide)
    if (shard.slots[at] !== 0)
      bigger.set(shard.slots.subarray(at, at + wide), slotOf(bigger, shard.slots[at] as number, shard.slots[at + 1] as number))
  // Free the old buffer at once: with a million entries, waiting for the garbage collector raises peak memory.
  shard.slots.buffer.transfer(0)
  shard.slots = bigger
}

const mark = ({ slots, at }: Slot, what: number): void => {
  slots[at + 2] = (slots[at + 2] as number) | what
}
const isMarked = ({ slots, at }: Slot, what: number): boolean => ((slots[at + 2] as number) & what) !== 0

/** @param salt any 32 bits, different for each sweep */
export const createBoundTable = (salt: number): BoundTable => {
  /** Shards are created on first use, because most sweeps are small. */
  const table: Record<number, Shard> = {}
  /** Seen refs that are not in the table: bound later, or still to be classified. */
  const others = new Set<string>()
  const shardOf = (high: number, low: number): Shard =>
    (table[spread(high, low) & (shards - 1)] ??= { slots: new Uint32Array(smallest * wide), count: 0 })

  const find = (ref: string): Slot | null => {
    if (ref.length !== 12) return null
    const high = half(ref, 0)
    const low = half(ref, 6)
    if (high <= 0 || low < 0) return null
    const { slots } = shardOf(high, low)
    const at = slotOf(slots, high, low)
    return slots[at] === 0 ? null : { slots, at }
  }

  return {
    add({ ref, place, identity }) {
      const high = half(ref, 0)
      const low = half(ref, 6)
      // An invalid ref is left out, and is looked up in the database like any other miss.
      if (ref.length !== 12 || high <= 0 || low < 0) return
      const shard = shardOf(high, low)
      const at = slotOf(shard.slots, high, low)
      if (shard.slots[at] === 0) shard.count++
      shard.slots[at] = high
      shard.slots[at + 1] = low
      shard.slots[at + 2] = place === null || identity === null ? doubtMark : withoutMarks(finish(mixText(salt, place)))
      shard.slots[at + 3] = finish(mixText(salt, identity ?? ''))
      if (shard.count * wide * 3 > shard.slots.length * 2) grow(shard)
    },
    canSkip(observed, { installation, ownerKind, own }) {
      const { tags, resource } = observed
      if (tags.ref === null || tags.attempt === null || tags.installation !== installation) return false
      if (observed.labels === null || observed.existence !== 'exists') return false
      // An unverified tag claims a newer epoch, which needs full classification.
      if ((claimedEpoch(tags.mac) ?? 0) > own.epoch) return false
      const found = find(tags.ref)
      if (found === null || isMarked(found, doubtMark)) return false
      const { slots, at } = found
      const place = mixText(mixCode(mixText(mixCode(mixText(salt, tags.attempt), newline), resource.scope), newline), resource.location)
      if (withoutMarks(finish(place)) !== withoutMarks(slots[at + 2] as number)) return false
      const itself = finish(mixText(mixCode(mixText(salt, resource.kind), newline), resource.immutableId)) === slots[at + 3]
      const tracked = resource.kind === ownerKind ? itself : observed.fixedAttemptToken === tags.attempt
      if (tracked && itself) mark(found, seenMark)
      return tracked
    },
    doubt(ref) {
      const found = find(ref)
      if (found !== null) mark(found, doubtMark)
    },
    markSeen(ref) {
      const found = find(ref)
      if (found === null) others.add(ref)
      else mark(found, seenMark)
    },
    wasSeen(ref) {
      const found = find(ref)
      return found === null ? others.has(ref) : isMarked(found, seenMark)
    },
    *unseen() {
      let walked = 0
      for (const { slots } of Object.values(table))
        for (let at = 0; at < slots.length; at += wide) {
          if (walked++ % pace === pace - 1) yield null
          if (slots[at] !== 0 && !isMarked({ slots, at }, seenMark)) yield halfText(slots[at] as number) + halfText(slots[at + 1] as number)
        }
    },
  }
}
