/** Decides which entries of a repository's `.leasehold.yml` apply, and which of them need the user's approval. */
import type { Services } from '../provision/services.ts'

export interface Install {
  /** A shell script, or a program and its arguments. */
  run: string | string[]
  /** Paths or patterns below the repository's root. A change to one of these files makes the command run again. */
  files: string[]
}

/** Named like the flags that they are defaults for. */
export interface RepoOptions {
  backend?: string
  provider?: string
  fleet?: string
  type?: string
  image?: string
  region?: string
  disk?: number
  spot?: boolean
  workdir?: string
  user?: string
  services?: Services | false
  /** A file can only give `.`, the work tree's own name, or `worktree` for that name with one box for all branches. */
  reuse?: string | false
  ttl?: number
  idle?: number
  sync?: boolean | 'git'
  /** These four are only in a job. */
  envFrom?: string[]
  syncBack?: boolean
  watch?: boolean
  ports?: string[]
  syncLimit?: number
  exclude?: string[]
  /** Null forwards the local value. */
  env?: Record<string, string | null>
  download?: string[]
  install?: Install | false
  /** Only in a job: a shell script, or a program and its arguments. */
  run?: string | string[]
  description?: string
}

/** The name of a drafted job that leaves out some of the project's tests, so that `--job test` cannot pass without them. */
export const partialTestJob = 'some-tests'

const placeKeys = ['backend', 'provider', 'fleet'] as const
const machineKeys = ['type', 'image', 'region', 'disk', 'spot', 'workdir', 'user'] as const
export const leaseKeys = [...placeKeys, ...machineKeys, 'ttl', 'idle', 'reuse', 'services'] as const
/** The top-level keys of the file. */
export const repoKeys: readonly string[] = [...leaseKeys, 'sync', 'syncLimit', 'exclude', 'env', 'download', 'install', 'jobs']

export const without = <T extends object>(options: T, keys: readonly string[]): T =>
  Object.fromEntries(Object.entries(options).filter(([key]) => !keys.includes(key))) as T

export const namesPlace = (options: RepoOptions): boolean => placeKeys.some((key) => options[key] !== undefined)

/** The entries of `base` that `over` leaves in effect. A machine belongs to its backend, so choosing another backend drops both. */
export const remaining = (base: RepoOptions, over: RepoOptions): RepoOptions => {
  const moves = placeKeys.some((key) => over[key] !== undefined && over[key] !== base[key])
  const dropsMachine = moves && (namesPlace(base) || over.fleet !== undefined)
  const replaced = Object.keys(over).filter((key) => key !== 'env' && key !== 'exclude')
  const left = without(base, [...replaced, ...(moves ? placeKeys : []), ...(dropsMachine ? machineKeys : [])])
  return { ...left, env: without(base.env ?? {}, Object.keys(over.env ?? {})) }
}

/** Variables and excludes add up. Any other entry of `over` replaces that of `base`. */
export const layered = (base: RepoOptions, over: RepoOptions): RepoOptions => ({
  ...remaining(base, over),
  ...over,
  env: { ...base.env, ...over.env },
  exclude: [...(base.exclude ?? []), ...(over.exclude ?? [])],
})

export const forwardedBy = ({ env = {} }: RepoOptions): string[] => Object.keys(env).filter((name) => env[name] === null)
