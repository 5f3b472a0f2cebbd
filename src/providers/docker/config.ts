import { isAbsolute, normalize } from 'node:path/posix'
import { AddressError, defaultHost, type EngineAddress, parseAddress } from '../../lib/docker/address.ts'
import { readAs } from '../../model/settings/shapes.ts'
import { ConfigError, engineConfigKeys } from '../contract.ts'

export interface DockerConfig {
  /** As configured. `address` is the parsed form. */
  host: string
  /** Paths of PEM files on the coordinator's machine, for `tcp://`; null: none. */
  tlsCa: string | null
  tlsCert: string | null
  tlsKey: string | null
  /** The default image of boxes. */
  image: string
  /** Other images that every user may choose. */
  allowedImages?: string[]
  /** Images that every user may run as a service. */
  serviceImages?: string[]
  /** Default: `missing`. */
  pull?: 'missing' | 'never'
  /** Where a box's volume is mounted, and where commands begin. */
  folder: string
  /** `own`: a network with outside access. `internal`: one without. */
  network: 'own' | 'internal'
  /** With `readonly`, only the volume, `/tmp`, `/run` and `/var/tmp` are writable. */
  root: 'writable' | 'readonly'
  /** The time between TERM and KILL in a removal. */
  graceSeconds: number
  /** Per box, in MiB. Null: no limit. */
  memoryMb: number | null
  /** Per box. Null: no limit. */
  cpus: number | null
  /** An OCI runtime that the Engine knows, such as gVisor's `runsc`. Default: the Engine's. */
  runtime?: string
  /** Such as `linux/amd64`. Default: `DOCKER_DEFAULT_PLATFORM`, or the Engine's own. */
  platform?: string | undefined
  /** The size of `/dev/shm`, in MiB. Default: the Engine's. */
  shmMb?: number
  /** Whether boxes get the proxies of Docker's `config.json`. Default: `without-password` in direct mode, else `none`. */
  proxies?: 'none' | 'without-password' | 'with-password'
}

const defaults = { image: 'debian:stable-slim', folder: '/work', network: 'own', root: 'writable', graceSeconds: 5 } as const
/** Less than half the deadline of a call. */
const maximumGraceSeconds = 10
const keys = [
  'host',
  'tlsCa',
  'tlsCert',
  'tlsKey',
  'image',
  'allowedImages',
  'serviceImages',
  'pull',
  'folder',
  'network',
  'root',
  'graceSeconds',
  'memoryMb',
  'cpus',
  'runtime',
  'platform',
  'shmMb',
  'proxies',
] as const satisfies (keyof DockerConfig)[]

type Given = Partial<Record<keyof DockerConfig, unknown>>

const textOr = <T extends string | null>(given: Given, key: keyof DockerConfig, byDefault: T): string | T => {
  const value = given[key] ?? byDefault
  if (value !== null && (typeof value !== 'string' || value === '' || value.includes('\0')))
    throw new ConfigError(`${key} must be a non-empty string`)
  return value as string | T
}

const oneOf = <T extends string>(given: Given, key: keyof DockerConfig, values: readonly [T, ...T[]]): T => {
  const known = values.find((one) => one === readAs('word', given[key] ?? values[0]))
  if (known === undefined) throw new ConfigError(`${key} must be one of ${values.join(', ')}`)
  return known
}

const numberOr = <T extends number | null>(given: Given, key: keyof DockerConfig, byDefault: T, from: number, to: number): number | T => {
  const value = readAs('number', given[key] ?? byDefault)
  if (value !== null && (typeof value !== 'number' || !(value >= from && value <= to)))
    throw new ConfigError(`${key} must be a number from ${from} to ${to}`)
  return value as number | T
}

const imagesOf = (given: unknown, key: string): string[] => {
  const images: unknown = typeof given === 'string' ? given.split(/\s*,\s*/) : given
  if (Array.isArray(images) && images.every((one): one is string => typeof one === 'string' && one !== '')) return images
  throw new ConfigError(`${key} must be a list of image names`)
}

const folderOf = (given: Given): string => {
  const folder = textOr(given, 'folder', defaults.folder)
  const taken = /^\/(\.leasehold(-guard)?|proc|sys|dev|etc)?(\/|$)/.test(folder)
  if (!isAbsolute(folder) || normalize(folder) !== folder || folder.endsWith('/') || folder.includes(':') || taken)
    throw new ConfigError('folder must be an absolute path in the box, such as /work, and not a system directory')
  return folder
}

/** @throws ConfigError */
export const addressOf = ({ host, tlsCa, tlsCert, tlsKey }: Pick<DockerConfig, 'host' | 'tlsCa' | 'tlsCert' | 'tlsKey'>): EngineAddress => {
  const given = [tlsCa, tlsCert, tlsKey].filter((path) => path !== null).length
  if (given !== 0 && given !== 3) throw new ConfigError('tlsCa, tlsCert and tlsKey must be set together')
  try {
    return parseAddress(host, tlsCa !== null && tlsCert !== null && tlsKey !== null ? { ca: tlsCa, cert: tlsCert, key: tlsKey } : null)
  } catch (error) {
    if (error instanceof AddressError) throw new ConfigError(`host: ${error.message} (tlsCa, tlsCert, tlsKey)`)
    throw error
  }
}

/** Throws `ConfigError`, naming the key. Missing and null give the default. */
export const parseDockerConfig = (config: unknown, environment = process.env): DockerConfig => {
  if (config !== undefined && config !== null && (typeof config !== 'object' || Array.isArray(config)))
    throw new ConfigError('the configuration of a docker backend must be a mapping')
  const given = (config ?? {}) as Given
  const surplus = Object.keys(given).find((key) => ![...keys, ...engineConfigKeys].includes(key))
  if (surplus !== undefined)
    throw new ConfigError(`unknown key '${surplus}'; valid keys for a docker backend: ${[...keys, ...engineConfigKeys].join(', ')}`)
  const parsed: DockerConfig = {
    host: textOr(given, 'host', defaultHost(environment)),
    tlsCa: textOr(given, 'tlsCa', null),
    tlsCert: textOr(given, 'tlsCert', null),
    tlsKey: textOr(given, 'tlsKey', null),
    image: textOr(given, 'image', defaults.image),
    // Stored only when given, so that an older version can still read the backend.
    ...(given.allowedImages == null ? {} : { allowedImages: imagesOf(given.allowedImages, 'allowedImages') }),
    ...(given.serviceImages == null ? {} : { serviceImages: imagesOf(given.serviceImages, 'serviceImages') }),
    ...(given.pull == null ? {} : { pull: oneOf(given, 'pull', ['missing', 'never']) }),
    ...(given.runtime == null ? {} : { runtime: textOr(given, 'runtime', '') }),
    ...(given.platform == null ? {} : { platform: textOr(given, 'platform', '') }),
    ...(given.shmMb == null ? {} : { shmMb: numberOr(given, 'shmMb', 0, 1, 2 ** 24) }),
    ...(given.proxies == null ? {} : { proxies: oneOf(given, 'proxies', ['none', 'without-password', 'with-password']) }),
    folder: folderOf(given),
    network: oneOf(given, 'network', ['own', 'internal']),
    root: oneOf(given, 'root', ['writable', 'readonly']),
    graceSeconds: numberOr(given, 'graceSeconds', defaults.graceSeconds, 0, maximumGraceSeconds),
    memoryMb: numberOr(given, 'memoryMb', null, 6, 2 ** 24),
    cpus: numberOr(given, 'cpus', null, 0.01, 4096),
  }
  addressOf(parsed)
  return parsed
}
