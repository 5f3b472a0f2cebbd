/**
 * Of what the removal of a release consists, and in which order (prune R31, R34, R41): services, configs, secrets, networks, volumes if they go too, and the
 * records last, because they alone say whose all the rest is.
 */
import { byText } from '../compose/shapes.ts'
import type { SwarmKind } from '../names.ts'
import type { Place } from '../places.ts'
import { parseRecordName, pretends } from '../record-names.ts'

/** Records are no kind of a claim, and never among a stack's configs (prune R35). */
export type RemovalKind = SwarmKind | 'record'
export const removalOrder: readonly RemovalKind[] = ['service', 'config', 'secret', 'network', 'volume', 'record']

export interface Member {
  kind: RemovalKind
  name: string
  /** Null: a volume. */
  id: string | null
}

/** A config by its name and labels; which of them are records of whom. */
export interface ListedConfig {
  id: string
  name: string
  labels: Readonly<Record<string, string>>
}

export interface RemovalInput extends Place {
  uid: string
  /** What got a verdict that it may go; without records. */
  objects: readonly { kind: SwarmKind; name: string; id: string | null; labels?: Readonly<Record<string, string>> }[]
  /** The configs that are this release's own records. */
  records: readonly ListedConfig[]
  volumes: 'keep' | 'delete'
  ownStack: string | null
}

export type Removal = { kind: 'refused'; why: string } | { kind: 'members'; members: readonly Member[] }

/** Folded claims, then revisions from the oldest, then the head: what says whose the release is goes last. */
const recordRank = (name: string): number => {
  const parsed = parseRecordName(name)
  if (parsed?.type === 'revision') return parsed.number
  return parsed?.type === 'claims' ? 0 : Number.MAX_SAFE_INTEGER
}

const isOf = (record: ListedConfig, uid: string): boolean => {
  const parsed = parseRecordName(record.name)
  return parsed !== null && parsed.type !== 'controller' && parsed.uid === uid
}

/** A record of anybody, whatever stack it says to be of, is no member of a stack (prune R35). */
export const isStackMember = (one: RemovalInput['objects'][number]): boolean =>
  one.kind !== 'config' || !pretends({ name: one.name, labels: one.labels ?? {} })

/**
 * @returns refused for an empty name, which as a label's value would mean every stack there is (prune R34), for the stack that the controller runs as (R27), and
 * for records of another release
 */
export const removalOf = ({ release, uid, objects, records, volumes, ownStack }: RemovalInput): Removal => {
  if (release.trim() === '' || uid === '') return { kind: 'refused', why: 'the release has no name or uid, so it would match every stack' }
  if (ownStack !== null && ownStack.toLowerCase() === release.toLowerCase())
    return { kind: 'refused', why: `${release} is this controller's own stack and is never deleted` }
  const others = records.filter((one) => !isOf(one, uid)).map((one) => one.name)
  if (others.length > 0) return { kind: 'refused', why: `these records do not belong to ${release}: ${others.join(', ')}` }
  const members: Member[] = objects
    .filter((one) => isStackMember(one) && (one.kind !== 'volume' || volumes === 'delete'))
    .map(({ kind, name, id }) => ({ kind, name, id }))
  const rank = (one: Member): number => removalOrder.indexOf(one.kind)
  const sorted = members.toSorted((a, b) => rank(a) - rank(b) || byText(a.name, b.name))
  const last = records
    .toSorted((a, b) => recordRank(a.name) - recordRank(b.name))
    .map(({ name, id }): Member => ({ kind: 'record', name, id }))
  return { kind: 'members', members: [...sorted, ...last] }
}

/**
 * Networks that the Engine made because a release uses them as external: reported and left (prune R36).
 * @param recorded of all revisions together
 * @param existing names that are there; null: they could not be listed, and then all are reported
 */
export const networksLeft = (recorded: readonly string[], existing: readonly string[] | null): string[] =>
  [...new Set(recorded)].filter((name) => existing === null || existing.includes(name)).toSorted(byText)
