/**
 * The listing of one scope, page by page. What an active instance is bound to is let go of at once, so that a scope of a million resources costs the memory
 * of its exceptions; the evidence of the rest is read after its page, in one statement. No stretch works long without yielding.
 */
import { createHash } from 'node:crypto'
import { giveWay } from '../../lib/turns.ts'
import { showsBound, type SweepPolicy } from '../../model/sweep/evidence.ts'
import type { SeenResource } from '../../model/sweep/seen.ts'
import { cellKey, type CoverageReport } from '../../model/sweep/inventory.ts'
import { isRef } from '../../model/ids.ts'
import { isPlainlyTracked } from '../../model/sweep/plainly-tracked.ts'
import { isBare } from '../../model/sweep/tag-shape.ts'
import type { Contradiction, ListedResource } from '../../providers/contract.ts'
import { boundEvidenceOf, evidenceOf } from '../../store/evidence.ts'
import type { EngineContext } from '../context.ts'
import { viewBound, type BoundView } from './bound.ts'
import type { SweepWork } from './load.ts'

const refsAStatement = 500

export interface Listing {
  startedAt: number
  endedAt: number
  locations: readonly string[]
  coverage: CoverageReport[]
  /** Distinct as the provider gives them, by `cellKey`. */
  resources: Map<string, number>
  /** The hash of the last page, which covers all before it, by `cellKey`. */
  pageChains: Map<string, string>
  /** What is not plainly tracked, to be formed into groups and judged. */
  kept: SeenResource[]
  /** Owner resources that are plainly tracked. */
  tracked: number
  /** What active instances are bound to; remembers which of it was seen, whatever its state. */
  bound: BoundView
  /** Immutable ids of what has tags that could not be read, by `cellKey`. */
  unreadable: Map<string, string[]>
  /** Immutable ids of what shows not one label, by `cellKey`. */
  bare: Map<string, string[]>
  contradictions: Contradiction[]
}

const refsOf = (part: readonly ListedResource[]): string[] => {
  const refs = new Set<string>()
  for (const { tags } of part) if (tags.ref !== null && isRef(tags.ref)) refs.add(tags.ref)
  return [...refs]
}

/** What nobody can say without the ledger is looked up: after its page, so that no owner that was committed before it looks absent (orphans R49). */
const lookUp = async (context: EngineContext, listing: Listing, policy: SweepPolicy, part: readonly ListedResource[]): Promise<void> => {
  const evidence = await context.store.read((session) => boundEvidenceOf(session, refsOf(part), policy.project))
  for (const seen of part) {
    const known = seen.tags.ref === null ? undefined : evidence.get(seen.tags.ref)
    if (known && showsBound(seen, known)) listing.bound.table.markSeen(known.ref)
    if (known && isPlainlyTracked(seen, known, policy)) listing.tracked += seen.resource.kind === policy.ownerKind ? 1 : 0
    else listing.kept.push(seen)
  }
}

const addId = (ids: Map<string, string[]>, key: string, { resource }: SeenResource): void => {
  const known = ids.get(key)
  if (known) known.push(resource.immutableId)
  else ids.set(key, [resource.immutableId])
}

const sift = async (context: EngineContext, listing: Listing, policy: SweepPolicy, part: readonly ListedResource[]): Promise<void> => {
  const rest: ListedResource[] = []
  for (const seen of part) {
    const key = cellKey(seen.resource.location, seen.resource.kind)
    listing.resources.set(key, (listing.resources.get(key) ?? 0) + 1)
    if (seen.labels === null) addId(listing.unreadable, key, seen)
    else if (isBare(seen.labels)) addId(listing.bare, key, seen)
    if (!listing.bound.table.letsGo(seen, policy)) rest.push(seen)
    else if (seen.resource.kind === policy.ownerKind) listing.tracked++
  }
  if (rest.length > 0) await lookUp(context, listing, policy, rest)
}

/** What carries a ref that nobody here issued, or that is another project's, is none of ours (orphans R50, decisions 9). */
const withKnownRefs = async (
  context: EngineContext,
  policy: SweepPolicy,
  contradictions: readonly Contradiction[],
): Promise<Contradiction[]> => {
  const refs = [...new Set(contradictions.flatMap((one) => (one.ref !== undefined && isRef(one.ref) ? [one.ref] : [])))]
  if (refs.length === 0) return contradictions.filter((one) => one.ref === undefined)
  const readAt = await context.store.now()
  const evidence = await context.store.read((session) => evidenceOf(session, refs, readAt))
  return contradictions.filter((one) => one.ref === undefined || evidence.get(one.ref)?.ledger?.project === policy.project)
}

/** @throws what the provider throws when nothing of the listing can be trusted (orphans R22) */
export const listScope = async (
  context: EngineContext,
  work: SweepWork,
  locations: readonly string[],
  policy: SweepPolicy,
  signal: AbortSignal,
): Promise<Listing> => {
  // Before the first call: the watermark covers only what was provably seen (orphans R45).
  const startedAt = await context.store.now()
  const listing: Listing = {
    startedAt,
    endedAt: 0,
    locations,
    coverage: [],
    resources: new Map(),
    pageChains: new Map(),
    kept: [],
    bound: await viewBound(context, work, startedAt, signal),
    tracked: 0,
    unreadable: new Map(),
    bare: new Map(),
    contradictions: [],
  }
  for await (const item of work.provider.list(locations, work.config, { signal })) {
    signal.throwIfAborted()
    switch (item.type) {
      case 'coverage':
        listing.coverage.push(item.coverage)
        break
      case 'contradiction':
        listing.contradictions.push(item.contradiction)
        break
      case 'page': {
        const key = cellKey(item.location, item.kind)
        const link = createHash('sha256').update(listing.pageChains.get(key) ?? '')
        await listing.bound.refresh()
        for (let at = 0; at < item.resources.length; at += refsAStatement) {
          const part = item.resources.slice(at, at + refsAStatement)
          link.update(`\n${part.map(({ resource }) => resource.immutableId).join('\n')}`)
          await sift(context, listing, policy, part)
          await giveWay()
        }
        listing.pageChains.set(key, link.digest('hex'))
        break
      }
    }
  }
  listing.contradictions = await withKnownRefs(context, policy, listing.contradictions)
  listing.endedAt = await context.store.now()
  return listing
}
