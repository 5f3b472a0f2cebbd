/** Sends requests to the Hetzner Cloud API with one token. Only reads are retried. */
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { steadyNow } from '../../lib/clock.ts'
import { errorText } from '../../lib/redact.ts'
import { CloudError, hasCode } from '../cloud/errors.ts'
import { connectionProblem } from '../cloud/outbound.ts'
import { createReadRetry } from '../cloud/retry.ts'
import type { CallContext } from '../contract.ts'
import type { HetznerConfig } from './config.ts'
import { hetznerError, tokenAdvice, type ErrorBody } from './errors.ts'

export type Transport = (url: URL, options: RequestInit) => Promise<Response>
export type Query = Record<string, string | string[]>

export interface Request {
  method?: 'POST' | 'PUT' | 'DELETE'
  path: string
  query?: Query
  body?: object
}

export interface Api {
  config: HetznerConfig
  /** From the latest `RateLimit-Remaining` header. */
  remaining: number | null
  /** @throws CloudError */
  send<T>(request: Request, context: CallContext): Promise<T>
}

/** Read for every call, so that a rotated file takes effect without a restart. */
export const readToken = async ({ tokenFile, tokenVariable }: HetznerConfig): Promise<string> => {
  const unusable = (why: string): never => {
    const message = `no Hetzner API token was found: ${tokenFile ?? tokenVariable} ${why}. ${tokenAdvice}, and provide it where the coordinator or the direct command runs`
    throw new CloudError('credentials', 'NoCredentials', message)
  }
  const text = tokenFile === null ? process.env[tokenVariable] : await readFile(tokenFile, 'utf8').catch(() => unusable('cannot be read'))
  const token = text?.trim() || unusable('is empty or not set')
  // An invalid header value would be quoted in the error of `fetch`.
  return /^[\w-]+$/.test(token) ? token : unusable('contains characters that no token has')
}

const operations = { GET: 'read', PUT: 'read', POST: 'create', DELETE: 'delete' } as const

/** Requests are not paced while more than half of the project's 3,600 are left. */
const plenty = 1800

const quietMs = 5000
const longestProbeMs = 2000

/** After a quiet period the rate bucket's level is unknown, so one request goes ahead of the others to learn it. */
const probing = (send: Api['send']): Api['send'] => {
  let probe: Promise<unknown> = Promise.resolve()
  let lastAt = -Infinity
  return async <T>(request: Request, context: CallContext): Promise<T> => {
    const isProbe = steadyNow() - lastAt > quietMs
    lastAt = steadyNow()
    if (!isProbe) await probe
    const answer = send<T>(request, context)
    if (isProbe) probe = Promise.race([answer.catch(() => {}), sleep(longestProbeMs, undefined, { ref: false })])
    return answer
  }
}

const retryingReads =
  (send: Api['send'], retryRead = createReadRetry()): Api['send'] =>
  <T>(request: Request, context: CallContext): Promise<T> =>
    request.method === undefined ? retryRead(context.signal, () => send<T>(request, context)) : send<T>(request, context)

export const connect = (config: HetznerConfig, token: string, transport: Transport): Api => {
  const endpoint = (config.endpoint ?? (process.env['HCLOUD_ENDPOINT'] || 'https://api.hetzner.cloud/v1')).replace(/\/$/, '')
  const send = async <T>({ method, path, query = {}, body }: Request, { signal, charge, remaining }: CallContext): Promise<T> => {
    const request = `${method ?? 'GET'} /${path}`
    const url = new URL(`${endpoint}/${path}`)
    for (const [key, values] of Object.entries(query)) for (const value of [values].flat()) url.searchParams.append(key, value)
    if ((api.remaining ?? 0) <= plenty) await charge?.(operations[method ?? 'GET'], '')
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json', 'user-agent': 'leasehold' }
    const options = { method: method ?? 'GET', headers, signal, body: body ? JSON.stringify(body) : null }
    const response = await transport(url, options).catch((error: unknown) => {
      throw new CloudError('failed', 'Unreachable', `${request} got no answer from ${url.host}: ${connectionProblem(error)}`, request)
    })
    const answer = (response.status === 204 ? {} : await response.json().catch(() => null)) as { error?: Partial<ErrorBody> } | null
    const left = response.headers.get('ratelimit-remaining') ?? ''
    if (/^\d+$/.test(left)) {
      api.remaining = Number(left)
      await remaining?.(api.remaining)
    }
    if (response.ok && answer) return answer as T
    const { code, message } = answer?.error ?? {}
    if (typeof code !== 'string' || typeof message !== 'string') throw invalidResponse(`${request} (HTTP ${response.status})`)
    throw hetznerError(response.status, { ...answer?.error, code, message: message.replaceAll(token, '[token]') }, request)
  }
  const api: Api = { config, remaining: null, send: retryingReads(probing(send)) }
  return api
}

