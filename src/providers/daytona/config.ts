/** The settings of a `daytona` backend. `docs/reference/providers.md` describes each. */
import { readTagSettings, type TagRules, type TagSettings } from '../cloud/backend-tags.ts'
import { readSettings, urlFormat, type Format } from '../cloud/settings.ts'
import { ConfigError, type Timing } from '../contract.ts'

export const defaultTiming: Required<Timing> = {
  visibilitySeconds: 30,
  createDeadlineSeconds: 120,
  callDeadlineSeconds: 30,
  bootDeadlineSeconds: 600,
  backstopSeconds: 300,
  marginSeconds: 600,
}

export const fallbackRegion = 'us'

export interface DaytonaConfig extends Required<Timing>, TagSettings {
  apiKeyVariable: string
  apiKeyFile: string | null
  regions: string[]
  /** The default type, then its fallbacks. */
  types: string[]
  allowedTypes: string[]
  image: string
  allowedImages: string[]
  diskGB: number
  maxDiskGB: number
  folder: string
  accessMinutes: number
  sshHostKeys: string[]
  endpoint: string | null
  pageSize: number
}

const region: Format = [/^[\w-]{1,64}$/, 'a region id such as us or eu']
const path: Format = [/^\/[^\0\n]+$/, 'an absolute path']
const reference = /^\w[\w./:@-]{0,254}$/
export const imageFormat: Format = [reference, 'a container image such as ubuntu:24.04']
const typeFormat: Format = [reference, 'a snapshot such as daytona-small, or a size such as 2cpu-4gb']
export const hostKeyFormat: Format = [/^[a-z][\w@.-]+ [A-Za-z0-9+/]+=*$/, 'a public key without a comment, such as "ssh-ed25519 AAAA..."']

const tagRules: TagRules = {
  key: [/^\P{C}{1,255}$/u, 'up to 255 printable characters'],
  value: [/^\P{C}{0,255}$/u, 'up to 255 printable characters'],
  most: 50,
}

/** Null if the type is a snapshot, which has its own size and image. */
export const sizeOf = (type: string): { cpu: number; memory: number } | null => {
  const [, cpu, memory] = /^([1-9]\d*)cpu-([1-9]\d*)gb$/.exec(type) ?? []
  return cpu === undefined ? null : { cpu: Number(cpu), memory: Number(memory) }
}

export const parseDaytonaConfig = (given: unknown): DaytonaConfig => {
  const read = readSettings('daytona', given)
  const first = read.text('region', region)
  const regions = [...(first === null ? [] : [first]), ...(read.list('regions', region) ?? [])]
  const config: DaytonaConfig = {
    apiKeyVariable: read.text('apiKeyVariable', [/^[A-Z_][A-Z0-9_]*$/, 'the upper-case name of a variable']) ?? 'DAYTONA_API_KEY',
    apiKeyFile: read.text('apiKeyFile', path),
    regions: regions.length > 0 ? [...new Set(regions)] : [fallbackRegion],
    types: read.list('types', typeFormat) ?? ['daytona-small'],
    allowedTypes: read.list('allowedTypes', typeFormat) ?? [],
    image: read.text('image', imageFormat) ?? 'ubuntu:24.04',
    allowedImages: read.list('allowedImages', imageFormat) ?? [],
    diskGB: read.integer('diskGB', 1, 16_384) ?? 3,
    maxDiskGB: read.integer('maxDiskGB', 1, 16_384) ?? 10,
    folder: read.text('folder', path) ?? '/home/daytona/work',
    accessMinutes: read.integer('accessMinutes', 10, 1440) ?? 60,
    sshHostKeys: read.list('sshHostKeys', hostKeyFormat) ?? [],
    endpoint: read.text('endpoint', urlFormat),
    pageSize: read.integer('pageSize', 1, 200) ?? 200,
    ...readTagSettings(read, tagRules),
    ...read.timing(defaultTiming),
  }
  read.done()
  if (config.types.length === 0) throw new ConfigError('types must not be empty')
  return config
}
