/**
 * Lists one scope, page by page. Resources of active instances are discarded at once, so memory grows only with the exceptions, even for a
 * million resources. The evidence for the others is read after each page, in one statement. The loop yields often.
 */
import { createHash } from 'node:crypto'
import { giveWay } from '../../lib/turns.ts'
import { showsBound, type SweepPolicy } from '../../model/sweep/evidence.ts'
import type { ObservedResource } from '../../model/sweep/observed-resource.ts'
import { cellKey } from '../../model/sweep/inventory.ts'
import { isRef } from '../../model/ids.ts'
import { isPlainlyTracked } from '../../model/sweep/plainly-tracked.ts'
import { isReportable } from '../../model/sweep/reportable.ts'
import { isBare } from '../../model/sweep/tag-shape.ts'
import type { Contradiction, Coverage, ListedResource } from '../../providers/contract.ts'
import { boundEvidenceOf, evidenceOf } from '../../store/evidence.ts'
import type { EngineContext } from '../context.ts'
import { viewBound, type BoundView } from './bound.ts'
import type { SweepWork } from './load.ts'

const refsAStatement = 500

export interface Listing {
  startedAt: number
  endedAt: number
  locations: readonly string[]
  coverage: Coverage[]
  /** The number of resources that the provider returned, by `cellKey`. */
  resources: Map<string, number>
  /** The hash of the last page, which covers all before it, by `cellKey`. */
  pageChains: Map<string, string>
  /** The resources that are not plainly tracked, to be grouped and classified. */
  kept: ObservedResource[]
  /** The number of plainly tracked owner resources. */
  tracked: number
  /** The resources of active instances. It also records which were listed, in any state. */
  bound: BoundView
  /** Immutable ids of the resources whose tags could not be read, by `cellKey`. */
  unreadable: Map<string, string[]>
  /** Immutable ids of the resources without any label, by `cellKey`. */
  bare: Map<string, string[]>
  contradictions: Contradiction[]
  /** Those that this sweep must not report, such as of a box that changed during the listing. Their findings stay as they are. */
  unreported: Contradiction[]
  /** Resources with Leasehold's labels and no ref. They are reported, and never classified. `error`: some may be missing. */
  unreferenced: { resources: ObservedResource[]; error: string | null }
}

const refsOf = (part: readonly ListedResource[]): string[] => {
  const refs = new Set<string>()
  for (const { tags } of part) if (tags.ref !== null && isRef(tags.ref)) refs.add(tags.ref)
  return [...refs]
}

/** Reads the ledger after the page has arrived, so that an owner committed before the page cannot appear to be missing. */
const lookUp = async (context: EngineContext, listing: Listing, policy: SweepPolicy, part: readonly ListedResource[]): Promise<void> => {
  const evidence = await context.store.read((session) => boundEvidenceOf(session, refsOf(part), policy.project))
  for (const seen of part) {
    const known = seen.tags.ref === null ? undefined : evidence.get(seen.tags.ref)
    if (known && showsBound(seen, known)) listing.bound.table.markSeen(known.ref)
    if (known && isPlainlyTracked(seen, known, policy)) listing.tracked += seen.resource.kind === policy.ownerKind ? 1 : 0
    else listing.kept.push(seen)
  }
}

const addId = (ids: Map<string, string[]>, key: string, { resource }: ObservedResource): void => {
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
    if (!listing.bound.table.canSkip(seen, policy)) rest.push(seen)
    else if (seen.resource.kind === policy.ownerKind) listing.tracked++
  }
  if (rest.length > 0) await lookUp(context, listing, policy, rest)
}

const withKnownRefs = async (
  context: EngineContext,
  policy: SweepPolicy,
  { contradictions, startedAt }: Listing,
): Promise<Contradiction[]> => {
  const refs = [...new Set(contradictions.flatMap((one) => (one.ref !== undefined && isRef(one.ref) ? [one.ref] : [])))]
  if (refs.length === 0) return contradictions.filter((one) => one.ref === undefined)
  const readAt = await context.store.now()
  const evidence = await context.store.read((session) => evidenceOf(session, refs, readAt))
  return contradictions.filter((one) => one.ref === undefined || isReportable(evidence.get(one.ref), policy, startedAt))
}

/** @throws the provider's error, if no part of the listing can be trusted */
export const listScope = async (
  context: EngineContext,
  work: SweepWork,
  locations: readonly string[],
  policy: SweepPolicy,
  signal: AbortSignal,
): Promise<Listing> => {
  // Read before the first call, so that the watermark covers only what the listing must have seen.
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
    unreported: [],
    unreferenced: { resources: [], error: null },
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
      case 'unreferenced':
        for (const one of item.resources)
          if (one.existence === 'exists' && one.labels?.['leasehold'] === 'true') listing.unreferenced.resources.push(one)
        listing.unreferenced.error ??= item.error ?? null
        break
      case 'page': {
        const key = cellKey(item.location, item.kind)
        const link = createHash('sha256').update(listing.pageChains.get(key) ?? '')
        if (item.resources.length > 0) await listing.bound.refresh()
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
  const reportable = new Set(await withKnownRefs(context, policy, listing))
  listing.unreported = listing.contradictions.filter((one) => !reportable.has(one))
  listing.contradictions = [...reportable]
  listing.endedAt = await context.store.now()
  return listing
}
