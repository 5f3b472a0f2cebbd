/**
 * The repositories of all applications. Those that ask for one revision of one repository at about the same time are given one answer, so that a hundred
 * applications of one repository, or a server that hangs, cost one call and one place.
 */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { sha256 } from '../../lib/sha256.ts'
import { credentialFor, type CredentialLine } from '../git/credentials.ts'
import { defaultLimits, openRepository, type FetchResult, type Repository } from '../git/repository.ts'
import type { GitCall, GitLimits } from '../git/run.ts'
import { sopsDecrypter, type Decrypt } from '../sops.ts'
import { createSlots, type Slots } from './slots.ts'

/** ms: an answer that was asked for this long ago is still the answer of now. */
export const togetherMs = 1000
const fetchesAtOnce = 16
const rendersAtOnce = 8

export interface SourcesOptions {
  /** A folder of this process alone. */
  cache: string
  credentials: readonly CredentialLine[]
  knownHostsFile?: string | undefined
  ageKeyFile?: string | undefined
  environment: GitCall['environment']
  monotonic(): number
  limits?: GitLimits
}

export interface Sources {
  repository(url: string): Repository
  /** @param afterMs of the monotonic clock: only an answer that was asked for after it; null: one of the last second will do */
  fetch(url: string, revision: string, signal: AbortSignal, afterMs?: number | null): Promise<FetchResult>
  /** For what reads the files of a commit: each file is a process of git. */
  rendering: Slots
  decrypt: Decrypt
  /** Caches that were in nobody's use at two calls in a row are deleted (prune 2.4). */
  reclaim(urls: ReadonlySet<string>): Promise<void>
  stop(): void
}

const folderOf = (url: string): string => sha256(url).slice(0, 24)

export const createSources = (options: SourcesOptions): Sources => {
  const repositories = new Map<string, Repository>()
  const asked = new Map<string, { begunMs: number; result: Promise<FetchResult> }>()
  const slots = createSlots(fetchesAtOnce)
  const own = new AbortController()
  let unused = new Set<string>()

  const repository = (url: string): Repository => {
    const known = repositories.get(url)
    if (known) return known
    const { cache, credentials, knownHostsFile, environment } = options
    const made = openRepository({
      url,
      cache,
      knownHostsFile,
      environment,
      credential: credentialFor(url, credentials),
      limits: options.limits ?? defaultLimits,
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
