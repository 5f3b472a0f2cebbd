/**
 * The Docker Engine's API, as far as it is used here: requests with a time limit, the API version negotiated, and errors that say what the Engine said.
 * Not in here: what the calls mean.
 */
import type { IncomingMessage, RequestOptions } from 'node:http'
import type { Duplex } from 'node:stream'
import { parseMapping } from '../mapping.ts'
import { http } from '../node-http.ts'
import { type EngineAddress, addressText } from './address.ts'
import { connectEngine } from './connect.ts'
import { EngineError, EngineUnreachable } from './errors.ts'

/** The newest API that this client was written for, and the oldest that has all that it asks for. */
const newestApi = '1.47'
const oldestApi = '1.40'
const defaultLimitMs = 25_000
const largestAnswer = 64 * 2 ** 20
/** Well above what queued creates and removals use, so that heartbeats and signals do not wait for a connection. */
const atOnce = 64
/** sshd allows ten sessions on one connection, and each command needs two of them. */
const sshSessions = 3

export interface EngineCall {
  method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE'
  /** Below the version, e.g. `/containers/json`; parts of it are encoded by the caller (`segment`). */
  path: string
  /** Instead of the negotiated API version. An Engine that lacks it answers 400. */
  version?: string
  query?: Record<string, string | number | boolean | undefined>
  /** JSON, or the bytes of a tar archive. */
  body?: unknown
  /** Sent as `X-Registry-Auth`. */
  registryAuth?: string | undefined
  signal: AbortSignal
  /** ms until an answer counts as not coming; default 25 s. */
  limitMs?: number
}

export interface EngineAnswer<T> {
  status: number
  body: T
}

export interface EngineClient {
  readonly address: EngineAddress
  /** @throws EngineError, EngineUnreachable; the signal's reason when that ended */
  call<T>(call: EngineCall): Promise<EngineAnswer<T>>
  /** Streams the response. The caller must close it. */
  stream(call: EngineCall): Promise<IncomingMessage>
  /** Takes over the connection after the upgrade, for a command's input and output. */
  hijack(call: EngineCall): Promise<Duplex>
  /** The API version that both sides speak, e.g. `1.41`. */
  version(signal: AbortSignal): Promise<string>
  /** As its last response showed. */
  isPodman(signal: AbortSignal): Promise<boolean>
  close(): void
}

type CallKind = 'call' | 'stream' | 'upgrade'

/** One part of a path. */
export const segment = (text: string): string => encodeURIComponent(text)

/** The `filters` of a listing. */
export const filters = (wanted: Record<string, readonly string[]>): string => JSON.stringify(wanted)

const number = (version: string): number => {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major * 1000 + minor
}

class EngineAgent extends http.Agent {
  readonly #address: EngineAddress

  constructor(address: EngineAddress) {
    super({ keepAlive: true, maxSockets: address.kind === 'ssh' ? sshSessions : atOnce, maxFreeSockets: 4 })
    this.#address = address
  }

