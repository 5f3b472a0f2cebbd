/**
 * The members of a release's removal, in order: services, configs, secrets, networks, volumes if enabled, and records. Records come last,
 * because only they prove who owns the rest.
 */
import { byText } from '../compose/shapes.ts'
import type { SwarmKind } from '../../../model/swarm/names.ts'
import type { Place } from '../../../model/swarm/stored.ts'
import { parseRecordName, looksLikeRecord } from '../../../model/swarm/record-names.ts'

/** Records are never claimed, and never count as a stack's configs. */
export type RemovalKind = SwarmKind | 'record'
export const removalOrder: readonly RemovalKind[] = ['service', 'config', 'secret', 'network', 'volume', 'record']

export interface Member {
  kind: RemovalKind
  name: string
  /** Null for a volume. */
  id: string | null
}

/** A config's name and labels, which show whether it is a record and of which release. */
export interface ListedConfig {
  id: string
  name: string
  labels: Readonly<Record<string, string>>
}

export interface RemovalInput extends Place {
  uid: string
  /** The objects with a `delete` verdict, without records. */
  objects: readonly { kind: SwarmKind; name: string; id: string | null; labels?: Readonly<Record<string, string>> }[]
  /** The configs that are this release's own records. */
  records: readonly ListedConfig[]
  volumes: 'keep' | 'delete'
  ownStack: string | null
}

export type Removal = { kind: 'refused'; why: string } | { kind: 'members'; members: readonly Member[] }

/** Folded claims, then revisions from the oldest, then the head, which proves ownership and is deleted last. */
const recordRank = (name: string): number => {
  const parsed = parseRecordName(name)
  if (parsed?.type === 'revision') return parsed.number
  return parsed?.type === 'claims' ? 0 : Number.MAX_SAFE_INTEGER
}

const isOf = (record: ListedConfig, uid: string): boolean => {
  const parsed = parseRecordName(record.name)
  return parsed !== null && parsed.type !== 'controller' && parsed.uid === uid
}

/** A record is never a member of a stack, whatever its stack label says. */
export const isStackMember = (one: RemovalInput['objects'][number]): boolean =>
  one.kind !== 'config' || !looksLikeRecord({ name: one.name, labels: one.labels ?? {} })

/**
 * @returns refused for an empty name, which as a label filter would match every stack, for the controller's own stack, and for records of
 * another release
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
 * Networks that were created because a release uses them as external. They are reported, not deleted.
 * @param recorded from all revisions
 * @param existing the live names; null if they could not be listed, and then all are reported
 */
export const networksLeft = (recorded: readonly string[], existing: readonly string[] | null): string[] =>
  [...new Set(recorded)].filter((name) => existing === null || existing.includes(name)).toSorted(byText)
