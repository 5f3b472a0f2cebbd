/**
 * Lists each kind once for all releases of a reconciliation. One without changes therefore takes five calls (services, networks, configs,
 * secrets, tasks), however many objects there are.
 */
import type { EngineClient } from '../../lib/docker/client.ts'
import { byRelease, type ByRelease } from '../model/diff/by-release.ts'
import {
  labelOf,
  nameIn,
  networksIn,
  type Observed,
  type Listing,
  type LiveNetwork,
  type LiveObject,
  type LiveTask,
} from '../model/diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { looksLikeRecord } from '../../model/swarm/record-names.ts'
import { uidLabel } from '../model/objects/stamp.ts'
import type { NamedObject } from '../model/twins.ts'
import type { EngineCalls, FileSpec, ListOutcome, Swarm, SwarmObject, SwarmService, SwarmTask } from '../docker/index.ts'
import type { KnownKey } from '../records/keys.ts'
import { type SwarmRecords, readRecords } from '../records/read.ts'

export interface Observation {
  objects: Observed
  tasks: Listing<LiveTask>
  /** The objects and tasks, indexed by release. */
  releases: ByRelease
  /** The raw listing, which includes the records. */
  configs: ListOutcome<SwarmObject<FileSpec>>
  /** The Engine API version of the connection, such as `1.41`; null: unknown. */
  apiVersion: string | null
}

const listingOf = <From, To>(listed: ListOutcome<From>, to: (one: From) => To): Listing<To> =>
  listed.kind === 'complete' ? { ok: true, list: listed.objects.map(to) } : { ok: false, why: listed.why }

const jsonOf = (spec: unknown): JsonMap => spec as JsonMap

export const liveObject = ({ id, version, spec }: Pick<SwarmObject<unknown>, 'id' | 'version' | 'spec'>): LiveObject => ({
  ID: id,
  Spec: jsonOf(spec),
  ...(version !== null && { Version: { Index: version } }),
})

export const liveService = (one: SwarmService): LiveObject => ({
  ...liveObject(one),
  ...(one.update !== null && { UpdateStatus: one.update }),
  ...(one.previous !== null && { PreviousSpec: jsonOf(one.previous) }),
  ...(one.ports.length > 0 && { Ports: one.ports }),
})

const liveTask = ({ spec, labels: _, ...rest }: SwarmTask): LiveTask => ({ ...rest, spec: jsonOf(spec) })

/** Lists only the services and their tasks, which is all that a health wait needs. */
export const observeServices = async (
  swarm: Swarm,
  signal: AbortSignal,
): Promise<{ services: Listing<LiveObject>; tasks: Listing<LiveTask> }> => {
  const [services, tasks] = await Promise.all([swarm.services.list({}, { signal }), swarm.tasks({}, { signal })])
  return { services: listingOf(services, liveService), tasks: listingOf(tasks, liveTask) }
}

/** Names by id, for each Swarm. A network's name never changes. */
const unlistedNetworks = new WeakMap<Swarm, Map<string, string>>()

/**
 * Services refer to `host` and `bridge` by a Swarm-wide id that no listing shows, so each such id is inspected once.
 * A failed lookup makes the networks unknown; otherwise the service would appear to have drifted.
 */
const withUnlisted = async (
  swarm: Swarm,
  listed: Listing<LiveNetwork>,
  services: Listing<LiveObject>,
  signal: AbortSignal,
): Promise<{ networks: Listing<LiveNetwork>; unlisted: ReadonlyMap<string, string> }> => {
  const unlisted = unlistedNetworks.get(swarm) ?? new Map<string, string>()
  unlistedNetworks.set(swarm, unlisted)
  if (!listed.ok || !services.ok) return { networks: listed, unlisted }
  const known = new Set(listed.list.map((one) => one.Id))
  for (const id of new Set(services.list.flatMap(({ Spec }) => (labelOf(Spec, uidLabel) === null ? [] : networksIn(Spec))))) {
    if (known.has(id) || unlisted.has(id)) continue
    const found = await swarm.networks.inspect(id, { signal })
    if (found.kind === 'unknown') return { networks: { ok: false, why: found.error }, unlisted }
    if (found.kind === 'present') unlisted.set(id, found.object.name)
  }
  return { networks: listed, unlisted }
}

const listNetworks = async (swarm: Swarm, signal: AbortSignal): Promise<Listing<LiveNetwork>> =>
  listingOf(await swarm.networks.list({}, { signal }), ({ id, name, spec }) => ({ ...jsonOf(spec), Id: id, Name: name }))

export const observeNetworks = async (swarm: Swarm, services: Listing<LiveObject>, signal: AbortSignal): ReturnType<typeof withUnlisted> =>
  withUnlisted(swarm, await listNetworks(swarm, signal), services, signal)

/** The client negotiated the version before its first request, so this makes no call. */
const apiVersionOf = async (engine: EngineCalls & Partial<Pick<EngineClient, 'version'>>, signal: AbortSignal): Promise<string | null> =>
  (await engine.version?.(signal).catch(() => null)) ?? null

export const observe = async (swarm: Swarm, signal: AbortSignal): Promise<Observation> => {
  const context = { signal }
  const [{ services, tasks }, listed, configs, secrets, apiVersion] = await Promise.all([
    observeServices(swarm, signal),
    listNetworks(swarm, signal),
    swarm.configs.list({}, context),
    swarm.secrets.list({}, context),
    apiVersionOf(swarm.engine, signal),
  ])
  const { networks, unlisted } = await withUnlisted(swarm, listed, services, signal)
  const objects: Observed = {
    services,
    networks,
    // Records are stored as configs, but belong to no release.
    configs: listingOf(
      configs.kind === 'complete' ? { ...configs, objects: configs.objects.filter((one) => !looksLikeRecord(one)) } : configs,
      liveObject,
    ),
    secrets: listingOf(secrets, liveObject),
  }
  return { objects, tasks, releases: byRelease(objects, tasks, unlisted), configs, apiVersion }
}

/** Parses the Swarm's records from the listing, without a call. Unknown if the configs could not be listed. */
export const recordsIn = (
  { configs }: Observation,
  clusterId: string,
  trustedKeys: readonly KnownKey[],
): { kind: 'read'; records: SwarmRecords } | { kind: 'unknown'; error: string } =>
  configs.kind === 'complete'
    ? { kind: 'read', records: readRecords(configs.objects, clusterId, trustedKeys) }
    : { kind: 'unknown', error: configs.why }

/** The names of the live objects, against which a release's names are checked. */
export const presentIn = (objects: Observed): NamedObject[] => {
  const names = <T>(kind: NamedObject['kind'], list: Listing<T>, nameOf: (one: T) => string): NamedObject[] =>
    list.ok ? list.list.map((one) => ({ kind, name: nameOf(one) })) : []
  return [
    ...names('service', objects.services, (one) => nameIn(one.Spec)),
    ...names('network', objects.networks, (one) => one.Name),
    ...names('config', objects.configs, (one) => nameIn(one.Spec)),
    ...names('secret', objects.secrets, (one) => nameIn(one.Spec)),
  ]
}

/** Only the tasks show which services run, which updates are stalled, and where the data is. */
export const unlistedTasksText = ({ why }: { why: string }): string => `the tasks could not be listed, so nothing was applied: ${why}`
