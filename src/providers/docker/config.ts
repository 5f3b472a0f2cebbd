import { isAbsolute, normalize } from 'node:path/posix'
import { AddressError, defaultHost, type EngineAddress, parseAddress } from '../../lib/docker/address.ts'
import { ConfigError } from '../contract.ts'
import { anyText, type Format, ifSet, readSettings } from '../cloud/settings.ts'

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

/** Less than half the deadline of a call. */
const maximumGraceSeconds = 10
const imageFormat: Format = [/./s, 'an image name']

const validFolder = (folder: unknown): string | undefined => {
  if (typeof folder !== 'string' || !isAbsolute(folder) || normalize(folder) !== folder || /[:\0]|\/$/.test(folder)) return undefined
  return /^\/(\.leasehold(-guard)?|proc|sys|dev|etc)?(\/|$)/.test(folder) ? undefined : folder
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
  const read = readSettings('docker', config)
  const parsed: DockerConfig = {
    host: read.text('host', anyText) ?? defaultHost(environment),
    tlsCa: read.text('tlsCa', anyText),
    tlsCert: read.text('tlsCert', anyText),
    tlsKey: read.text('tlsKey', anyText),
    image: read.text('image', anyText) ?? 'debian:stable-slim',
    ...ifSet({
      allowedImages: read.list('allowedImages', imageFormat),
      serviceImages: read.list('serviceImages', imageFormat),
      pull: read.word('pull', ['missing', 'never']),
      runtime: read.text('runtime', anyText),
      platform: read.text('platform', anyText),
      shmMb: read.number('shmMb', 1, 2 ** 24),
      proxies: read.word('proxies', ['none', 'without-password', 'with-password']),
    }),
    folder: read.take('folder', 'an absolute path in the box, such as /work, and not a system directory', validFolder) ?? '/work',
    network: read.word('network', ['own', 'internal']) ?? 'own',
    root: read.word('root', ['writable', 'readonly']) ?? 'writable',
    graceSeconds: read.number('graceSeconds', 0, maximumGraceSeconds) ?? 5,
    memoryMb: read.number('memoryMb', 6, 2 ** 24),
    cpus: read.number('cpus', 0.01, 4096),
  }
  read.done()
  addressOf(parsed)
  return parsed
}
