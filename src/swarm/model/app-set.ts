/**
 * The app set file: which applications an installation runs, and where each is declared. Parsing is strict. An unknown key, a duplicate or
 * a wrong type rejects the whole file, so that a misspelt `applications` is never read as an empty set.
 */
import { valueAt, type Document, type Path } from '../../lib/yaml/document.ts'
import type { Fault } from '../../lib/yaml/fault.ts'
import { applicationName, nameProblem, swarmName } from '../../model/swarm/names.ts'
import { blame, duration, flag, listAt, mapping, oneOf, readerOf, text, texts, whole, type Reader } from './reader.ts'
import { joinPath } from './repository-path.ts'
import { readSource, type Source } from './source.ts'

/** What an application may use outside its own releases. By default, nothing. */
export interface Allow {
  hostPaths: readonly string[]
  secrets: readonly string[]
  configs: readonly string[]
  volumes: readonly string[]
  networks: readonly string[]
}

export interface SyncPolicy {
  /** If false, changes are planned and shown, and wait for a manual sync. */
  automated: boolean
  intervalMs: number
  /** Whether an apply waits until what it wrote has worked. */
  wait: boolean
  timeoutMs: number
  /** How many revisions of a release are kept; 0 keeps all. */
  historyMax: number
  prune: boolean
  pruneVolumes: boolean
  pruneResources: boolean
  pruneFirst: boolean
  /** Dropping one of its releases is routine. Absent unless true, so that existing applications keep their spec hash. */
  disposable?: true
}

export interface Application {
  name: string
  source: Source
  /** The configured name of the destination Swarm; `''` for the default Swarm. Never used in keys, because the name can be repointed. */
  swarm: string
  /** A secret in the format of Docker's config file. Absent when unset, so that existing applications keep their spec hash. */
  registryAuth?: string
  allow: Allow
  syncPolicy: SyncPolicy
  driftDetection: 'manifest' | 'live'
}

export interface AppSet {
  applications: readonly Application[]
}

export type AppSetResult = { ok: true; appSet: AppSet } | { ok: false; faults: Fault[] }

const longestName = 63
const day = 86_400_000
const allowed = ['hostPaths', 'secrets', 'configs', 'volumes', 'networks'] as const

/** Reports every error, not only the first. `applications: []` is a valid empty set; a missing or null list is an error. */
export const readAppSet = (document: Document): AppSetResult => {
  const reader = readerOf(document)
  const applications: Application[] = []
  if (mapping(reader, [], ['apiVersion', 'applications'])) {
    const version = text(reader, ['apiVersion'])
    if (version !== undefined && version !== 'v1')
      blame(reader, ['apiVersion'], `unsupported apiVersion "${version}"`, 'Use v1, or omit the key')
    const list = listAt(reader, ['applications'], 'Write "applications: []" for an empty app set')
    const seen = new Map<string, number>()
    for (const index of (list ?? []).keys()) {
      const application = readApplication(reader, index)
      if (!application) continue
      if (seen.has(application.name)) {
        blame(reader, ['applications', index, 'name'], `duplicate application name "${application.name}"`, 'Use unique names')
      }
      seen.set(application.name, index)
      applications.push(application)
    }
  }
  return reader.faults.length > 0 ? { ok: false, faults: reader.faults } : { ok: true, appSet: { applications } }
}

const readApplication = (reader: Reader, index: number): Application | null => {
  const path = ['applications', index]
  const keys = ['name', 'allow', 'registryAuth', 'source', 'destination', 'syncPolicy', 'driftDetection']
  const found = mapping(reader, path, [...keys, 'self'])
  if (!found) return null
  if (flag(reader, [...path, 'self'], false))
    blame(reader, [...path, 'self'], 'self is not supported', 'Remove this application, which deploys swarmcli-cd itself', 'key')
  const name = text(reader, [...path, 'name'], 'Give the application a name')
  if (name !== undefined && (!applicationName.test(name) || name.length > longestName)) {
    const fix = `Use at most ${longestName} lower-case letters, digits, ".", "_" and "-", starting with a letter or digit`
    blame(reader, [...path, 'name'], `"${name}" is not a valid application name`, fix)
  }
  const source = readSource(reader, [...path, 'source'], name ?? 'unnamed')
  const swarm = readDestination(reader, index)
  const registryAuth = readRegistryAuth(reader, index)
  const allow = readAllow(reader, index)
  const syncPolicy = readPolicy(reader, index)
  const driftDetection = oneOf(reader, [...path, 'driftDetection'], ['manifest', 'live'], 'manifest')
  return name === undefined || source === null ? null : { name, source, swarm, ...registryAuth, allow, syncPolicy, driftDetection }
}

