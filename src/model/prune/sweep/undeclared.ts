/**
 * What a release that is still declared does not declare any more (prune R55-R65, R69-R71): first what only might be, then what its own revisions prove.
 *
 * Called once the whole release is read: `undeclaredIn` gives the candidates, and if there are any (R58) the revisions are handed to `walk` newest first, each
 * read and converted once, until `isDone`; then, if something is left, what was folded of trimmed revisions to `walkFolded` (R71). `proved` are candidates for
 * deletion (R70 shows them first), and each needs its verdict; `unexpected` are reported and never touched (R60).
 */
import { standing, type ClaimSource, type HeldClaim } from '../claims.ts'
import { byText } from '../compose/shapes.ts'
import type { Seen } from '../diff/observed.ts'
import type { ListedKind } from '../diff/plan.ts'
import { claim } from './claim.ts'
import { listedKinds, type ByKind, type Read, type RunningObject } from './facts.ts'

/** Names that run and are not declared, sorted; candidates, and no permission (prune R55, R56). A Swarm compares names without case (R80). */
export const undeclared = (running: readonly string[], declared: readonly string[]): string[] => {
  const wanted = new Set(declared.map((name) => name.toLowerCase()))
  return [...new Set(running)].filter((name) => !wanted.has(name.toLowerCase())).toSorted(byText)
}

export interface UndeclaredInput {
  release: string
  /** What the plan of this pass would do with the release as a whole: of one that it would install nothing is old (prune R63). */
  action: 'install' | 'upgrade' | 'unchanged'
  /** Why nothing inside of it is to go, whatever the rest says: several applications declare it, its records are in doubt (prune R69, R78). */
  barred: string | null
  /** Of its uid or its name, without records. */
  running: ByKind<Seen<RunningObject>>
  /** What the release renders to now, with what it only uses as external (prune R65); by the names on the Swarm. */
  declared: Read<ByKind<readonly string[]>>
  history: Read<true>
}

export interface Undeclared {
  candidates: ByKind<readonly RunningObject[]>
  /** What kept the whole of it, or one kind, from being looked at. */
  unknown: readonly { kind: ListedKind | null; why: string }[]
}

const noneOf = (): ByKind<readonly RunningObject[]> => ({ service: [], network: [], config: [], secret: [] })
export const byKind = <T>(of: (kind: ListedKind) => T): ByKind<T> => ({
  service: of('service'),
  network: of('network'),
  config: of('config'),
  secret: of('secret'),
})

/** Services, the manifest or the history unread: nothing. Another kind unread: that kind alone drops out (prune R61). */
export const undeclaredIn = ({ release, action, barred, running, declared, history }: UndeclaredInput): Undeclared => {
  const nothing = (why: string): Undeclared => ({ candidates: noneOf(), unknown: [{ kind: null, why }] })
  if (action === 'install') return { candidates: noneOf(), unknown: [] }
  if (barred !== null) return nothing(barred)
  if (!declared.read) return nothing(`the declared objects of ${release} could not be read: ${declared.why}`)
  if (!history.read) return nothing(`the history of ${release} could not be read: ${history.why}`)
  if (!running.service.ok) return nothing(`the services of ${release} could not be listed: ${running.service.why}`)
  const of = (kind: ListedKind): RunningObject[] => {
    const seen = running[kind]
    if (!seen.ok) return []
    const names = undeclared(
      seen.list.map((one) => one.name),
      declared.value[kind],
    )
    return names.flatMap((name) => seen.list.filter((one) => one.name === name))
  }
  const unknown = listedKinds.flatMap((kind) => {
    const seen = running[kind]
    return seen.ok ? [] : [{ kind, why: `the ${kind}s of ${release} could not be listed: ${seen.why}` }]
  })
  return { candidates: byKind(of), unknown }
}

/** One revision of the release, as it was read and converted, once. */
export type WalkRevision =
  | ({ read: true; /** By its stamp; null: none of this controller's. */ application: string | null } & ClaimSource)
  | { read: false; number: number; why: string }

export interface Proved {
  object: RunningObject
  claim: HeldClaim
  /** The revision that claims it; null: a revision that was trimmed, by what was folded of it. */
  revision: number | null
}
export interface Unexpected {
  object: RunningObject
  why: string
}

export interface Walk {
  /** Whose revisions are evidence (prune R58). */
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

/** Nothing is left to account for: no older revision is read. True at once where there is no candidate (prune R58). */
export const isDone = ({ rest }: Walk): boolean => listedKinds.every((kind) => rest[kind].length === 0)

const unmarked = 'adopted rather than created by this controller, so its earlier use is unknown'

/** What a claim says of an object that has its name. */
const asClaimed = (object: RunningObject, claimed: HeldClaim, revision: number | null): Proved | Unexpected => {
  if (claimed.object !== null && claimed.object !== object.id)
    return { object, why: 'has the name of an object that this release created, but is a different object' }
  if ((object.kind === 'config' || object.kind === 'secret') && !object.created) return { object, why: unmarked }
  return { object, claim: claimed, revision }
}

/** @param ended claims that these say to have ended: what has such a name now is not what was claimed */
const take = (
  walk: Walk,
  claims: readonly HeldClaim[],
  ended: readonly { kind: string; name: string }[],
  revision: number | null,
): Walk => {
  const proved: Proved[] = []
  const unexpected: Unexpected[] = []
  const rest = byKind((kind) => {
    const ofKind = new Map(claims.filter((one) => one.kind === kind).map((one) => [one.name, one]))
    const taken = claim(walk.rest[kind], new Set(ofKind.keys()))
    for (const object of taken.claimed) {
      const held = ofKind.get(object.name)
      if (held === undefined) continue
      const judged = asClaimed(object, held, revision)
      if ('claim' in judged) proved.push(judged)
      else unexpected.push(judged)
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

/** The next older revision. The newest that speaks of a name decides, also when it says that it has ended. */
export const walk = (state: Walk, revision: WalkRevision): Walk => {
  if (!revision.read)
    return {
      ...state,
      warnings: [...state.warnings, `revision ${revision.number} is unreadable and cannot prove ownership: ${revision.why}`],
    }
  if (revision.application !== state.application) return state
  const ended = [...revision.claims, ...revision.carried].filter((one) => !Object.hasOwn(revision.objects, one.id))
  return take(state, standing(revision), ended, revision.number)
}

/** What stood in revisions that were trimmed (prune R71); after the oldest one. */
export const walkFolded = (state: Walk, folded: readonly HeldClaim[]): Walk => take(state, folded, [], null)

export interface Walked {
  proved: readonly Proved[]
  unexpected: readonly Unexpected[]
  warnings: readonly string[]
}

/** What is still unaccounted for can't be proved ours (prune R60). */
export const endWalk = ({ rest, proved, unexpected, warnings }: Walk): Walked => ({
  proved,
  unexpected: [
    ...unexpected,
    ...listedKinds.flatMap((kind) => rest[kind].map((object) => ({ object, why: 'not claimed by any revision of this release' }))),
  ],
  warnings,
})
