/**
 * A release's claims: the objects that its revisions record as its own. A claim is written before the object is created and ends only when
 * its deletion is verified, so a release never has an unclaimed object.
 */
import { type SwarmKind, swarmKinds } from '../../model/swarm/names.ts'

export interface Claim {
  /** Identifies one object of one release across revisions. It is also the object's label `leasehold.claim`. */
  id: string
  kind: SwarmKind
  /** The object's name on the Swarm. */
  name: string
}

/** A claim with the Swarm's id of the object; null if it is not created yet or unknown. A volume has none, or `adoptedVolume`. */
export interface BoundClaim extends Claim {
  object: string | null
}

/** Maps claim ids to object ids, or to `''` if the id is unknown. A claim that is missing from the map has ended. */
export type ClaimObjects = Readonly<Record<string, string>>

/** One revision's claims: those it declares, those it carries over from earlier revisions, and which of them are still active. */
export interface ClaimSource {
  number: number
  claims: readonly Claim[]
  carried: readonly BoundClaim[]
  objects: ClaimObjects
}

export const isSwarmKind = (text: unknown): text is SwarmKind => swarmKinds.some((kind) => kind === text)

const withObjectId = (claim: Claim, objects: ClaimObjects): BoundClaim => {
  const object = objects[claim.id] ?? ''
  return { id: claim.id, kind: claim.kind, name: claim.name, object: object === '' ? null : object }
}
const has = (objects: ClaimObjects, id: string): boolean => Object.hasOwn(objects, id)
const everyClaim = (source: ClaimSource): Claim[] => [...source.claims, ...source.carried]

/** The claims of one revision that have not ended. */
export const activeClaims = (source: ClaimSource): BoundClaim[] =>
  everyClaim(source)
    .filter((claim) => has(source.objects, claim.id))
    .map((claim) => withObjectId(claim, source.objects))

/**
 * All active claims of a release. The newest revision that mentions a claim decides; the folded claims decide the rest.
 * @param sources in any order
 */
export const liveClaims = (sources: readonly ClaimSource[], folded: readonly BoundClaim[]): BoundClaim[] => {
  const decided = new Map<string, BoundClaim | null>()
  for (const source of sources.toSorted((a, b) => b.number - a.number)) {
    for (const claim of everyClaim(source)) {
      if (decided.has(claim.id)) continue
      decided.set(claim.id, has(source.objects, claim.id) ? withObjectId(claim, source.objects) : null)
    }
  }
  for (const claim of folded) if (!decided.has(claim.id)) decided.set(claim.id, claim)
  return [...decided.values()].filter((claim) => claim !== null)
}

/** The claims that a new revision carries over: all active ones that it does not declare itself. */
export const carriedBy = (declared: readonly Claim[], live: readonly BoundClaim[]): BoundClaim[] => {
  const own = new Set(declared.map((claim) => claim.id))
  return live.filter((claim) => !own.has(claim.id))
}

/** A new revision's object map: every claim is active, with the ids that are already known. */
export const objectsAtStart = (declared: readonly Claim[], live: readonly BoundClaim[]): ClaimObjects => {
  const known = new Map(live.map((claim) => [claim.id, claim.object ?? '']))
  const own = declared.map((claim): [string, string] => [claim.id, known.get(claim.id) ?? ''])
  return Object.fromEntries<string>([...own, ...known])
}

/** Adds the ids of created objects. Ids without a claim are ignored. */
export const withObjects = (objects: ClaimObjects, made: ReadonlyMap<string, string>): ClaimObjects =>
  Object.fromEntries(Object.entries(objects).map(([id, object]) => [id, made.get(id) ?? object]))

/** Clears the object ids of these claims, and keeps the claims. */
export const withoutObjectIds = (objects: ClaimObjects, gone: ReadonlySet<string> = new Set()): ClaimObjects =>
  Object.fromEntries(Object.entries(objects).map(([id, object]) => [id, gone.has(id) ? '' : object]))

/** Drops the claims whose objects are verified deleted. This must come after the deletion, never before. */
export const withoutClaims = (objects: ClaimObjects, gone: ReadonlySet<string>): ClaimObjects =>
  Object.fromEntries(Object.entries(objects).filter(([id]) => !gone.has(id)))

/**
 * Folds the oldest revision into the compacted claims: its active claims are kept and its ended ones dropped. Revisions are folded oldest
 * first, each before it is deleted.
 */
export const foldInto = (folded: readonly BoundClaim[], oldest: ClaimSource): BoundClaim[] => {
  const mentioned = new Set(everyClaim(oldest).map((claim) => claim.id))
  return [...folded.filter((claim) => !mentioned.has(claim.id)), ...activeClaims(oldest)]
}