  override createConnection(_options: unknown, _callback?: unknown): Duplex {
    return connectEngine(this.#address)
  }
}

const textOf = async (answer: IncomingMessage): Promise<string> => {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > largestAnswer) throw new Error(`the response is larger than ${largestAnswer / 2 ** 20} MB`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}

const parseError = (text: string): { message: string; podmanCause?: string } => {
  const { message, cause } = parseMapping(text) ?? {}
  return { message: typeof message === 'string' ? message : text, ...(typeof cause === 'string' && { podmanCause: cause }) }
}

const queryText = (query: EngineCall['query']): string => {
  const pairs = Object.entries(query ?? {}).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)] as [string, string]],
  )
  return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs).toString()}`
}

export const createEngineClient = (address: EngineAddress): EngineClient => {
  const agent = new EngineAgent(address)
  const where = addressText(address)
  let isPodman = false
  let negotiated: Promise<string> | null = null

  const send = (
    call: Pick<EngineCall, 'method' | 'body' | 'registryAuth'>,
    path: string,
    signal: AbortSignal,
    kind: CallKind,
  ): Promise<{ answer: IncomingMessage; socket: Duplex | null }> =>
    new Promise((resolve, reject) => {
      const { method, body, registryAuth } = call
      // An open stream would keep a pooled connection from other calls. Over SSH, the pool also bounds the sessions.
      const isPooled = kind === 'call' || (kind === 'stream' && address.kind === 'ssh')
      const isArchive = body instanceof Uint8Array
      const text = isArchive ? body : (JSON.stringify(body) ?? null)
      const type = isArchive ? 'application/x-tar' : 'application/json'
      const options: RequestOptions & { servername: string } = {
        method,
        path,
        // Without this, Node.js compiles its expression for IPv6 addresses, which takes milliseconds.
        servername: '',
        signal,
        headers: {
          Host: 'docker',
          ...(text === null ? {} : { 'Content-Type': type, 'Content-Length': Buffer.byteLength(text) }),
          ...(registryAuth === undefined ? {} : { 'X-Registry-Auth': registryAuth }),
          ...(kind === 'upgrade' ? { Connection: 'Upgrade', Upgrade: 'tcp' } : {}),
        },
        ...(isPooled ? { agent } : { createConnection: () => connectEngine(address) }),
      }
      const request = http.request(options)
      request.on('response', (answer) => {
        if (answer.headers['api-version'] !== undefined) isPodman = answer.headers['libpod-api-version'] !== undefined
        resolve({ answer, socket: null })
      })
      request.on('upgrade', (answer, socket, head) => {
        if (head.length > 0) socket.unshift(head)
        resolve({ answer, socket })
      })
      request.on('error', (error: NodeJS.ErrnoException) => {
        const again = method === 'GET' && request.reusedSocket && error.code === 'ECONNRESET' && !signal.aborted
        // The Engine may have restarted while this connection was idle.
        if (again) send(call, path, signal, kind).then(resolve, reject)
        else reject(error)
      })
      request.end(text ?? undefined)
    })

  /** Distinguishes an unreachable Engine from an abort by the caller. */
  const guarded = async <T>(
    call: Pick<EngineCall, 'method' | 'path' | 'signal' | 'limitMs'>,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> => {
    call.signal.throwIfAborted()
    const limitMs = call.limitMs ?? defaultLimitMs
    const limit = AbortSignal.timeout(limitMs)
    try {
      return await work(AbortSignal.any([call.signal, limit]))
    } catch (error) {
      if (error instanceof EngineError || error instanceof EngineUnreachable) throw error
      if (call.signal.aborted) throw call.signal.reason
      if (limit.aborted) throw new EngineUnreachable(where, `${call.method} ${call.path} timed out after ${limitMs / 1000} s`)
      const { message, code } = error as NodeJS.ErrnoException
      throw new EngineUnreachable(where, message || code || 'unknown', code)
    }
  }

  const failed = async (call: Pick<EngineCall, 'method' | 'path'>, answer: IncomingMessage): Promise<EngineError> => {
    const { message, podmanCause } = parseError(await textOf(answer))
    // The Engine was replaced by another version meanwhile.
    if (/client version .* is too (new|old)/.test(message)) negotiated = null
    return new EngineError(`${call.method} ${call.path}`, answer.statusCode ?? 0, message, podmanCause)
  }

  const negotiate = async (signal: AbortSignal): Promise<string> => {
    const ping = { method: 'GET', path: '/_ping', signal } as const
    const theirs = await guarded(ping, async (limited) => {
      const { answer } = await send(ping, ping.path, limited, 'call')
      if ((answer.statusCode ?? 0) >= 400) throw await failed(ping, answer)
      await textOf(answer)
      const { 'api-version': version } = answer.headers
      return typeof version === 'string' ? version : null
    })
    if (theirs === null) throw new EngineError('GET /_ping', 0, `the server at ${where} is not a Docker Engine`)
    if (number(theirs) < number(oldestApi))
      throw new EngineError('GET /_ping', 0, `the Docker Engine at ${where} supports API ${theirs}, but ${oldestApi} or newer is required`)
    return number(theirs) < number(newestApi) ? theirs : newestApi
  }

  const version = async (signal: AbortSignal): Promise<string> => {
    // Shared by all waiting callers. A failure is retried, and one caller's abort does not affect the others.
    const own = (negotiated ??= negotiate(AbortSignal.timeout(defaultLimitMs)))
    own.catch(() => {
      if (negotiated === own) negotiated = null
    })
    signal.throwIfAborted()
    return own
  }

  const open = async (call: EngineCall, signal: AbortSignal, kind: CallKind) =>
    send(call, `/v${call.version ?? (await version(signal))}${call.path}${queryText(call.query)}`, signal, kind)

  return {
    address,
    version,
    isPodman: (signal) => version(signal).then(() => isPodman),
    call: <T>(call: EngineCall) =>
      guarded(call, async (signal): Promise<EngineAnswer<T>> => {
        const { answer } = await open(call, signal, 'call')
        const status = answer.statusCode ?? 0
        if (status >= 400) throw await failed(call, answer)
        const text = await textOf(answer)
        return { status, body: (text === '' ? null : /json/.test(answer.headers['content-type'] ?? '') ? JSON.parse(text) : text) as T }
      }),
    async stream(call) {
      // The limit is for the beginning of the answer: what follows may take its time, and ends with the caller's signal.
      const begun = new AbortController()
      const answer = await guarded(call, async (limited) => {
        const stop = (): void => begun.abort(limited.reason)
        limited.addEventListener('abort', stop, { once: true })
        try {
          const opened = await open(call, AbortSignal.any([begun.signal, call.signal]), 'stream')
          if ((opened.answer.statusCode ?? 0) >= 400) throw await failed(call, opened.answer)
          return opened.answer
        } finally {
          limited.removeEventListener('abort', stop)
        }
      })
      return answer
    },
    hijack: (call) =>
      guarded(call, async (limited) => {
        const begun = new AbortController()
        const stop = (): void => begun.abort(limited.reason)
        limited.addEventListener('abort', stop, { once: true })
        try {
          const { answer, socket } = await open(call, begun.signal, 'upgrade')
          if (socket === null) throw await failed(call, answer)
          return socket
        } finally {
          limited.removeEventListener('abort', stop)
        }
      }),
    close: () => agent.destroy(),
  }
}
