/** Connections to a cloud. They honour HTTPS_PROXY, HTTP_PROXY and NO_PROXY, and trust the CAs in NODE_EXTRA_CA_CERTS. */
import { once } from 'node:events'
import type { Agent, ClientRequestArgs, IncomingMessage } from 'node:http'
import { isIPv6, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { ConnectionOptions } from 'node:tls'
import { callbackify } from 'node:util'
import { portOf, proxyFor, tlsNames, type Proxy } from '../../lib/proxy.ts'
import { errorText } from '../../lib/redact.ts'

const moduleOf = (protocol: string) =>
  protocol === 'https:' ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')

/** An agent does not see the abort signal of its request, so a silent proxy needs a limit of its own. */
const tunnelDeadlineMs = 15_000
/** Shorter than the idle timeout of common servers, so that they do not close a connection just as it is reused. */
const keepAliveMs = 4000

/** The code of an error that the proxy caused. The request was not sent. */
const proxyErrorCode = 'ProxyFailed'

const tunnel = async ({ url, variable, headers }: Proxy, target: URL): Promise<Socket> => {
  const path = `${target.hostname}:${portOf(target)}`
  const failure = (what: string, remedy: string): Error =>
    Object.assign(new Error(`the proxy ${url.origin} (from ${variable}) ${what}. ${remedy}`), { code: proxyErrorCode })
  const bypass = `add ${target.hostname} to NO_PROXY`
  const signal = AbortSignal.timeout(tunnelDeadlineMs)
  const options = { ...tlsNames(url), port: portOf(url), method: 'CONNECT', path, headers: { ...headers, host: path }, agent: false }
  const request = moduleOf(url.protocol).request(options)
  const [{ statusCode = 0 }, socket] = (await once(request.end(), 'connect', { signal }).catch((error: unknown) => {
    request.on('error', () => {}).destroy()
    throw failure(`cannot be reached: ${signal.aborted ? 'no response' : causeOf(error)}`, `Check ${variable}, or ${bypass}`)
  })) as [IncomingMessage, Socket]
  if (statusCode >= 200 && statusCode < 300) return socket
  socket.destroy()
  const remedy = statusCode === 407 ? `Put a valid user and password in ${variable}` : `Allow it on the proxy, or ${bypass}`
  throw failure(`returned HTTP ${statusCode} for ${path}`, remedy)
}

/**
 * A keep-alive agent for a client library or `node:http`. It chooses the proxy for each new connection, and always tunnels with CONNECT.
 * TLS options of a request, such as `ca` and `cert`, apply to the server and not to the proxy.
 */
const createAgent = (protocol: string): Agent => {
  const agent: Agent = new (moduleOf(protocol).Agent)({ keepAlive: true, timeout: keepAliveMs })
  const direct = agent.createConnection.bind(agent)
  const connect = async (options: ClientRequestArgs): Promise<Duplex> => {
    const host = options.host ?? 'localhost'
    const target = new URL(`${protocol}//${isIPv6(host) ? `[${host}]` : host}:${options.port}`)
    const proxy = proxyFor(target, process.env)
    if (proxy === null) return direct(options) as Duplex
    const socket = await tunnel(proxy, target)
    return protocol === 'https:' ? process.getBuiltinModule('node:tls').connect({ ...(options as ConnectionOptions), socket }) : socket
  }
  agent.createConnection = callbackify(connect) as never
  return agent
}

const agents = new Map<string, Agent>()

/** The shared agent for `http:` or `https:` URLs. Turn off the library's own proxy support where you pass it. */
export const outboundAgent = (protocol: string): Agent =>
  agents.get(protocol) ?? (agents.set(protocol, createAgent(protocol)).get(protocol) as Agent)

/** For a metadata or identity endpoint of this machine, whatever its address is. */
export const directAgent = (protocol: string): Agent => new (moduleOf(protocol).Agent)()

/** Why a connection failed. A name with several addresses fails with one error for each. */
const causeOf = (error: unknown): string => errorText(error instanceof AggregateError ? error.errors[0] : error).trim()

/** Why a request got no answer, and a next step in a sentence of its own. */
export const connectionProblem = (error: unknown, otherwise = 'Check the network and the endpoint'): string => {
  const cause = (error as Error | null)?.cause ?? error
  const text = causeOf(cause).replace(/\.$/, '')
  if (text.includes('to NO_PROXY') || text.includes('user and password in')) return text
  if (/certificate/i.test(text))
    return `${text.split(';')[0]}. For a private CA or a TLS-inspecting proxy, set NODE_EXTRA_CA_CERTS to its file`
  return `${text}. ${otherwise}`
}

/** Like `fetch` with a text body, through `outboundAgent`. It reads the whole response and follows no redirect. */
export const outboundFetch = async (
  address: URL | string,
  { method = 'GET', headers, body, signal }: RequestInit = {},
): Promise<Response> => {
  const url = new URL(address)
  signal?.throwIfAborted()
  const given = { 'user-agent': 'leasehold', ...Object.fromEntries(new Headers(headers)) }
  const abort = signal ? { signal } : {}
  const request = moduleOf(url.protocol).request(url, { method, headers: given, agent: outboundAgent(url.protocol), ...abort })
  // An error after the response has begun also ends the response, which reports it.
  request.on('error', () => {})
  const [response] = (await once(request.end(body ?? undefined), 'response', abort)) as [IncomingMessage]
  const content = await buffer(response)
  const received = Object.entries(response.headers).map(([name, value]): [string, string] => [name, String(value)])
  return new Response(content.length === 0 ? null : content, { status: response.statusCode ?? 0, headers: received })
}
