/** Indexes the observed objects once, so that each release does not scan them all. */
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { namespaceLabel, uidLabel } from '../objects/stamp.ts'
import { labelOf, nameIn, type Observed, type Listing, type LiveNetwork, type LiveObject, type LiveTask } from './observed.ts'

/** Selects the objects relevant to a release: by its uid, by its stack label, and by the names that it declares or uses. */
export interface Concern {
  release: string
  uid: string | null
  names: Readonly<Record<keyof Observed, readonly string[]>>
}

export interface ByRelease {
  of: (concern: Concern) => Observed
  tasksOf: (serviceIds: readonly string[]) => Listing<LiveTask>
  /** Returns an unknown id unchanged. */
  networkName: (id: string) => string
  /** The names of the configs in which swarmcli-cd recorded a release. */
  swarmcliRecords: (release: string) => string[]
}

interface Index<T> {
  of(concern: Concern, names: readonly string[]): Listing<T>
}

const indexOf = <T>(listed: Listing<T>, specOf: (one: T) => JsonMap): Index<T> => {
  if (!listed.ok) return { of: () => listed }
  const by = (key: (spec: JsonMap) => string | null): Map<string | null, T[]> => Map.groupBy(listed.list, (one) => key(specOf(one)))
  const uids = by((spec) => labelOf(spec, uidLabel))
  const stacks = by((spec) => labelOf(spec, namespaceLabel))
  const names = by((spec) => nameIn(spec).toLowerCase())
  return {
    of: ({ release, uid }, wanted) => {
      const found = [
        ...(uid === null ? [] : (uids.get(uid) ?? [])),
        ...(stacks.get(release) ?? []),
        ...wanted.flatMap((name) => names.get(name.toLowerCase()) ?? []),
      ]
      return { ok: true, list: [...new Set(found)] }
    },
  }
}

export const tasksByService = (tasks: Listing<LiveTask>): ByRelease['tasksOf'] => {
  const ofService = Map.groupBy(tasks.ok ? tasks.list : [], (one) => one.serviceId)
  return (ids) => (tasks.ok ? { ok: true, list: ids.flatMap((id) => ofService.get(id) ?? []) } : tasks)
}

/** `unlisted` has the names of networks that the listing omits, by id. */
export const byRelease = (observed: Observed, tasks: Listing<LiveTask>, unlisted: ReadonlyMap<string, string> = new Map()): ByRelease => {
  const specOf = (one: LiveObject): JsonMap => one.Spec
  const services = indexOf(observed.services, specOf)
  const networks = indexOf<LiveNetwork>(observed.networks, (one) => one)
  const configs = indexOf(observed.configs, specOf)
  const secrets = indexOf(observed.secrets, specOf)
  const networkNames = new Map(observed.networks.ok ? observed.networks.list.map((one) => [one.Id, one.Name]) : [])
  const swarmcli = Map.groupBy(observed.configs.ok ? observed.configs.list : [], ({ Spec }) =>
    labelOf(Spec, 'com.swarmcli.type') === 'release' ? labelOf(Spec, 'com.swarmcli.release') : null,
  )
  return {
    of: (concern) => ({
      services: services.of(concern, concern.names.services),
      networks: networks.of(concern, concern.names.networks),
      configs: configs.of(concern, concern.names.configs),
      secrets: secrets.of(concern, concern.names.secrets),
    }),
    tasksOf: tasksByService(tasks),
    networkName: (id) => networkNames.get(id) ?? unlisted.get(id) ?? id,
    swarmcliRecords: (release) => (swarmcli.get(release) ?? []).map(({ Spec }) => nameIn(Spec)),
  }
}
