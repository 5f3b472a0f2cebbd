/** The backends of direct mode, and the boxes on them. A provider without a backend gets one with its default configuration. */
import { counted } from '../../lib/counted.ts'
import { quote } from '../../lib/shell-variables.ts'
import { isLinux } from '../../lib/host.ts'
import { errorText } from '../../lib/redact.ts'
import { forgetAdvice } from '../../model/account.ts'
import { isDirect } from '../../model/direct/labels.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { ListedResource, Provider } from '../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import { addBackend, providerNamed, storedConfig } from '../admin/backends/backends.ts'
import { updateBackend } from '../admin/backends/update.ts'
import { projectFor } from '../actor.ts'
import { scopeOf } from '../backends/account.ts'
import type { CreateInput } from '../leases/create.ts'
import { chooseBackend } from '../provision/choose-backend.ts'
import { missingProvider } from '../context.ts'
import { listAll } from '../backends/list-all.ts'
import { withLongestTiming } from '../backends/timing.ts'
import type { DirectRuntime } from './runtime.ts'

const backendsOf = async ({ context }: DirectRuntime, provider: string | undefined): Promise<BackendRow[]> =>
  (await context.store.read((session) => listBackends(session, null))).filter(
    (row) => row.deleted_at === null && (provider === undefined || row.provider === provider),
  )

/** @returns warnings. @throws LeaseholdError bad_request for an unknown provider, backend_unavailable */
export const ensureBackend = async (runtime: DirectRuntime, provider: string): Promise<string[]> => {
  providerNamed(runtime.context, provider)
  if ((await backendsOf(runtime, provider)).length > 0) return []
  try {
    const { warnings = [] } = await addBackend(runtime.context, runtime.actor, { name: provider, provider, isDefault: false })
    return warnings
  } catch (error) {
    // Another command was faster.
    if (!(error instanceof LeaseholdError) || error.code !== 'already_exists') throw error
    if ((await backendsOf(runtime, provider)).length === 0) throw error
    return []
  }
}

/** Moves a backend on to the Engine that has replaced its own, unless boxes of the old one are still on record. */
export const followEngine = async ({ context, actor }: DirectRuntime, input: CreateInput): Promise<void> => {
  const { backend, scope } = await chooseBackend(context, actor, projectFor(actor, input.project), input)
  const provider = providerNamed(context, backend.provider)
  if (!provider.isEngine) return
  const config = JSON.parse(backend.config) as { host: string }
  const answer = await scopeOf(provider, config)
  if (answer.kind === 'unknown') throw new LeaseholdError('create_failed', `nothing was created: ${errorText(answer.error)}`)
  if (answer.scope === scope) return
  const { name, project } = backend
  const left = await context.store.read(({ db }) =>
    db
      .selectFrom('instances')
      .select('id')
      .where((eb) => eb.and({ project, backend: name }))
      .where('state', '<>', 'terminated')
      .execute(),
  )
  if (left.length > 0)
    throw new LeaseholdError(
      'create_failed',
      `the Engine at ${config.host} was reset or replaced, so ${counted(left.length, 'earlier box', 'earlier boxes')} cannot be checked. ` +
        `To go on with the new Engine, run "leasehold backend update ${name} --direct --set host=${quote(config.host)}". ${forgetAdvice}`,
    )
  await updateBackend(context, actor, name, { config: { host: config.host } }, project)
}

export type DirectPlace = Pick<BackendRow, 'name' | 'provider' | 'config'> & {
  /** Missing if the provider has no backend yet. */
  scope?: BackendRow['scope']
  /** Why the default configuration could not be completed. `config` is then empty, and may point at the wrong location. */
  problem?: string
}

/** Why the backends that `placesOf` leaves out cannot be listed. */
export const unloadedBackends = async (runtime: DirectRuntime, only: string | undefined): Promise<string[]> =>
  (await backendsOf(runtime, only)).flatMap(({ name, provider }) =>
    runtime.context.providers.has(provider) ? [] : gapText(name, missingProvider(provider)),
  )

/** Every backend whose provider is loaded, or one provider's. A provider without a backend uses its default configuration. */
export const placesOf = async (
  runtime: DirectRuntime,
  only: string | undefined,
  options: { onlyLocal?: boolean } = {},
): Promise<DirectPlace[]> => {
  // The default backend exists on every platform, but it can have boxes only on Linux.
  const rows = (await backendsOf(runtime, only)).filter(({ provider }) => isLinux || provider !== 'process')
  if (rows.length > 0 || only === undefined) return rows.filter(({ provider }) => runtime.context.providers.has(provider))
  const provider = providerNamed(runtime.context, only)
  const place = { name: only, provider: only }
  try {
    return [{ ...place, config: JSON.stringify(await storedConfig(provider, {}, options)) }]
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

const list = async (runtime: DirectRuntime, { name, problem, ...place }: DirectPlace, all: readonly DirectPlace[]): Promise<Listing> => {
  const sharing = all.filter((other) => other.provider === place.provider && other.scope === place.scope)
  const provider = withLongestTiming(providerNamed(runtime.context, place.provider), sharing)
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
export const listDirect = async (
  runtime: DirectRuntime,
  only: string | undefined,
  { wanted = () => true, ...options }: { onlyLocal?: boolean; wanted?: (place: DirectPlace) => boolean } = {},
): Promise<Listing[]> => {
  const all = await placesOf(runtime, only, options)
  const places = all.filter(wanted)
  const listings = await Promise.all(places.map((place) => list(runtime, place, all)))
  // Backends can share an account, and pages can repeat.
  const met = new Set<string>()
  const isNew = ({ head: { resource } }: ListedBox): boolean => {
    const key = `${resource.scope} ${resource.location} ${resource.kind} ${resource.immutableId}`
    return !met.has(key) && Boolean(met.add(key))
  }
  for (const listing of listings) listing.boxes = listing.boxes.filter(isNew)
  return listings
}
