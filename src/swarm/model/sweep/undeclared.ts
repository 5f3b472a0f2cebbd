/**
 * Finds the objects that a still-declared release has dropped: first the candidates, then those that its own revisions prove it owns.
 *
 * `undeclaredIn` gives the candidates. If there are any, the revisions are passed to `walk`, newest first, until `isDone`. If candidates
 * remain, the folded claims of trimmed revisions are passed to `walkFolded`. Each `proved` object still needs a verdict before deletion.
 * `unexpected` objects are reported and never modified.
 */
import { activeClaims, type ClaimSource, type BoundClaim } from '../claims.ts'
import { byText } from '../compose/shapes.ts'
import type { Listing } from '../diff/observed.ts'
import type { ListedKind } from '../../../model/swarm/stored.ts'
import { claim } from './claim.ts'
import { listedKinds, type ByKind, type Read, type RunningObject } from './facts.ts'

/** The sorted names that are live but not declared. They are only candidates. Swarm names are case-insensitive. */
export const undeclared = (running: readonly string[], declared: readonly string[]): string[] => {
  const wanted = new Set(declared.map((name) => name.toLowerCase()))
  return [...new Set(running)].filter((name) => !wanted.has(name.toLowerCase())).toSorted(byText)
}

export interface UndeclaredInput {
  release: string
  /** What this reconciliation's plan would do with the release. A release that would be installed has dropped nothing. */
  action: 'install' | 'upgrade' | 'unchanged'
  /** Why nothing in the release may be pruned, for example because several applications declare it or its records are doubtful. */
  barred: string | null
  /** The live objects with the release's uid or name, without records. */
  running: ByKind<Listing<RunningObject>>
  /** The Swarm names that the release now declares, including external ones. */
  declared: Read<ByKind<readonly string[]>>
  history: Read<true>
}

export interface Undeclared {
  candidates: ByKind<readonly RunningObject[]>
  /** Why the release, or one kind in it, could not be checked. */
  unknown: readonly { kind: ListedKind | null; why: string }[]
}

const noneOf = (): ByKind<readonly RunningObject[]> => ({ service: [], network: [], config: [], secret: [] })
export const byKind = <T>(of: (kind: ListedKind) => T): ByKind<T> => ({
  service: of('service'),
  network: of('network'),
  config: of('config'),
  secret: of('secret'),
})

/**
 * If the services, the manifest or the history are unread, there are no candidates. If another kind is unread, only that kind is skipped.
 */
export const undeclaredIn = ({ release, action, barred, running, declared, history }: UndeclaredInput): Undeclared => {
  const nothing = (why: string): Undeclared => ({ candidates: noneOf(), unknown: [{ kind: null, why }] })
  if (action === 'install') return { candidates: noneOf(), unknown: [] }
  if (barred !== null) return nothing(barred)
  if (!declared.read) return nothing(`the declared objects of ${release} could not be read: ${declared.why}`)
  if (!history.read) return nothing(`the history of ${release} could not be read: ${history.why}`)
  if (!running.service.ok) return nothing(`the services of ${release} could not be listed: ${running.service.why}`)
  const of = (kind: ListedKind): RunningObject[] => {
    const listed = running[kind]
    if (!listed.ok) return []
    const names = undeclared(
      listed.list.map((one) => one.name),
      declared.value[kind],
    )
    return names.flatMap((name) => listed.list.filter((one) => one.name === name))
  }
  const unknown = listedKinds.flatMap((kind) => {
    const listed = running[kind]
    return listed.ok ? [] : [{ kind, why: `the ${kind}s of ${release} could not be listed: ${listed.why}` }]
  })
  return { candidates: byKind(of), unknown }
}

/** One revision of the release, read and converted once. */
export type WalkRevision =
  | ({ read: true; /** From its stamp; null if it is not this controller's. */ application: string | null } & ClaimSource)
  | { read: false; number: number; why: string }

