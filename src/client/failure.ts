/** Turns an exchange that brought no Leasehold response into an error that names the hop at fault. */
import { http } from '../lib/node-http.ts'
import { NoAnswer } from './errors.ts'
import type { Proxy } from './proxy.ts'
import type { Exchange } from './transport.ts'

export interface Route {
  url: string
  /** Where the URL came from. */
  origin: string
  proxy: Proxy | null
  /** The next step if nothing answers at the URL. */
  connectHint?: string | undefined
  /** The coordinator has responded to this client before, so the URL is right. */
  known: boolean
}

const placeOf = ({ url, origin }: Route): string => `${url} (from ${origin})`
const proxyOf = ({ url, variable }: Proxy): string => `the proxy ${url.origin} (from ${variable})`
const coordinatorOf = (route: Route): string =>
  `the coordinator at ${placeOf(route)}${route.proxy === null ? '' : ` through ${proxyOf(route.proxy)}`}`
const bypass = ({ url }: Route): string => `add ${new URL(url).hostname} to NO_PROXY`
const statusText = (status: number): string => `HTTP ${status} ${http.STATUS_CODES[status] ?? ''}`.trim()
const isTemporary = (status: number): boolean => status >= 500 || status === 408 || status === 429

export const timedOut = (route: Route, deadlineMs: number, sent: boolean): NoAnswer =>
  new NoAnswer(`${coordinatorOf(route)} did not respond within ${deadlineMs / 1000} s`, { sent, transient: true })

export const connectionFailure = (route: Route, { stage, code, message }: Exchange & { kind: 'failed' }): NoAnswer => {
  if (stage === 'sent') return new NoAnswer(`lost the connection to ${coordinatorOf(route)}: ${message}`, { sent: true, transient: true })
  const proxy = stage === 'proxy' ? route.proxy : null
  const failure = (why: string, remedy: string, transient: boolean): NoAnswer =>
    new NoAnswer(`cannot connect to ${proxy ? proxyOf(proxy) : coordinatorOf(route)}: ${why}`, { sent: false, transient, remedy })
  if (/^EPROTO$|^ERR_SSL_(?:WRONG_VERSION|PACKET)/.test(code) && /wrong version|packet length/.test(message))
    return failure('the port uses plain HTTP, not TLS', `Use ${(proxy?.url.origin ?? route.url).replace('https:', 'http:')}`, false)
  if (/CERT|^UNABLE_TO_/.test(code))
    return failure(message, 'Check the certificate; for a private CA, set NODE_EXTRA_CA_CERTS to its file', route.known)
  // A container's name does not resolve while it restarts.
  const transient = code !== 'ENOTFOUND' || route.known
  if (route.proxy !== null) return failure(message, `Check ${route.proxy.variable}, or ${bypass(route)}`, transient)
  const { connectHint = 'Check the URL, or start a coordinator with "leasehold serve"' } = route
  return failure(message, route.known ? 'It may be restarting' : connectHint, transient)
}

export const proxyRefusal = (route: Route, proxy: Proxy, status: number): NoAnswer => {
  const transient = isTemporary(status)
  const advice = transient ? 'Check that the coordinator is running' : 'Allow it on the proxy'
  const remedy = status === 407 ? `Put a valid user and password in ${proxy.variable}` : `${advice}, or ${bypass(route)}`
  return new NoAnswer(`${proxyOf(proxy)} returned ${statusText(status)} for ${placeOf(route)}`, { sent: false, transient, remedy })
}

/** A load balancer without a backend may return any status, such as 404, so all are transient once the URL is known to be right. */
export const foreignResponse = (route: Route, status: number): NoAnswer => {
  if (status === 407 && route.proxy !== null) return proxyRefusal(route, route.proxy, status)
  const from = route.proxy === null ? placeOf(route) : `${placeOf(route)} or ${proxyOf(route.proxy)}`
  const facts = { sent: status < 300 || status >= 500, transient: isTemporary(status) || route.known }
  if (status >= 300 && status < 400) return new NoAnswer(`${from} returned a redirect; set the URL to the coordinator's own address`, facts)
  const remedy = `The coordinator may be down${route.known ? '' : ', or the URL may be wrong'}`
  return new NoAnswer(`${from} returned ${statusText(status)} without a Leasehold response`, { ...facts, remedy })
}
