/** The backends of direct mode, and the boxes on them. A provider without a backend gets one with its default configuration. */
import { isLinux } from '../../lib/host.ts'
import { errorText } from '../../lib/redact.ts'
import { isDirect } from '../../model/direct/labels.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { ListedResource, Provider } from '../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import { addBackend, providerNamed, storedConfig } from '../admin/backends/backends.ts'
import { missingProvider } from '../context.ts'
import { listAll } from '../backends/list-all.ts'
import type { DirectRuntime } from './runtime.ts'

const backendsOf = async ({ context }: DirectRuntime, provider: string | undefined): Promise<BackendRow[]> =>
  (await context.store.read((session) => listBackends(session, null))).filter(
    (row) => row.deleted_at === null && (provider === undefined || row.provider === provider),
  )

/** @throws LeaseholdError bad_request for an unknown provider, backend_unavailable */
export const ensureBackend = async (runtime: DirectRuntime, provider: string): Promise<void> => {
  providerNamed(runtime.context, provider)
  if ((await backendsOf(runtime, provider)).length > 0) return
  try {
    await addBackend(runtime.context, runtime.actor, { name: provider, provider, isDefault: false })
  } catch (error) {
    // Another command was faster.
    if (!(error instanceof LeaseholdError) || error.code !== 'already_exists') throw error
  }
}

export type DirectPlace = Pick<BackendRow, 'name' | 'provider' | 'config'> & {
  /** Why the default configuration could not be completed. `config` is then empty, and may point at the wrong location. */
  problem?: string
}

/** Why the backends that `placesOf` leaves out cannot be listed. */
export const unloadedBackends = async (runtime: DirectRuntime, only: string | undefined): Promise<string[]> =>
  (await backendsOf(runtime, only)).flatMap(({ name, provider }) =>
    runtime.context.providers.has(provider) ? [] : gapText(name, missingProvider(provider)),
  )

/** Every backend whose provider is loaded, or one provider's. A provider without a backend uses its default configuration. */
export const placesOf = async (runtime: DirectRuntime, only: string | undefined): Promise<DirectPlace[]> => {
  // The default backend exists on every platform, but it can have boxes only on Linux.
  const rows = (await backendsOf(runtime, only)).filter(({ provider }) => isLinux || provider !== 'process')
  if (rows.length > 0 || only === undefined) return rows.filter(({ provider }) => runtime.context.providers.has(provider))
  const provider = providerNamed(runtime.context, only)
  const place = { name: only, provider: only }
  try {
    return [{ ...place, config: JSON.stringify(await storedConfig(provider, {})) }]
  } catch (error) {
    return [{ ...place, config: '{}', problem: errorText(error) }]
  }
}

/** The resources of one attempt. */
export interface ListedBox {
  /** The box itself or, if it is gone, a leftover of its group. */
  head: ListedResource
  /** All members of the group, as `provider/location/native-id`. */
  members: string[]
  /** The group without its head. */
  others: ListedResource[]
}

export interface Listing {
  backend: string
  provider: Provider
  config: Record<string, unknown>
  boxes: ListedBox[]
  /** Why the listing is incomplete; null: it is complete (I5). */
  gap: string | null
}

const listingMs = 300_000

const gapText = (backend: string, why: string): string => `the listing of backend ${backend} is incomplete: ${why}`

const listOnce = async (backend: string, provider: Provider, config: Listing['config']): Promise<Listing> => {
  const { seen, incomplete } = await listAll({ backend, provider, config }, listingMs)
  const groups = Map.groupBy(seen, (one) => one.fixedAttemptToken ?? one.tags.attempt ?? one.resource.immutableId)
  const boxes = [...groups.values()].flatMap((group) => {
    const direct = group.filter((one) => (one.labels === null ? one.guard !== undefined : isDirect(one.labels)))
    const owners = direct.filter((one) => one.resource.kind === provider.ownerKind)
    const members = group.map(({ resource }) => resourceKey(provider.name, resource.location, resource.nativeId))
    const proven = direct.find((one) => one.fixedAttemptToken !== null)
    const heads = owners.length > 0 ? owners : [proven ?? direct.slice(0, 1)].flat()
    return heads.map((head) => ({ head, members, others: group.filter((one) => one !== head) }))
  })
  return { backend, provider, config, boxes, gap: incomplete === null ? null : gapText(backend, incomplete) }
}

/** A box that another command is starting at that moment makes a listing partial. */
const listTries = 3

const list = async (runtime: DirectRuntime, { name, problem, ...place }: DirectPlace): Promise<Listing> => {
  const provider = providerNamed(runtime.context, place.provider)
  const config = JSON.parse(place.config) as Listing['config']
  if (problem !== undefined) {
    const next = `Fix this and retry, or configure the backend with "leasehold backend add ${name} --provider ${provider.name}"`
    return { backend: name, provider, config, boxes: [], gap: gapText(name, `its default settings are unusable (${problem}). ${next}`) }
  }
  for (let tries = 1; ; tries++) {
    const listing = await listOnce(name, provider, config)
    if (listing.gap === null || tries === listTries) return listing
  }
}

/**
 * Lists the direct boxes of every backend or of one provider, whichever installation created them. Each box appears once. Writes nothing.
 * @throws LeaseholdError bad_request for an unknown provider
 */
export const listDirect = async (runtime: DirectRuntime, only: string | undefined): Promise<Listing[]> => {
  const places = await placesOf(runtime, only)
  const listings = await Promise.all(places.map((place) => list(runtime, place)))
  // Backends can share an account, and pages can repeat.
  const met = new Set<string>()
  const isNew = ({ head: { resource } }: ListedBox): boolean => {
    const key = `${resource.scope} ${resource.location} ${resource.kind} ${resource.immutableId}`
    return !met.has(key) && Boolean(met.add(key))
  }
  for (const listing of listings) listing.boxes = listing.boxes.filter(isNew)
  return listings
}
