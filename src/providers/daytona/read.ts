/** Reads and listings. Only a listing tells a hidden sandbox from a deleted one, and a listing lags, so absence needs both. */
import type { SandboxApi } from '@daytona/api-client'
import { errorText } from '../../lib/redact.ts'
import { hasCode } from '../cloud/errors.ts'
import { allPages, listAcross, pagesOf } from '../cloud/pages.ts'
import { isListed, ownerTag } from '../cloud/tags.ts'
import type { FoundResource, ListedResource, ListingItem, ReadOutcome, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { describe, isHidden, kind, nameOf, type Described } from './resources.ts'

const withoutDestroyed = (sandboxes: Described[]): Described[] => sandboxes.filter(({ state }) => state !== 'destroyed')

interface Filter {
  /** Matched as a prefix. */
  id?: string
  labels?: string
  includesHidden?: true
}

/** The position of `sort` among the client's parameters. The default order, by latest activity, skips a sandbox that is used between pages. */
const sortPosition = 28

/** Covers all regions. */
export const listing = ({ send, config }: Daytona, { id, labels, includesHidden }: Filter = {}): AsyncGenerator<Described[]> =>
  pagesOf(async (cursor) => {
    const query: Parameters<SandboxApi['listSandboxes']> = [undefined, cursor, config.pageSize, id, undefined, labels, includesHidden]
    query[sortPosition] = 'createdAt'
    const page = await send('read', ({ sandboxes }) => sandboxes.listSandboxes(...query))
    if (!Array.isArray(page.items)) throw new Error('Daytona returned a listing without items')
    return { items: withoutDestroyed(page.items), next: page.nextCursor ?? undefined }
  })

export const listed = async (daytona: Daytona, id: string): Promise<Described | undefined> =>
  (await allPages(listing(daytona, { id, includesHidden: true }))).find((sandbox) => sandbox.id === id)

/** A wrong path is also a 404, but its message does not say "not found" after the key. */
export const isMissing = (error: unknown, idOrName: string): boolean =>
  hasCode(error, /^NotFound$/) && errorText(error).includes(`${idOrName} not found`)

export const get = ({ send }: Daytona, idOrName: string): Promise<Described | undefined> =>
  send('read', ({ sandboxes }) => sandboxes.getSandbox(idOrName)).then(
    (sandbox) => withoutDestroyed([sandbox])[0],
    (error: unknown) => {
      if (isMissing(error, idOrName)) return undefined
      throw error
    },
  )

export type Sighting =
  | { kind: 'absent'; hidden?: Described }
  | { kind: 'replaced'; why: string }
  | { kind: 'read' | 'onlyListed'; sandbox: Described }

/** Throws for an identity of another organization, in which a "not found" would prove nothing. */
export const locate = async (daytona: Daytona, resource: ResourceIdentity): Promise<Sighting> => {
  const { scope, nativeId, immutableId: id, location } = resource
  if (scope !== daytona.scope) throw new Error(`${nativeId} is in ${scope}, but the API key belongs to ${daytona.scope}`)
  if (resource.kind !== kind || !/^[\w-]+$/.test(id)) throw new Error(`${nativeId} is not a Daytona sandbox`)
  const read = await get(daytona, id)
  const sandbox = read ?? (await listed(daytona, id))
  if (!sandbox) return { kind: 'absent' }
  const found = describe(daytona, sandbox).resource
  // Daytona also accepts a name in place of an id.
  if (found.immutableId !== id || found.nativeId !== nativeId || found.location !== location)
    return { kind: 'replaced', why: `${id} is sandbox ${found.nativeId} (${found.immutableId}) in ${found.location}` }
  if (isHidden(sandbox)) return { kind: 'absent', hidden: sandbox }
  return { kind: read ? 'read' : 'onlyListed', sandbox }
}

export const readSandbox = async (daytona: Daytona, resource: ResourceIdentity): Promise<ReadOutcome> => {
  const seen = await locate(daytona, resource)
  if (seen.kind === 'replaced') return seen
  if (seen.kind !== 'absent') return { kind: 'present', found: describe(daytona, seen.sandbox), contradictions: [] }
  if (seen.hidden) {
    const { state, errorReason } = seen.hidden
    const proof = `Daytona keeps the sandbox in the state ${state}, unmetered, until it purges it: ${errorReason ?? 'no reason given'}`
    return { kind: 'absent', proof, contradictions: [], terminated: { reason: null }, isHidden: true }
  }
  const proof = `Daytona has no sandbox ${resource.immutableId}, and a listing that includes failed deletions does not show it`
  return { kind: 'absent', proof, contradictions: [] }
}

/** The read by name finds a sandbox that is not listed yet, or has lost its labels. */
export const findSandboxes = async (daytona: Daytona, ref: string, attemptToken?: string): Promise<FoundResource[]> => {
  const [labelled, named] = await Promise.all([
    allPages(listing(daytona, { labels: JSON.stringify({ [ownerTag.ref]: ref }) })),
    attemptToken === undefined ? undefined : get(daytona, nameOf(attemptToken)),
  ])
  const all = [...labelled.filter(({ labels }) => labels?.[ownerTag.ref] === ref), ...(named ? [named] : [])]
  return [...new Map(all.map((sandbox) => [sandbox.id, describe(daytona, sandbox)])).values()]
}

/** Daytona cannot filter by the presence of a label, so this pages through the whole organization once. */
async function* taggedPages(open: () => Promise<Daytona>): AsyncGenerator<ListedResource[]> {
  const daytona = await open()
  for await (const items of listing(daytona))
    yield items.filter(({ labels }) => isListed(labels ?? {})).map((sandbox) => describe(daytona, sandbox))
}

export const listRegions = (open: () => Promise<Daytona>, regions: readonly string[]): AsyncGenerator<ListingItem> =>
  listAcross(regions, kind, taggedPages(open))
