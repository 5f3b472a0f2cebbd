/** The client of the coordinator's HTTP API. Every call has a deadline, and an idempotent call can be retried. Redirects are not followed. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseJson } from '../lib/mapping.ts'
import { packageVersion } from '../lib/package.ts'
import type { ErrorAnswer } from '../model/wire/index.ts'
import { ApiError, ClientError, isTransient, TokenUnavailable } from './errors.ts'
import { connectionFailure, foreignResponse, proxyRefusal, timedOut } from './failure.ts'
import { type Environment, proxyFor } from './proxy.ts'
import { exchange } from './transport.ts'

export interface Retry {
  /** How long after the first failure another attempt may start. */
  forMs: number
  onRetry?: (error: ClientError) => void
}
export interface CallOptions {
  query?: Record<string, string | number | boolean | null | undefined>
  body?: unknown
  /** For each attempt; 30 s by default. */
  deadlineMs?: number
  signal?: AbortSignal | undefined
  /** Repeats the same request after a transient failure. Only for idempotent calls. */
  retry?: Retry
  /** Selects transient failures that are not retried. */
  isFinal?: (error: ClientError) => boolean
  /** Replaces the client's token. */
  token?: string
  headers?: Record<string, string>
}
export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
export interface Answer<T> {
  status: number
  body: T
}
export interface Client {
  /** Without a trailing slash. */
  url: string
  call<T>(method: Method, path: string, options?: CallOptions): Promise<Answer<T>>
  get<T>(path: string, options?: CallOptions): Promise<T>
}
/** A function is called before each attempt. */
export type TokenSource = string | (() => string | Promise<string>)
export interface ClientOptions {
  url: string
  /** Where the URL came from, for messages. */
  origin: string
  token: TokenSource | null | (() => string | null)
  /** Appended to the message of a 401. */
  tokenHint: string
  /** The next step if nothing answers at the URL. The default names no flag. */
  connectHint?: string | undefined
  /** Supplies the proxy variables. */
  environment: Environment
}

/** For short idempotent calls: long enough for a restart, with room for several attempts if a connection hangs. */
export const patiently = { deadlineMs: 10_000, retry: { forMs: 30_000 } } as const

/** An address that has never accepted a connection is more likely wrong than restarting, so it is retried only briefly. */
const firstContactMs = 5000
/** The coordinator's own 500 is usually a bug, which waiting does not fix. */
const internalErrorMs = 1000
const longestPauseMs = 2000
const longestRetryAfterMs = 10_000

/** Encodes user input as one path segment, so that it cannot reach another route. */
export const segment = (text: string): string => encodeURIComponent(text).replace(/^\.{1,2}$/, (dots) => dots.replaceAll('.', '%2E'))

const tokenFrom = async (source: ClientOptions['token'], stop: AbortSignal): Promise<string | null> => {
  const done = new AbortController()
  const stopped = async (): Promise<never> => {
    if (!stop.aborted) await once(stop, 'abort', { signal: done.signal })
    throw new ClientError('the token function did not return in time', null, true)
  }
  try {
    const token = typeof source === 'function' ? await Promise.race([source(), stopped()]) : source
    if (token === null || (typeof token === 'string' && /^[\x21-\x7e]+$/.test(token))) return token
    throw new Error('it must be a string of printable ASCII without spaces')
  } catch (error) {
    throw new TokenUnavailable(error)
  } finally {
    done.abort()
  }
}

export const createClient = ({ url, origin, token: source, tokenHint, connectHint, environment }: ClientOptions): Client => {
  const userAgent = `leasehold/${packageVersion()}`
  let known = false
  let connected = false

  const attempt = async <T>(method: Method, path: string, options: CallOptions, wait: { atLeastMs: number }): Promise<Answer<T>> => {
    const { query = {}, body, deadlineMs = 30_000, signal } = options
    const address = new URL(url + path)
    for (const [name, value] of Object.entries(query))
      if (value !== null && value !== undefined) address.searchParams.set(name, String(value))
    const proxy = proxyFor(address, environment)
    const deadline = AbortSignal.timeout(deadlineMs)
    const stop = signal ? AbortSignal.any([deadline, signal]) : deadline
    const token = await tokenFrom(options.token ?? source, stop).finally(() => signal?.throwIfAborted())
    const headers = {
      ...options.headers,
      accept: 'application/json',
      'user-agent': userAgent,
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    }
    const text = body === undefined ? undefined : JSON.stringify(body)
    const result = await exchange(
      {
        method,
        url: address,
        // Without a length, Node sends the body of a DELETE unframed.
        headers: text === undefined ? headers : { ...headers, 'content-length': String(Buffer.byteLength(text)) },
        body: text,
        signal: stop,
      },
      proxy,
    )
    const route = { url, origin, proxy, known, connectHint }
    connected ||= result.kind !== 'failed' || result.stage === 'sent'
    if (result.kind === 'tunnel-refused') throw proxyRefusal(route, result.proxy, result.status)
    if (result.kind === 'failed') {
      signal?.throwIfAborted()
      throw deadline.aborted ? timedOut(route, deadlineMs, result.stage === 'sent') : connectionFailure(route, result)
    }
    const { status } = result
    const parsed = parseObject(result.text)
    const ok = status >= 200 && status < 300
    wait.atLeastMs = Math.min(Number(result.retryAfter) * 1000 || 0, longestRetryAfterMs)
    if (parsed === null || !(ok || (status >= 400 && isErrorAnswer(parsed)))) throw foreignResponse(route, status)
    known = true
    if (ok) return { status, body: parsed as T }
    const answer = parsed as ErrorAnswer
    throw new ApiError(status, status === 401 ? { ...answer, message: `${answer.message}: ${tokenHint}` } : answer)
  }

  const call = async <T>(method: Method, path: string, options: CallOptions = {}): Promise<Answer<T>> => {
    const { retry, signal } = options
    let failedAt: number | undefined
    for (let pauseMs = 200; ; pauseMs = Math.min(pauseMs * 2, longestPauseMs)) {
      const wait = { atLeastMs: 0 }
      try {
        return await attempt<T>(method, path, options, wait)
      } catch (error) {
        if (retry === undefined || !isTransient(error) || options.isFinal?.(error)) throw error
        failedAt ??= performance.now()
        const internal = error instanceof ApiError && error.status === 500
        const limitMs = Math.min(retry.forMs, connected ? Infinity : firstContactMs, internal ? internalErrorMs : Infinity)
        if (performance.now() - failedAt >= limitMs) throw error
        retry.onRetry?.(error)
      }
      // The jitter spreads the clients that a restart disconnected together.
      const ms = Math.max(wait.atLeastMs, pauseMs * (0.5 + Math.random() / 2))
      await sleep(ms, undefined, { signal }).catch(() => signal?.throwIfAborted())
    }
  }

  return { url, call, get: async <T>(path: string, options?: CallOptions) => (await call<T>('GET', path, options)).body }
}

const parseObject = (text: string): object | null => {
  const value = parseJson(text)
  return typeof value === 'object' ? value : null
}

/** Gateways send similar JSON, but with a phrase such as "Not Found" in place of a code. */
const isErrorAnswer = (value: object): boolean =>
  'error' in value &&
  typeof value.error === 'string' &&
  /^[a-z\d_-]+$/.test(value.error) &&
  'message' in value &&
  typeof value.message === 'string'
