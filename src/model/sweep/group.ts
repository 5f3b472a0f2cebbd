/**
 * Groups the listed resources that one attempt created: by location, ref and attempt token, then by attachment, never by ref alone. A group
 * has at most one owner resource, and may have lost it. A clone with copied tags therefore forms its own group.
 */
import type { ObservedResource } from './observed-resource.ts'

export interface Group {
  location: string
  ref: string | null
  /** From the leader's tag. A member that disagrees is detected when ownership is verified. */
  installation: string | null
  /** The attempt's token: the immutable one if present, otherwise the tag's. */
  token: string | null
  owner: ObservedResource | null
  /** All members in removal order: the owner first, then by kind and id. */
  members: readonly ObservedResource[]
  /** Native ids outside the group that members are attached to. */
  outside: readonly string[]
  /** The members are shared by several owner resources of the same attempt, so their owner is ambiguous. */
  shared: boolean
  /** A resource was listed twice with different details, so the listing cannot support a verdict. */
  inconsistent: boolean
}

// No id or tag contains NUL, because it cannot be written into an environment variable or a label.
const key = (...parts: (string | null)[]): string => parts.join('\0')

export const identityKey = (observed: ObservedResource): string =>
  key(observed.resource.scope, observed.resource.location, observed.resource.kind, observed.resource.immutableId)

/** Equal facts give an equal text, in any order. */
export const stableText = (observed: ObservedResource): string =>
  JSON.stringify([
    observed.resource.scope,
    observed.resource.location,
    observed.resource.kind,
    observed.resource.nativeId,
    observed.resource.immutableId,
    observed.name,
    observed.createdAt,
    observed.tags.ref,
    observed.tags.installation,
    observed.tags.attempt,
    observed.fixedAttemptToken,
    observed.labels === null ? null : Object.entries(observed.labels).toSorted(([a], [b]) => compare(a, b)),
    [...observed.attachedTo].toSorted(compare),
    observed.reportOnly,
  ])

export const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)

const tokenOf = (observed: ObservedResource): string | null => observed.fixedAttemptToken ?? observed.tags.attempt

/** Ignores the installation tag: a machine that lost it still belongs with its disk. */
const bucketKey = (observed: ObservedResource): string =>
  observed.tags.ref === null
    ? `?${identityKey(observed)}`
    : key(observed.resource.scope, observed.resource.location, observed.tags.ref, tokenOf(observed))

interface Listed {
  observed: ObservedResource
  inconsistent: boolean
}

/** How many resources are processed between yields. */
const pace = 250

/** Deduplicates resources. Of two differing entries the smaller text is kept, so that the order of pages does not matter. */
function* distinct(resources: readonly ObservedResource[]): Generator<null, Map<string, Listed>> {
  const byIdentity = new Map<string, Listed>()
  for (const [i, observed] of resources.entries()) {
    if (i % pace === pace - 1) yield null
    const identity = identityKey(observed)
    const before = byIdentity.get(identity)
    if (!before) byIdentity.set(identity, { observed, inconsistent: false })
    else {
      // `exists` sorts before `going` and `gone`, so a resource that was once listed as existing is not dropped.
      const texts = [before.observed.existence + stableText(before.observed), observed.existence + stableText(observed)] as const
      if (texts[0] !== texts[1])
        byIdentity.set(identity, { observed: texts[0] < texts[1] ? before.observed : observed, inconsistent: true })
    }
  }
  return byIdentity
}

/** The common case: one resource without other members. */
const single = ({ observed, inconsistent }: Listed, ownerKind: string): Group => ({
  location: observed.resource.location,
  ref: observed.tags.ref,
  installation: observed.tags.installation,
  token: tokenOf(observed),
  owner: observed.resource.kind === ownerKind ? observed : null,
  members: [observed],
  outside: observed.attachedTo.length === 0 ? [] : [...new Set(observed.attachedTo)].toSorted(compare),
  shared: false,
  inconsistent,
})

const makeGroup = (owner: Listed | null, rest: readonly Listed[], shared: boolean): Group => {
  const sorted = rest.toSorted(
    (a, b) => compare(a.observed.resource.kind, b.observed.resource.kind) || compare(identityKey(a.observed), identityKey(b.observed)),
  )
  const members = owner ? [owner, ...sorted] : sorted
  const first = (members[0] as Listed).observed
  const inside = new Set(members.map((member) => member.observed.resource.nativeId))
  // If a disk has its machine's name, an attachment to that name means the machine, which can only be the owner resource.
  const isInside = (member: Listed, id: string): boolean =>
    owner?.observed.resource.nativeId === id || (inside.has(id) && member.observed.resource.nativeId !== id)
  const outside = new Set(members.flatMap((member) => member.observed.attachedTo.filter((id) => !isInside(member, id))))
  return {
    location: first.resource.location,
    ref: first.tags.ref,
    installation: first.tags.installation,
    token: tokenOf(first),
    owner: owner?.observed ?? null,
    members: members.map((member) => member.observed),
    outside: [...outside].toSorted(compare),
    shared,
    inconsistent: members.some((member) => member.inconsistent),
  }
}