/** Whether a mapping is present. A missing or null value is not an error. */
const optional = (reader: Reader, path: Path, keys: readonly string[]): boolean => {
  const value = valueAt(reader.document.value, path)
  return value !== undefined && value !== null && mapping(reader, path, keys) !== null
}

/** Does not check that the Swarm is configured, because a file can be validated without the settings. */
const readDestination = (reader: Reader, index: number): string => {
  const path = ['applications', index, 'destination']
  const swarm = (optional(reader, path, ['swarm']) ? text(reader, [...path, 'swarm']) : undefined) ?? ''
  if (swarm !== '' && !swarmName.test(swarm))
    blame(reader, [...path, 'swarm'], `"${swarm}" is not a valid Swarm name`, 'Use a Swarm name from the settings, or omit the key')
  return swarm
}

/** The name becomes a file name, so it must not contain a path. */
const readRegistryAuth = (reader: Reader, index: number): Pick<Application, 'registryAuth'> => {
  const path = ['applications', index, 'registryAuth']
  const registryAuth = text(reader, path)
  if (registryAuth === undefined) return {}
  if (nameProblem('secret', registryAuth) !== null)
    blame(reader, path, 'not a valid secret name', 'Use the name of a secret that is mounted in the controller')
  return { registryAuth }
}

const readAllow = (reader: Reader, index: number): Allow => {
  const path = ['applications', index, 'allow']
  const given = optional(reader, path, allowed)
  const list = (key: (typeof allowed)[number]): string[] => (given ? texts(reader, [...path, key]) : [])
  const hostPaths = list('hostPaths')
  for (const [at, one] of hostPaths.entries()) {
    if (one.startsWith('/') && joinPath('', one.slice(1)) !== null && !one.split('/').includes('..')) continue
    blame(reader, [...path, 'hostPaths', at], `"${one}" is not an absolute path`, 'Use a path that starts with / and does not contain ".."')
  }
  return { hostPaths, secrets: list('secrets'), configs: list('configs'), volumes: list('volumes'), networks: list('networks') }
}

const readPolicy = (reader: Reader, index: number): SyncPolicy => {
  const path = ['applications', index, 'syncPolicy']
  const at = (key: string): (string | number)[] => [...path, key]
  const keys = [
    'automated',
    'interval',
    'wait',
    'timeout',
    'historyMax',
    'prune',
    'pruneVolumes',
    'pruneResources',
    'pruneFirst',
    'disposable',
  ]
  optional(reader, path, keys)
  const policy: SyncPolicy = {
    automated: flag(reader, at('automated'), false),
    intervalMs: duration(reader, at('interval'), { leastMs: 10_000, mostMs: day, otherwiseMs: 180_000 }),
    wait: flag(reader, at('wait'), false),
    timeoutMs: duration(reader, at('timeout'), { leastMs: 1000, mostMs: day, otherwiseMs: 300_000 }),
    historyMax: whole(reader, at('historyMax'), { least: 0, most: 1000, otherwise: 10 }),
    prune: flag(reader, at('prune'), false),
    pruneVolumes: flag(reader, at('pruneVolumes'), false),
    pruneResources: flag(reader, at('pruneResources'), false),
    pruneFirst: flag(reader, at('pruneFirst'), false),
    ...(flag(reader, at('disposable'), false) && { disposable: true }),
  }
  if (policy.pruneVolumes && !policy.prune)
    blame(reader, at('pruneVolumes'), 'pruneVolumes requires prune', 'Add prune: true, or remove pruneVolumes')
  if (policy.pruneFirst && !policy.prune && !policy.pruneResources) {
    blame(reader, at('pruneFirst'), 'pruneFirst requires prune or pruneResources', 'Add one of them, or remove pruneFirst')
  }
  return policy
}