export const invalidResponse = (request: string): CloudError =>
  new CloudError('failed', 'InvalidResponse', `the answer to ${request} is not from Hetzner. Check the endpoint and any proxy`, request)

export const nullIfMissing = (error: unknown): null => {
  if (hasCode(error, /^not_found$/)) return null
  throw error
}

export const pageSize = 50

export interface Page<T> {
  items: T[]
  next: number | null
  last: number | null
}

/** One page, in the order of ids. */
export const pageOf = async <T>(api: Api, path: string, query: Query, page: number, context: CallContext): Promise<Page<T>> => {
  type Answer = Record<string, unknown> & { meta?: { pagination?: { next_page?: number | null; last_page?: number | null } } }
  const answer = await api.send<Answer>({ path, query: { ...query, sort: 'id:asc', page: `${page}`, per_page: `${pageSize}` } }, context)
  const [items, { next_page: next, last_page: last = null } = {}] = [answer[path], answer.meta?.pagination]
  if (!Array.isArray(items) || next === undefined || (next !== null && next <= page)) throw invalidResponse(`GET /${path}`)
  return { items: items as T[], next, last }
}

/**
 * Pages are numbered, so a deletion moves later items to earlier pages, and reading forwards would skip some. This finds the last page
 * and reads backwards, which can only repeat items; the repeats are dropped.
 */
export async function* pagesOf<T extends { id: number }>(api: Api, path: string, query: Query, context: CallContext): AsyncGenerator<T[]> {
  let number = 1
  let page = await pageOf<T>(api, path, query, number, context)
  while (page.next !== null) page = await pageOf<T>(api, path, query, (number = Math.max(page.next, page.last ?? 0)), context)
  const seen = new Set<number>()
  for (;;) {
    yield page.items.filter(({ id }) => !seen.has(id) && seen.add(id))
    if (--number === 0) return
    page = await pageOf<T>(api, path, query, number, context)
  }
}

/** Names are unique in a project. */
export const byName = async <T extends { name: string }>(
  api: Api,
  path: string,
  name: string,
  context: CallContext,
): Promise<T | undefined> => (await pageOf<T>(api, path, { name }, 1, context)).items.find((one) => one.name === name)

/** Makes the reads of a create draw on the budget that is reserved for creates. */
export const creating = <C extends CallContext>(context: C): C => ({
  ...context,
  charge: async (_operation, location) => context.charge?.('create', location),
})

/**
 * Creates a resource, or finds the one with its name. Any refusal is followed by a lookup, because a repeated request can fail another
 * check, such as a limit, before the one for a unique name.
 */
export const ensure = async <T extends { name: string }, More = object>(
  api: Api,
  path: string,
  body: { name: string } & Record<string, unknown>,
  context: CallContext,
): Promise<{ item: T; answer?: More }> => {
  try {
    const answer = await api.send<More & Record<string, T | undefined>>({ method: 'POST', path, body }, context)
    const item = answer[path.slice(0, -1)]
    if (!item) throw invalidResponse(`POST /${path}`)
    return { item, answer }
  } catch (error) {
    if (!(error instanceof CloudError) || !['refused', 'unsuitable', 'capacity', 'quota'].includes(error.failure)) throw error
    const item = await byName<T>(api, path, body.name, context).catch((cause: unknown) => {
      throw new Error(`${error.message}; an earlier request may have succeeded, but the lookup failed: ${errorText(cause)}`)
    })
    if (item) return { item }
    throw error.code === 'uniqueness_error' ? new Error(`${body.name} exists but is not visible yet`) : error
  }
}
