/** Chooses the proxy for a URL from the usual environment variables. */
import { BlockList, isIP } from 'node:net'

export type Environment = Readonly<Record<string, string | undefined>>

export interface Proxy {
  /** Without the credentials. */
  url: URL
  variable: string
  headers: Record<string, string>
}

/** A proxy variable is malformed. Its value may contain a password and is not shown. */
export class ProxyError extends Error {
  readonly what: string
  readonly remedy: string

  constructor(what: string, remedy: string) {
    super(`${what}. ${remedy}`)
    this.what = what
    this.remedy = remedy
  }
}

/** A host as sockets take it: an IPv6 address has no brackets. */
export const bareHost = (host: string): string => host.replace(/^\[(.*)\]$|\.$/, '$1')

export const portOf = (url: URL): number => Number(url.port || (url.protocol === 'https:' ? 443 : 80))

const isLoopback = (host: string): boolean => /^(?:127(?:\.\d+){3}|0\.0\.0\.0|::1?|::ffff:7f\w\w:\w+|(?:.+\.)?localhost)$/.test(host)

/** An address is not a valid TLS server name. */
export const tlsNames = (url: URL): { host: string; servername: string } => {
  const host = bareHost(url.hostname)
  return { host, servername: isIP(host) === 0 ? host : '' }
}

/** Instance metadata and container credentials. A proxy would see the credentials, or answer with those of its own machine. */
const isMetadata = (host: string): boolean => /^(?:169\.254(?:\.\d+){2}|fd00:ec2::\w+|metadata(?:\.google\.internal)?)$/.test(host)

/** The lower-case name takes precedence, as in curl. */
const lookUp = (environment: Environment, name: string): { variable: string; value: string } | undefined =>
  [name, name.toUpperCase()].map((variable) => ({ variable, value: environment[variable]?.trim() ?? '' })).find(({ value }) => value !== '')

const inNetwork = (host: string, network: string, prefix: string | undefined): boolean => {
  const [family, most] = isIP(host) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const bits = Number(prefix ?? most)
  if (isIP(network) !== isIP(host) || bits > most) return false
  const list = new BlockList()
  list.addSubnet(network, bits, family)
  return list.check(host, family)
}

/** An entry of NO_PROXY is `*`, a domain with its subdomains, an address or a CIDR range, with an optional port. */
const excludes = (entry: string, host: string, port: number): boolean => {
  const [, name = entry, onlyPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false
  if (name === '*') return true
  const [, pattern = name, prefix] = /^(.*)\/(\d+)$/.exec(name) ?? []
  if (isIP(host) !== 0) return inNetwork(host, bareHost(pattern), prefix)
  return `.${host}`.endsWith(`.${bareHost(pattern).replace(/^\*?\./, '')}`)
}

/** Tolerates a password with a bare `%`. */
const decoded = (text: string): string => text.replaceAll(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)))

/** Null means a direct connection. @throws ProxyError if the variable is not an HTTP proxy */
export const proxyFor = (target: URL, environment: Environment): Proxy | null => {
  const host = bareHost(target.hostname)
  const found = lookUp(environment, target.protocol === 'https:' ? 'https_proxy' : 'http_proxy') ?? lookUp(environment, 'all_proxy')
  if (found === undefined || isLoopback(host) || isMetadata(host)) return null
  const excluded = lookUp(environment, 'no_proxy')?.value.toLowerCase() ?? ''
  if (excluded.split(/[\s,]+/).some((entry) => excludes(entry, host, portOf(target)))) return null
  const { variable, value } = found
  const url = URL.parse(value.includes('://') ? value : `http://${value}`)
  if (url === null || !['http:', 'https:'].includes(url.protocol) || url.href.split('@').length > (url.username === '' ? 1 : 2)) {
    // ALL_PROXY commonly names a SOCKS proxy that is meant for other programs.
    if (variable.toLowerCase() === 'all_proxy') return null
    throw new ProxyError(`${variable} is not an http:// or https:// URL`, `Correct it, or add ${host} to NO_PROXY`)
  }
  const credentials = Buffer.from(decoded(`${url.username}:${url.password}`), 'latin1').toString('base64')
  return { url: new URL(url.origin), variable, headers: url.username === '' ? {} : { 'proxy-authorization': `Basic ${credentials}` } }
}