/**
 * The connected components of one bucket's internal resources. Attachments are undirected edges, and owner resources do not connect them.
 */
const components = (internals: readonly Listed[]): Listed[][] => {
  const left = new Set(internals)
  const byId = new Map<string, Listed[]>()
  const attached = new Map<string, Listed[]>()
  const push = (map: Map<string, Listed[]>, id: string, one: Listed): void => void (map.get(id)?.push(one) ?? map.set(id, [one]))
  for (const one of internals) {
    push(byId, one.observed.resource.nativeId, one)
    for (const id of one.observed.attachedTo) push(attached, id, one)
  }
  const found: Listed[][] = []
  for (const start of internals) {
    if (!left.delete(start)) continue
    const component = [start]
    for (const one of component) {
      const next = [...one.observed.attachedTo.flatMap((id) => byId.get(id) ?? []), ...(attached.get(one.observed.resource.nativeId) ?? [])]
      for (const neighbour of next) if (left.delete(neighbour)) component.push(neighbour)
    }
    found.push(component)
  }
  return found
}

const groupsOf = (bucket: readonly Listed[], ownerKind: string): Group[] => {
  if (bucket.length === 1) return [single(bucket[0] as Listed, ownerKind)]
  const owners = bucket.filter((one) => one.observed.resource.kind === ownerKind)
  const joined = new Map(owners.map((owner): [Listed, Listed[]] => [owner, []]))
  const groups: Group[] = []
  /** Members without an owner resource, whose immutable tokens show that one attempt created them all. */
  const orphaned: Listed[] = []
  for (const component of components(bucket.filter((one) => one.observed.resource.kind !== ownerKind))) {
    const ids = new Set(component.map((one) => one.observed.resource.nativeId))
    const edges = new Set(component.flatMap((one) => one.observed.attachedTo))
    const touching = owners.filter(
      (owner) => edges.has(owner.observed.resource.nativeId) || owner.observed.attachedTo.some((id) => ids.has(id)),
    )
    if (touching.length === 1) joined.get(touching[0] as Listed)?.push(...component)
    else if (touching.length > 1) groups.push(makeGroup(null, component, true))
    else {
      // An unattached component joins the owner if its immutable token names the attempt and exactly one owner resource has that token.
      const named = owners.filter((owner) => owner.observed.fixedAttemptToken !== null)
      const same = component.every((one) => one.observed.fixedAttemptToken !== null) && named.length === 1
      if (same) joined.get(named[0] as Listed)?.push(...component)
      else if (owners.length === 0 && component.every((one) => one.observed.fixedAttemptToken !== null)) orphaned.push(...component)
      else groups.push(makeGroup(null, component, false))
    }
  }
  if (orphaned.length > 0) groups.push(makeGroup(null, orphaned, false))
  for (const [owner, rest] of joined) groups.push(makeGroup(owner, rest, false))
  return groups
}

/**
 * Generates a listing's groups one at a time, so that the caller can yield in between. Null is only a point to yield. Resources that the
 * provider reports as gone are skipped. The listing's order affects the order of the groups, not their content.
 */
export function* eachGroup(resources: readonly ObservedResource[], ownerKind: string): Generator<Group | null> {
  const buckets = new Map<string, Listed[]>()
  let i = 0
  for (const one of (yield* distinct(resources)).values()) {
    if (i++ % pace === pace - 1) yield null
    if (one.observed.existence === 'gone') continue
    const place = bucketKey(one.observed)
    const bucket = buckets.get(place)
    if (bucket) bucket.push(one)
    else buckets.set(place, [one])
  }
  for (const bucket of buckets.values()) yield* groupsOf(bucket, ownerKind)
}

/** The resource that names the group. */
export const leader = (group: Group): ObservedResource => group.members[0] as ObservedResource

/** The group as if none of its members were being deleted. */
export const asExisting = (group: Group): Group => {
  const members = group.members.map((member): ObservedResource => ({ ...member, existence: 'exists' }))
  return { ...group, members, owner: members.find(({ resource }) => resource === group.owner?.resource) ?? null }
}
