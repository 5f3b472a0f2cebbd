/** Lists cell by cell and page by page, with each cell's coverage. */
import type { ScopeId } from '../../model/ids.ts'
import type { Coverage, FindOutcome, ListingItem, Rated } from '../contract.ts'
import { type Client, CloudError, ratedBy, request } from './api.ts'
import type { ListQuery, Listed } from './cloud.ts'
import type { SimulatedConfig } from './config.ts'
import type { Effect } from './faults.ts'
import { foundOf, listedOf } from './found.ts'
import { type Kind, kinds, ownerKind } from './words.ts'

export interface Page {
  listed: Listed[]
  /** Asks for the next page; null: this is the last. */
  next: string | null
}
/** @throws CloudError */
export type Pages = (token: string | null) => Promise<Page>

export interface Cell {
  location: string
  kind: Kind
}

interface Token {
  page: number
  after: number
  shown: Effect[]
}

const readToken = (token: string | null): Token =>
  token === null ? { page: 1, after: 0, shown: [] } : (JSON.parse(Buffer.from(token, 'base64url').toString()) as Token)
const writeToken = (token: Token): string => Buffer.from(JSON.stringify(token)).toString('base64url')

/** The pages of one cell, with faults applied. */
export const pagesOf =
  (client: Client, cell: Cell, size: number, filter: ListQuery['filter'], signal: AbortSignal): Pages =>
  async (text) => {
    const { page, after, shown } = readToken(text)
    const show = (effect: Effect): string => writeToken({ page, after, shown: [...shown, effect] })
    return request(client, { operation: 'list', ...cell, page, shown }, signal, ({ lie, lagMs }) => {
      if (lie === 'fail-page') throw new CloudError({ kind: 'failed' }, `page ${page} of ${cell.kind} in ${cell.location}: internal error`)
      if (lie === 'empty-page') return { listed: [], next: show(lie) }
      const { listed, more } = client.cloud.list({ ...cell, after, size, olderThanMs: lagMs, filter })
      if (lie === 'repeat-page') return { listed, next: show(lie) }
      return { listed, next: more ? writeToken({ page: page + 1, after: listed.at(-1)?.seq ?? after, shown: [] }) : null }
    })
  }

const stateOf = (error: unknown): Coverage['state'] => {
  if (!(error instanceof CloudError)) return { kind: 'partial', why: error instanceof Error ? error.message : String(error) }
  if (error.failure.kind === 'denied') return { kind: 'denied', permission: error.failure.permission }
  return { kind: 'partial', why: error.message }
}

/**
 * Yields all pages of one cell, then its coverage. An empty page does not end it, and a repeated page adds nothing, since the cloud lists
 * in id order. A repeated token would loop forever, so it makes the cell partial.
 */
export async function* readCell(cell: Cell, pages: Pages): AsyncGenerator<{ listed: Listed[] } | { coverage: Coverage }> {
  const asked = new Set<string>()
  let [token, highest, count]: [string | null, number, number] = [null, 0, 0]
  const worth = (state: Coverage['state'], rated: Rated = {}): { coverage: Coverage } => ({
    coverage: { ...cell, state, pages: count, ...rated },
  })
  for (;;) {
    let page: Page
    try {
      page = await pages(token)
    } catch (error) {
      yield worth(stateOf(error), ratedBy(error))
      return
    }
    count += 1
    const listed = page.listed.filter(({ seq }) => seq > highest)
    highest = listed.at(-1)?.seq ?? highest
    if (listed.length > 0) yield { listed }
    if (page.next === null) {
      yield worth({ kind: 'complete' })
      return
    }
    if (asked.has(page.next)) {
      yield worth({ kind: 'partial', why: `page ${count} points back to a page that was already read` })
      return
    }
    asked.add(page.next)
    token = page.next
  }
}

/** @throws when the account can't be opened; nothing of it can be trusted then */
export async function* listResources(
  client: Client,
  scope: ScopeId,
  locations: readonly string[],
  config: SimulatedConfig,
  signal: AbortSignal,
): AsyncGenerator<ListingItem> {
  for (const location of new Set([...locations, ...config.locations])) {
    for (const kind of kinds) {
      for await (const item of readCell({ location, kind }, pagesOf(client, { location, kind }, config.pageSize, 'tagged', signal))) {
        if ('coverage' in item) yield { type: 'coverage', coverage: item.coverage }
        else {
          const listed = item.listed.map((one) => listedOf(one, scope, config))
          const { page = [], unreferenced } = Object.groupBy(listed, ({ tags, labels }) =>
            labels && tags.ref === null ? 'unreferenced' : 'page',
          )
          yield { type: 'page', location, kind, resources: page }
          if (unreferenced) yield { type: 'unreferenced', resources: unreferenced }
        }
      }
    }
  }
}

/** Probes the list permission with one resource. @throws CloudError if there is no response */
export const mayListCell = async (client: Client, cell: Cell, signal: AbortSignal): Promise<boolean> => {
  try {
    await pagesOf(client, cell, 1, 'tagged', signal)(null)
    return true
  } catch (error) {
    if (error instanceof CloudError && error.failure.kind === 'denied') return false
    throw error
  }
}

/**
 * The machines of a ref in every location ever used, without their companions. A machine with a token and unreadable tags could be one of
 * them, which makes the result incomplete (I5).
 */
export const findMachines = async (
  client: Client,
  scope: ScopeId,
  filter: { ref: string; token?: string },
  config: SimulatedConfig,
  signal: AbortSignal,
): Promise<FindOutcome> => {
  const found: Listed[] = []
  for (const location of new Set([...config.locations, ...client.cloud.locations()])) {
    const cell = { location, kind: ownerKind }
    for await (const item of readCell(cell, pagesOf(client, cell, config.pageSize, filter, signal))) {
      if ('listed' in item) found.push(...item.listed)
      else if (item.coverage.state.kind === 'denied')
        return { kind: 'incomplete', why: `permission ${item.coverage.state.permission} is missing` }
      else if (item.coverage.state.kind === 'partial') {
        const { state, rate } = item.coverage
        return { kind: 'incomplete', why: state.why, ...(rate === undefined ? {} : { rate }) }
      }
    }
  }
  const existing = found.map((one) => foundOf(one.resource, scope)).filter((one) => one.existence !== 'gone')
  const unreadable = existing
    .filter((one) => one.labels === null && one.fixedAttemptToken !== null)
    .map(({ resource }) => `${resource.kind} ${resource.nativeId} in ${resource.location}`)
  const resources = existing.filter((one) => one.labels !== null)
  if (unreadable.length > 0)
    return { kind: 'incomplete', why: `cannot read the tags of ${unreadable.join(', ')}`, unreadable, found: resources }
  return { kind: 'complete', found: resources, contradictions: [] }
}
