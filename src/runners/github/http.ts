/** Requests to GitHub: deadlines, errors with GitHub's own reason, and the pause that a rate limit asks for. */
import { proxyFor, type Environment } from '../../client/proxy.ts'
import { exchange, type Exchange, type Request } from '../../client/transport.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { parseMapping } from '../../lib/mapping.ts'
import { redact } from '../../lib/redact.ts'
import { pause } from '../pause.ts'

export type Transport = (request: Request) => Promise<Exchange>

export const networkTransport =
  (environment: Environment): Transport =>
  (request) =>
    exchange(request, proxyFor(request.url, environment))

export class GitHubError extends Error {
  /** Null: no response arrived. */
  readonly status: number | null
  /** The name of GitHub's exception, if it gave one. */
  readonly typeName: string
  /** The same request may succeed later. */
  readonly transient: boolean

  constructor(message: string, status: number | null, typeName = '', transient = status === null || status >= 500) {
    super(redact(message))
    this.status = status
    this.typeName = typeName
    this.transient = transient
  }
}

export const isException = (error: unknown, name: string): boolean => error instanceof GitHubError && error.typeName.includes(name)
export const isRefusal = (error: unknown): error is GitHubError => error instanceof GitHubError && !error.transient

export interface Call {
  /** Completes "failed to". Errors never show the address, which may contain a token. */
  what: string
  method: 'GET' | 'POST' | 'PATCH' | 'DELETE'
  url: string | URL
  authorization: string
  body?: unknown
  headers?: Record<string, string>
  /** The status that means success without a body. */
  expects?: 202 | 204
  /** Although 204 is expected, 200 with a body is a success too. */
  mayHaveBody?: true
  deadlineMs?: number
  signal?: AbortSignal
}

/** Resolves to the parsed body, or to null for the expected status. @throws GitHubError */
export type Send = <T>(call: Call) => Promise<T | null>

/** @param stop ends a wait for a rate limit */
export const createSender = (transport: Transport, stop: AbortSignal): Send => {
  let limitedUntil = 0
  return async <T>(call: Call): Promise<T | null> => {
    const { what, method, url, authorization, body, headers, expects, deadlineMs = 30_000, signal } = call
    while (Date.now() < limitedUntil) await pause(limitedUntil - Date.now(), signal ?? stop)
    const text = body === undefined ? undefined : JSON.stringify(body)
    const all = {
      accept: 'application/json',
      'user-agent': 'leasehold',
      authorization,
      ...(method === 'GET' ? {} : { 'content-type': 'application/json', 'content-length': String(Buffer.byteLength(text ?? '')) }),
      ...headers,
    }
    const address = new URL(url)
    const result = await withDeadline('the request', deadlineMs, signal ?? new AbortController().signal, (ended) =>
      transport({ method, url: address, headers: all, body: text, signal: ended }),
    ).catch((error: Error) => ({ kind: 'failed', message: error.message }) as const)
    signal?.throwIfAborted()
    if (result.kind !== 'response') {
      const why = result.kind === 'failed' ? result.message : `the proxy returned ${result.status}`
      throw new GitHubError(`failed to ${what}: no response from ${address.host} (${why})`, null)
    }
    const { status } = result
    const answer = result.text.replace(/^\uFEFF/, '')
    if (status === expects) return null
    if ((expects !== 204 || call.mayHaveBody) && (status === 200 || status === 201)) {
      // The parser's message would quote the body, which may hold a secret.
      try {
        return JSON.parse(answer) as T
      } catch {
        throw new GitHubError(`failed to ${what}: ${address.host} returned ${status} without valid JSON`, status, '', true)
      }
    }
    const { message, typeName } = parseMapping(answer) ?? { message: answer.startsWith('<') ? '' : answer.slice(0, 300) }
    const reason = typeof message === 'string' && message.trim() !== '' ? `: ${message.trim().replace(/\.$/, '')}` : ''
    const isLimited = status === 429 || (status === 403 && (result.retryAfter !== undefined || /rate limit/i.test(reason)))
    if (isLimited) limitedUntil = Date.now() + Math.min(3600, Number(result.retryAfter) || 60) * 1000
    const name = typeof typeName === 'string' ? typeName : ''
    throw new GitHubError(`failed to ${what}: GitHub returned ${status}${reason}`, status, name, isLimited || status >= 500)
  }
}

/** A response without its expected content is a failure, never an empty result. */
export const incomplete = (what: string): never => {
  throw new GitHubError(`failed to ${what}: GitHub's response is incomplete`, 200, '', true)
}