export interface Proved {
  object: RunningObject
  claim: BoundClaim
  /** The revision that claims it; null for a folded claim of a trimmed revision. */
  revision: number | null
}
export interface Unexpected {
  object: RunningObject
  why: string
}

export interface Walk {
  /** Only this application's revisions count as evidence. */
  application: string
  rest: ByKind<readonly RunningObject[]>
  proved: readonly Proved[]
  unexpected: readonly Unexpected[]
  warnings: readonly string[]
}

export const beginWalk = (application: string, candidates: ByKind<readonly RunningObject[]>): Walk => ({
  application,
  rest: candidates,
  proved: [],
  unexpected: [],
  warnings: [],
})

/** Whether all candidates are accounted for, so that no older revision needs to be read. */
export const isDone = ({ rest }: Walk): boolean => listedKinds.every((kind) => rest[kind].length === 0)

const unmarkedText = ({ kind, name }: RunningObject): string =>
  `adopted rather than created by this controller, so its earlier use is unknown; once no rollback needs it, run "docker ${kind} rm ${name}"`

/** Checks a live object against the claim with its name. */
const asClaimed = (object: RunningObject, claimed: BoundClaim, revision: number | null): Proved | Unexpected => {
  if (claimed.object !== null && claimed.object !== object.id)
    return { object, why: 'has the name of an object that this release created, but is a different object' }
  if ((object.kind === 'config' || object.kind === 'secret') && !object.created) return { object, why: unmarkedText(object) }
  return { object, claim: claimed, revision }
}

/** @param ended claims that have ended, so a live object with such a name is not the claimed one */
const take = (
  walk: Walk,
  claims: readonly BoundClaim[],
  ended: readonly { kind: string; name: string }[],
  revision: number | null,
): Walk => {
  const proved: Proved[] = []
  const unexpected: Unexpected[] = []
  const rest = byKind((kind) => {
    const ofKind = new Map(claims.filter((one) => one.kind === kind).map((one) => [one.name, one]))
    const taken = claim(walk.rest[kind], new Set(ofKind.keys()))
    for (const object of taken.claimed) {
      const bound = ofKind.get(object.name)
      if (bound === undefined) continue
      const checked = asClaimed(object, bound, revision)
      if ('claim' in checked) proved.push(checked)
      else unexpected.push(checked)
    }
    const over = claim(taken.rest, new Set(ended.filter((one) => one.kind === kind).map((one) => one.name)))
    for (const object of over.claimed)
      unexpected.push({
        object,
        why: 'the object that this release created no longer exists; this one with the same name was created outside Leasehold',
      })
    return over.rest
  })
  return { ...walk, rest, proved: [...walk.proved, ...proved], unexpected: [...walk.unexpected, ...unexpected] }
}

/** Processes the next older revision. The newest one that mentions a name decides, even if its claim has ended. */
export const walk = (state: Walk, revision: WalkRevision): Walk => {
  if (!revision.read)
    return {
      ...state,
      warnings: [...state.warnings, `revision ${revision.number} is unreadable and cannot prove ownership: ${revision.why}`],
    }
  if (revision.application !== state.application) return state
  const ended = [...revision.claims, ...revision.carried].filter((one) => !Object.hasOwn(revision.objects, one.id))
  return take(state, activeClaims(revision), ended, revision.number)
}

/** Processes the claims of trimmed revisions. Call it after the oldest revision. */
export const walkFolded = (state: Walk, folded: readonly BoundClaim[]): Walk => take(state, folded, [], null)

export interface Walked {
  proved: readonly Proved[]
  unexpected: readonly Unexpected[]
  warnings: readonly string[]
}

/** Ownership of the remaining candidates is not verified. */
export const endWalk = ({ rest, proved, unexpected, warnings }: Walk): Walked => ({
  proved,
  unexpected: [
    ...unexpected,
    ...listedKinds.flatMap((kind) => rest[kind].map((object) => ({ object, why: 'not claimed by any revision of this release' }))),
  ],
  warnings,
})
