/**
 * The repositories of all applications. Requests for the same revision at about the same time share one fetch, so a hundred applications in
 * one repository, or a hung server, cost one call and one slot.
 */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { sha256 } from '../../lib/sha256.ts'
import { createHelm } from '../chart/helm.ts'
import type { Charts } from '../chart/index.ts'
import type { ChartRepositories } from '../chart/repositories.ts'
import { credentialFor, type CredentialLine } from '../git/credentials.ts'
import { defaultLimits, openRepository, type FetchResult, type Repository } from '../git/repository.ts'
import type { GitCall } from '../git/run.ts'
import { sopsDecrypter, type Decrypt } from '../sops.ts'
import { createSlots, type Slots } from '../../lib/slots.ts'

/** A fetch that began within this time is shared. */
export const togetherMs = 1000
const fetchesAtOnce = 16
const rendersAtOnce = 8

export interface SourcesOptions {
  /** A folder that only this process uses. */
  cache: string
  credentials: readonly CredentialLine[]
  knownHostsFile?: string | undefined
  ageKeyFile?: string | undefined
  environment: GitCall['environment']
  monotonic(): number
  chartRepositories: ChartRepositories
  openRepository?: typeof openRepository | undefined
}

export interface Sources {
  repository(url: string): Repository
  /** @param afterMs only a fetch that began after this monotonic time will do; null accepts one from the last second */
  fetch(url: string, revision: string, signal: AbortSignal, afterMs?: number | null): Promise<FetchResult>
  /** Limits concurrent renders, since each file read starts a git process. */
  rendering: Slots
  decrypt: Decrypt
  /** For one rendering. */
  charts(signal: AbortSignal): Charts
  /** Deletes the caches that were unused at two consecutive calls. */
  reclaim(urls: ReadonlySet<string>): Promise<void>
  stop(): void
}

const folderOf = (url: string): string => sha256(url).slice(0, 24)

export const createSources = (options: SourcesOptions): Sources => {
  const repositories = new Map<string, Repository>()
  const asked = new Map<string, { begunMs: number; result: Promise<FetchResult> }>()
  const slots = createSlots(fetchesAtOnce)
  const helm = createHelm({ folder: options.cache, searchPath: options.environment['PATH'] })
  const own = new AbortController()
  let unused = new Set<string>()

  const repository = (url: string): Repository => {
    const known = repositories.get(url)
    if (known) return known
    const { cache, credentials, knownHostsFile, environment } = options
    const open = options.openRepository ?? openRepository
    const made = open({
      url,
      cache,
      knownHostsFile,
      environment,
      credential: credentialFor(url, credentials),
      limits: defaultLimits,
    })
    repositories.set(url, made)
    return made
  }

  const begin = (url: string, revision: string, afterMs: number | null): Promise<FetchResult> => {
    const key = `${url}\n${revision}`
    const now = options.monotonic()
    const before = asked.get(key)
    if (before !== undefined && (afterMs === null ? now - before.begunMs < togetherMs : before.begunMs > afterMs)) return before.result
    for (const [each, { begunMs }] of asked) if (now - begunMs >= togetherMs) asked.delete(each)
    const result = slots
      .run(own.signal, () => repository(url).fetch(revision, own.signal))
      .catch((error: unknown): FetchResult => ({ ok: false, message: error instanceof Error ? error.message : String(error) }))
    asked.set(key, { begunMs: now, result })
    return result
  }

  return {
    repository,
    rendering: createSlots(rendersAtOnce),
    decrypt: sopsDecrypter(options.ageKeyFile, options.environment['PATH']),
    charts: (signal) => ({ helm, fetch: options.chartRepositories(signal) }),
    async fetch(url, revision, signal, afterMs = null) {
      signal.throwIfAborted()
      const { promise, reject } = Promise.withResolvers<never>()
      const stop = (): void => reject(signal.reason as Error)
      signal.addEventListener('abort', stop, { once: true })
      try {
        return await Promise.race([begin(url, revision, afterMs), promise])
      } finally {
        signal.removeEventListener('abort', stop)
        promise.catch(() => {})
      }
    },
    async reclaim(urls) {
      const wanted = new Set([...urls].map(folderOf))
      const there = (await readdir(options.cache).catch((): string[] => [])).filter((name) => /^[0-9a-f]{24}$/.test(name))
      const idle = new Set(there.filter((name) => !wanted.has(name)))
      for (const url of repositories.keys()) if (!urls.has(url)) repositories.delete(url)
      for (const name of idle) if (unused.has(name)) await rm(join(options.cache, name), { recursive: true, force: true })
      unused = idle
    },
    stop: () => own.abort(new Error('the process is shutting down')),
  }
}
