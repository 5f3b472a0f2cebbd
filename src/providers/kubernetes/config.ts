/** The settings of a `kubernetes` backend. `docs/reference/providers.md` describes each. */
import { isMapping } from '../../lib/mapping.ts'
import { readTagSettings, type TagRules, type TagSettings } from '../cloud/backend-tags.ts'
import { readSettings, type Format } from '../cloud/settings.ts'
import { ConfigError, type Timing } from '../contract.ts'

export const defaultTiming: Required<Timing> = {
  visibilitySeconds: 0,
  // An API server ends every request after 60 s.
  createDeadlineSeconds: 90,
  callDeadlineSeconds: 60,
  bootDeadlineSeconds: 600,
  backstopSeconds: 300,
  marginSeconds: 600,
}

/** A backend covers one namespace of one cluster. */
export const location = 'cluster'

export interface Target {
  kubeconfig: string | null
  /** Null until `completeConfig` has pinned it, like `namespace`. It stays null with in-cluster credentials. */
  context: string | null
  namespace: string | null
}

export interface KubernetesConfig extends Required<Timing>, Target, TagSettings {
  types: string[]
  allowedTypes: string[]
  image: string
  allowedImages: string[]
  diskGB: number | null
  maxDiskGB: number
  folder: string
  ports: string[]
  registryAuthFile: string | null
  serviceAccount: string | null
  runtimeClass: string | null
  nodeSelector: string[]
  runAsUser: number | null
  podOverlay: Record<string, unknown> | null
  graceSeconds: number
  pollSeconds: number
  stuckSeconds: number
}

const amount = String.raw`(?!0(?:\.0+)?[a-z])(\d{1,4}(?:\.\d{1,3})?)`
export const typeFormat: Format = [new RegExp(`^${amount}cpu-${amount}gb$`), 'a size such as 2cpu-4gb or 0.5cpu-1gb']
export const imageFormat: Format = [/^[a-z\d][\w.:/@-]*$/i, 'an image name such as node:24']
export const namespaceFormat: Format = [/^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/, 'a namespace name']
const objectName: Format = [/^[a-z\d][a-z\d.-]{0,252}$/, 'the name of a Kubernetes object']
const path: Format = [/^\/[^\0]+$/, 'an absolute path']
const folder: Format = [
  /^(?!\/(?:bin|dev|etc|proc|sys|usr)?(?:\/|$))(?:\/\w[\w.-]*)+$/,
  'an absolute path such as /work, and not a system directory',
]

const word = String.raw`[A-Za-z\d](?:[\w.-]{0,61}[A-Za-z\d])?`
const subdomain = String.raw`[a-z\d](?:[a-z\d-]*[a-z\d])?`
const labelRule = 'at most 63 letters, digits and - _ . with a letter or digit at each end'
const tagRules: TagRules = {
  key: [
    new RegExp(String.raw`^(?:${subdomain}(?:\.${subdomain})*/)?${word}$`),
    `${labelRule}, after an optional prefix such as example.com/`,
  ],
  value: [new RegExp(`^(?:${word})?$`), labelRule],
  most: 50,
}

export const labelProblem = (labels: Readonly<Record<string, string>>): string | null => {
  for (const [key, value] of Object.entries(labels)) {
    if (!tagRules.key[0].test(key)) return `Kubernetes does not allow the key "${key}"; use ${tagRules.key[1]}`
    if (!tagRules.value[0].test(value)) return `Kubernetes does not allow the value of "${key}"; use ${labelRule}`
  }
  return null
}

export const parseKubernetesConfig = (given: unknown): KubernetesConfig => {
  const read = readSettings('kubernetes', given)
  const config: KubernetesConfig = {
    kubeconfig: read.text('kubeconfig', path),
    context: read.text('context', [/^\P{C}+$/u, 'the name of a context']),
    namespace: read.text('namespace', namespaceFormat),
    types: read.list('types', typeFormat) ?? ['1cpu-2gb'],
    allowedTypes: read.list('allowedTypes', typeFormat) ?? [],
    image: read.text('image', imageFormat) ?? 'debian:stable-slim',
    allowedImages: read.list('allowedImages', imageFormat) ?? [],
    diskGB: read.integer('diskGB', 1, 16_384),
    maxDiskGB: read.integer('maxDiskGB', 1, 16_384) ?? 200,
    folder: read.text('folder', folder) ?? '/work',
    ports: read.list('ports', [/^[1-9]\d{0,4}$/, 'a port number']) ?? [],
    registryAuthFile: read.text('registryAuthFile', path),
    serviceAccount: read.text('serviceAccount', objectName),
    runtimeClass: read.text('runtimeClass', objectName),
    nodeSelector: read.list('nodeSelector', [/^[\w./-]+=[\w.-]*$/, 'a node label as KEY=VALUE']) ?? [],
    runAsUser: read.integer('runAsUser', 1, 2 ** 31 - 1),
    podOverlay: read.take('podOverlay', 'a mapping with metadata or spec, as in a pod', (value) => (isMapping(value) ? value : undefined)),
    graceSeconds: read.integer('graceSeconds', 1, 600) ?? 5,
    pollSeconds: read.integer('pollSeconds', 1, 3600) ?? 15,
    stuckSeconds: read.integer('stuckSeconds', 0, 86_400) ?? 120,
    ...readTagSettings(read, tagRules),
    ...read.timing(defaultTiming),
  }
  read.done()
  if (config.types.length === 0) throw new ConfigError('types must not be empty')
  if (config.ports.some((port) => Number(port) > 65_535)) throw new ConfigError('ports must be from 1 to 65535')
  return config
}
