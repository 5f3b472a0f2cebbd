/** Aggregated listings. One request covers every zone of the project, and succeeds even if some zones did not answer. */
import { listingFailure } from '../cloud/errors.ts'
import { allPages, listUnreferenced, pagesOf } from '../cloud/pages.ts'
import { ownerTag, productLabel } from '../cloud/tags.ts'
import type { CallContext, Coverage, ListedResource, ListingItem } from '../contract.ts'
import type { Gcp } from './client.ts'
import { describe, kinds, lastPart, listedFields, type Described, type Kind } from './resources.ts'

interface Warned {
  warning?: { code?: string }
}

interface Aggregated extends Warned {
  items?: Record<string, Warned & { instances?: Described[]; disks?: Described[] }>
  unreachables?: string[]
  nextPageToken?: string
}

/** A part of the project that a listing missed. A null region means that any may be affected. */
interface Gap {
  region: string | null
  why: string
}

const regionIn = (scope: string): string | null => /^[a-z]+-[a-z]+\d+/.exec(lastPart(scope))?.[0] ?? null

/** Every empty zone of a healthy listing has the warning NO_RESULTS_ON_PAGE. */
const gapsOf = ({ items = {}, unreachables = [], warning }: Aggregated): Gap[] => {
  const warned = (scope: string, { code = 'a warning' } = {}): Gap[] =>
    code === 'NO_RESULTS_ON_PAGE' ? [] : [{ region: regionIn(scope), why: `${scope} was listed with ${code}` }]
  const isExplained = unreachables.length > 0 && /^(?:UNREACHABLE|PARTIAL_SUCCESS)$/.test(warning?.code ?? '')
  return [
    ...unreachables.map((scope) => ({ region: regionIn(scope), why: `${scope} is unreachable` })),
    ...Object.entries(items).flatMap(([scope, one]) => (one.warning ? warned(scope, one.warning) : [])),
    ...(warning && !isExplained ? warned('the project', warning) : []),
  ]
}

const gapIn = (gaps: readonly Gap[], regions: readonly string[]): Gap | undefined =>
  gaps.find(({ region }) => region === null || regions.includes(region))

/** @param gaps receives what each page missed */
const aggregated = (gcp: Gcp, kind: Kind, filter: string, gaps: Gap[], context: CallContext): AsyncGenerator<Described[]> =>
  pagesOf(async (pageToken) => {
    const fields = `kind,nextPageToken,unreachables,warning,items/*/warning/code,items/*/${kind}s(${listedFields[kind]})`
    const query = { filter, fields, pageToken, maxResults: String(gcp.config.pageSize), returnPartialSuccess: 'true' }
    const page = await gcp.send<Aggregated>(
      { permission: `compute.${kind}s.list`, path: `${gcp.root}/aggregated/${kind}s`, query },
      context,
    )
    gaps.push(...gapsOf(page))
    return { items: Object.values(page.items ?? {}).flatMap((scope) => scope[`${kind}s`] ?? []), next: page.nextPageToken }
  })

/** Everything zonal that matches, in any region. Throws if a zone of `regions` did not answer. */
export const search = async (
  gcp: Gcp,
  kind: Kind,
  filter: string,
  regions: readonly string[],
  context: CallContext,
): Promise<ListedResource[]> => {
  const gaps: Gap[] = []
  const items = await allPages(aggregated(gcp, kind, filter, gaps, context))
  const gap = gapIn(gaps, regions)
  if (gap) throw new Error(gap.why)
  return items.filter(({ zone }) => zone !== undefined).map((item) => describe(gcp, kind, item))
}

async function* listKind(gcp: Gcp, kind: Kind, regions: readonly string[], context: CallContext): AsyncGenerator<ListingItem> {
  const gaps: Gap[] = []
  let pages = 0
  let failure: Pick<Coverage, 'state' | 'rate'> | undefined
  try {
    for await (const items of aggregated(gcp, kind, `labels.${ownerTag.ref}:*`, gaps, context)) {
      pages++
      for (const { name: nativeId, zone, region, labels } of items) {
        const [location, ref = ''] = [lastPart(region), labels?.[ownerTag.ref]]
        if (zone !== undefined || !regions.includes(location)) continue
        const why = `it has the ref ${ref}, but Leasehold creates no regional disks`
        yield { type: 'contradiction', contradiction: { nativeId, location, ref, why } }
      }
      const zonal = items.filter(({ zone }) => zone !== undefined).map((item) => describe(gcp, kind, item))
      for (const location of regions)
        yield { type: 'page', location, kind, resources: zonal.filter(({ resource }) => resource.location === location) }
    }
  } catch (error) {
    failure = listingFailure(error)
  }
  for (const location of regions) {
    const gap = gapIn(gaps, [location])
    const state: Coverage['state'] = gap ? { kind: 'partial', why: gap.why } : { kind: 'complete' }
    yield { type: 'coverage', coverage: { location, kind, pages, state, ...failure } }
  }
}

export async function* listRegions(gcp: Gcp, regions: readonly string[], context: CallContext): AsyncGenerator<ListingItem> {
  for (const kind of kinds) yield* listKind(gcp, kind, regions, context)
  yield await listUnreferenced(() => search(gcp, 'instance', `labels.${productLabel}:*`, regions, context))
}

/** The zones that the project can use. */
export const listZones = (gcp: Gcp, context: CallContext): Promise<{ name: string; selfLink: string }[]> =>
  allPages(
    pagesOf(async (pageToken) => {
      const query = { pageToken, fields: 'kind,nextPageToken,items(name,selfLink)' }
      const request = { permission: 'compute.zones.list', path: `${gcp.root}/zones`, query }
      const page = await gcp.send<{ items?: { name: string; selfLink: string }[]; nextPageToken?: string }>(request, context)
      return { items: page.items ?? [], next: page.nextPageToken }
    }),
  )
