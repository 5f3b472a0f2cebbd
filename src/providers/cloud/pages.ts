/** Paged listings. */
import { errorText } from '../../lib/redact.ts'
import type { Coverage, ListedResource, ListingItem } from '../contract.ts'
import { listingFailure } from './errors.ts'
import { productLabel } from './tags.ts'

export interface Page<T> {
  items: T[]
  /** The token of the next page; missing or empty on the last. */
  next?: string | undefined
}

/** Follows page tokens to the end. An empty page is not the end, and a repeated token is an error. */
export async function* pagesOf<T>(fetch: (token: string | undefined) => Promise<Page<T>>): AsyncGenerator<T[]> {
  const seen = new Set<string>()
  let token: string | undefined
  do {
    const { items, next } = await fetch(token)
    yield items
    if (next && seen.has(next)) throw new Error('the service repeated a page token')
    if (next) seen.add(next)
    token = next
  } while (token)
}

export const allPages = async <T>(pages: AsyncIterable<T[]>): Promise<T[]> => {
  const all: T[] = []
  for await (const page of pages) all.push(...page)
  return all
}

const lacksRef = ({ tags, labels }: ListedResource): boolean => tags.ref === null && labels?.[productLabel] !== undefined

/** For a service that needs a query of its own to find the machines without a ref. Its failure does not affect the coverage. */
export const listUnreferenced = (read: () => Promise<ListedResource[]>): Promise<ListingItem> =>
  read().then(
    (resources) => ({ type: 'unreferenced', resources: resources.filter(lacksRef) }),
    (error: unknown) => ({ type: 'unreferenced', resources: [], error: errorText(error) }),
  )

/** Yields the pages of one location and kind, then their coverage, which is `complete` only if the last page was reached. */
export async function* listCell(
  cell: Pick<Coverage, 'location' | 'kind'>,
  pages: AsyncIterable<ListedResource[]>,
  failure: (error: unknown) => Pick<Coverage, 'state' | 'rate'>,
): AsyncGenerator<ListingItem> {
  let count = 0
  let outcome: Pick<Coverage, 'state' | 'rate'> = { state: { kind: 'complete' } }
  try {
    for await (const resources of pages) {
      count++
      yield { type: 'page', ...cell, resources: resources.filter((one) => !lacksRef(one)) }
      if (resources.some(lacksRef)) yield { type: 'unreferenced', resources: resources.filter(lacksRef) }
    }
  } catch (error) {
    outcome = failure(error)
  }
  yield { type: 'coverage', coverage: { ...cell, ...outcome, pages: count } }
}

/** Like `listCell`, for a service whose one listing covers all locations: its pages and its coverage are split by location. */
export async function* listAcross(
  locations: readonly string[],
  kind: string,
  pages: AsyncIterable<ListedResource[]>,
): AsyncGenerator<ListingItem> {
  for await (const item of listCell({ location: '', kind }, pages, listingFailure)) {
    if (item.type === 'unreferenced') yield item
    for (const location of locations) {
      if (item.type === 'page') yield { ...item, location, resources: item.resources.filter((one) => one.resource.location === location) }
      if (item.type === 'coverage') yield { ...item, coverage: { ...item.coverage, location } }
    }
  }
}
