/** Where direct boxes can be, and which are there. Naming a provider is enough: it gets a backend with its default configuration. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText, redact } from '../../lib/redact.ts'
import { isDirect } from '../../model/direct/labels.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { resourceKey } from '../../model/removal/index.ts'
import type { ListedResource, Provider } from '../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import { addBackend, providerNamed, storedConfig } from '../admin/backends.ts'
import type { Door } from './door.ts'

const backendsOf = async ({ context }: Door, provider: string | undefined): Promise<BackendRow[]> =>
  (await context.store.read((session) => listBackends(session, null))).filter(
    (row) => row.deleted_at === null && (provider === undefined || row.provider === provider),
  )

/** @throws LeaseholdError bad_request for an unknown provider, backend_unavailable */
export const ensureBackend = async (door: Door, provider: string): Promise<void> => {
  providerNamed(door.context, provider)
  if ((await backendsOf(door, provider)).length > 0) return
  try {
    await addBackend(door.context, door.actor, { name: provider, provider, isDefault: false })
  } catch (error) {
    // Another command was faster.
    if (!(error instanceof LeaseholdError) || error.code !== 'already_exists') throw error
  }
}

export type DirectPlace = Pick<BackendRow, 'name' | 'provider' | 'config'>

/** Every backend, or one provider's. A provider without one is looked at with its default configuration. */
export const placesOf = async (door: Door, only: string | undefined): Promise<DirectPlace[]> => {
  const rows = await backendsOf(door, only)
  if (rows.length > 0 || only === undefined) return rows
  // If the defaults cannot be completed, the caller's own request reports why.
  const config = await storedConfig(providerNamed(door.context, only), {}).catch(() => ({}))
  return [{ name: only, provider: only, config: JSON.stringify(config) }]
}

/** What one attempt made. */
export interface ListedBox {
  /** The box itself or, if that is gone, what is left of its group. */
  head: ListedResource
  /** All of the group, as `provider/location/native-id`. */
  members: string[]
}

export interface Listing {
  backend: string
  provider: Provider
  config: Record<string, unknown>
  boxes: ListedBox[]
  /** Why it is not complete; null: it is (I5). */
  gap: string | null
}

const listingMs = 300_000

const listOnce = async (backend: string, provider: Provider, config: Listing['config']): Promise<Listing> => {
  const locations = provider.locationsOf?.(config) ?? provider.locations
  const gaps = new Map(
    locations.flatMap((location) => provider.kinds.map((kind) => [`${location}/${kind}`, 'not listed'] as [string, string])),
  )
  const seen: ListedResource[] = []
  const failure = await withDeadline(`listing ${backend}`, listingMs, new AbortController().signal, async (signal) => {
    for await (const item of provider.list?.(locations, config, { signal }) ?? []) {
      if (item.type === 'page') seen.push(...item.resources.filter((one) => one.existence !== 'gone'))
      if (item.type !== 'coverage') continue
      const { location, kind, state } = item.coverage
      if (state.kind === 'complete') gaps.delete(`${location}/${kind}`)
      else gaps.set(`${location}/${kind}`, state.kind === 'denied' ? `permission ${state.permission} is missing` : state.why)
    }
    return null
  }).catch(errorText)
  const groups = Map.groupBy(seen, (one) => one.fixedAttemptToken ?? one.tags.attempt ?? one.resource.immutableId)
  const boxes = [...groups.values()].flatMap((group) => {
    const direct = group.filter((one) => (one.labels === null ? one.guard !== undefined : isDirect(one.labels)))
    const owners = direct.filter((one) => one.resource.kind === provider.ownerKind)
    const members = group.map(({ resource }) => resourceKey(provider.name, resource.location, resource.nativeId))
    return (owners.length > 0 ? owners : direct.slice(0, 1)).map((head) => ({ head, members }))
  })
  const why = failure ?? [...gaps].at(0)?.join(': ') ?? null
  return {
    backend,
    provider,
    config,
    boxes,
    gap: why === null ? null : `the listing of backend ${backend} is incomplete: ${redact(why)}`,
  }
}

/** A box that another command is starting at that moment makes a listing partial. */
const listTries = 3

const list = async (...where: Parameters<typeof listOnce>): Promise<Listing> => {
  for (let tries = 1; ; tries++) {
    const listing = await listOnce(...where)
    if (listing.gap === null || tries === listTries) return listing
  }
}

/**
 * The direct boxes of every backend, or of one provider's, whichever installation made them. Each box is in one listing only. Writes nothing.
 * @throws LeaseholdError bad_request for an unknown provider
 */
export const listDirect = async (door: Door, only: string | undefined): Promise<Listing[]> => {
  const places = await placesOf(door, only)
  const listings = await Promise.all(
    places.map((row) => list(row.name, providerNamed(door.context, row.provider), JSON.parse(row.config) as Listing['config'])),
  )
  // Backends can share an account, and pages can repeat.
  const met = new Set<string>()
  const isNew = ({ head: { resource } }: ListedBox): boolean => {
    const key = `${resource.scope} ${resource.location} ${resource.kind} ${resource.immutableId}`
    return !met.has(key) && Boolean(met.add(key))
  }
  for (const listing of listings) listing.boxes = listing.boxes.filter(isNew)
  return listings
}
