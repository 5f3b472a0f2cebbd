/** The coordinator and the token that the settings lead to. */
import { readFileSync } from 'node:fs'
import { hostname, networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { withLeaseTokens } from '../client/lease-token.ts'
import { type AutoCleanup, shortWaitMs } from '../model/direct/wait.ts'
import type { Settings } from '../model/settings/config.ts'
import { readSeconds } from '../model/settings/readers.ts'
import type { Direct } from './direct/types.ts'
import { ClientError, messageOf } from '../client/errors.ts'
import { createClient, type Client, type ClientOptions } from '../client/index.ts'
import type { Surroundings } from './caller.ts'
import { loginFile, readLogin } from './settings/login-file.ts'

export interface Coordinator {
  url: string
  origin: string
  /** The next step if nothing answers there. */
  connectHint?: string | undefined
}
export interface Session {
  settings: Settings
  client: Client
  /** Missing: the client speaks to a coordinator. */
  direct?: Direct
}

export const autoCleanupOf = ({ settings: { autoCleanup } }: Pick<Session, 'settings'>): AutoCleanup => {
  if (autoCleanup.value === null) return { kind: 'default' }
  const read = readSeconds(autoCleanup.value)
  return read.ok ? { kind: 'timed', ms: read.value * 1000 } : { kind: 'off' }
}

/** The least time for which this command's automatic cleanup leaves an expired box; null if it is off. */
export const autoCleanupMs = (session: Pick<Session, 'settings'>): number | null => {
  const setting = autoCleanupOf(session)
  if (setting.kind === 'off') return null
  return setting.kind === 'timed' ? setting.ms : shortWaitMs
}

export type AdminToken =
  | { kind: 'token'; token: string; file: string }
  | { kind: 'none'; file: string }
  | { kind: 'unreadable'; file: string; why: string }

/** The token that the first start of a coordinator left in its data folder. */
export const readAdminToken = (data: string): AdminToken => {
  const file = join(data, 'admin.token')
  try {
    const token = readFileSync(file, 'utf8').trim()
    return token === '' ? { kind: 'none', file } : { kind: 'token', token, file }
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    return code === 'ENOENT' || code === 'ENOTDIR' ? { kind: 'none', file } : { kind: 'unreadable', file, why: messageOf(error) }
  }
}

const bracketed = (host: string): string => (host.includes(':') ? `[${host}]` : host)

/** The address that a coordinator of this machine with these settings listens on. */
export const localUrl = (settings: Settings): string => {
  const host = settings.host.value
  const reachable = ['0.0.0.0', '::', 'localhost'].includes(host) ? '127.0.0.1' : host
  return `http://${bracketed(reachable)}:${settings.port.value}`
}

/** Port 0 is any free port, so only the coordinator knows which one it got. */
const namesPort = ({ port }: Settings): boolean => port.origin !== 'default' && port.value !== 0

/** What the coordinator of this data folder said that it listens on, when the settings alone don't say it: its port may have come by a flag. */
const servedUrl = (data: string, name: 'serve.url' | 'serve.last' = 'serve.url'): Coordinator | null => {
  const file = join(data, name)
  try {
    const url = readFileSync(file, 'utf8').trim()
    return URL.canParse(url) ? { url, origin: `file ${file}` } : null
  } catch {
    return null
  }
}

/** `--url`, LEASEHOLD_URL, `url:`, the last `login`, else an `admin.token` in the data folder. Null: none is configured. */
export const findCoordinator = (settings: Settings): Coordinator | null => {
  const { value, origin } = settings.url
  if (value === 'none') return null
  if (value !== null) return { url: value, origin }
  const login = readLogin(settings.data.value)
  if (login !== null) return { url: login.url, origin: `file ${loginFile(settings.data.value)}` }
  const admin = readAdminToken(settings.data.value)
  if (admin.kind === 'none') return null
  const served = namesPort(settings) ? null : (servedUrl(settings.data.value) ?? servedUrl(settings.data.value, 'serve.last'))
  return served ?? { url: localUrl(settings), origin: `port ${settings.port.value}, ${settings.port.origin}` }
}

const isLoopback = (url: string): boolean => /^127(?:\.\d+){3}$|^\[::1\]$|^localhost$/.test(new URL(url).hostname)

const isThisMachine = (url: string): boolean => {
  const host = new URL(url).hostname.replace(/^\[|\]$/g, '')
  if (isLoopback(url) || ['0.0.0.0', '::', hostname()].includes(host)) return true
  return Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === host))
}

const normal = (url: string): string => new URL(url).href.replace(/\/+$/, '')
export const sameUrl = (known: string | undefined, url: string): boolean => known !== undefined && normal(known) === normal(url)

/** Whether a request to `url` arrives at a server of this machine that listens on `listening`. */
const reaches = (url: string, listening: string): boolean => {
  const [to, at] = [new URL(url), new URL(listening)]
  if (!isThisMachine(url) && to.hostname !== at.hostname) return false
  const hosts = [to.hostname, at.hostname]
  const isAlias = hosts.includes('localhost') && hosts.some((host) => host === '127.0.0.1' || host === '[::1]')
  const isSameHost = to.hostname === at.hostname || isAlias || ['0.0.0.0', '[::]'].includes(at.hostname)
  return isSameHost && to.protocol === at.protocol && to.port === at.port
}

/** Whether the running coordinator of this data folder listens at the URL. */
export const isServedAt = (data: string, url: string): boolean => {
  const served = servedUrl(data)
  return served !== null && reaches(url, served.url)
}

/** The coordinator of the data folder is at the address that it published, or else at the user's `host` and `port`. */
const isOwnCoordinator = (settings: Settings, url: string): boolean => {
  if (isServedAt(settings.data.value, url)) return true
  const portApplies = namesPort(settings) || servedUrl(settings.data.value) === null
  return portApplies && reaches(url, localUrl(settings))
}

/** LEASEHOLD_TOKEN, the key `token`, the credential of a `login` to this URL, else `admin.token` for the coordinator that made it. */
export const findToken = (settings: Settings, coordinator: Coordinator): { token: string | null; origin: string; hint: string } => {
  if (settings.token.value !== null) {
    return { token: settings.token.value, origin: settings.token.origin, hint: `the token is from ${settings.token.origin}` }
  }
  const [login, file] = [readLogin(settings.data.value), loginFile(settings.data.value)]
  if (login !== null && sameUrl(login.url, coordinator.url))
    return { token: login.token, origin: `file ${file}`, hint: `the credential is from ${file}; run "leasehold login"` }
  const none = (hint: string): ReturnType<typeof findToken> => ({ token: null, origin: 'default', hint })
  const advice = 'set LEASEHOLD_TOKEN or run "leasehold login"'
  if (!isThisMachine(coordinator.url)) return none(`no token is set; ${advice}`)
  const admin = readAdminToken(settings.data.value)
  if (admin.kind !== 'token')
    return none(`no token is set (LEASEHOLD_TOKEN), and ${admin.kind === 'none' ? `${admin.file} does not exist` : admin.why}`)
  if (!isOwnCoordinator(settings, coordinator.url))
    return none(`no token is set, and ${admin.file} is sent only to the coordinator of that data folder; ${advice}`)
  return { token: admin.token, origin: `file ${admin.file}`, hint: `the token is from ${admin.file}` }
}

/** A coordinator on this machine is reached directly, so that `admin.token` never passes a proxy. */
export const clientWith = (
  coordinator: Coordinator,
  { token, hint }: Pick<ClientOptions, 'token'> & { hint: string },
  environment: Surroundings['environment'],
): Client => createClient({ ...coordinator, token, tokenHint: hint, environment: isThisMachine(coordinator.url) ? {} : environment })

/** The credential of a sign-in is read for each request, so that a long command picks up a new sign-in. */
const clientFor = (settings: Settings, coordinator: Coordinator, environment: Surroundings['environment']): Client => {
  const { token, origin, hint } = findToken(settings, coordinator)
  const latest = (first: string): string => {
    const login = readLogin(settings.data.value)
    return login !== null && sameUrl(login.url, coordinator.url) ? login.token : first
  }
  const isSignIn = token !== null && origin === `file ${loginFile(settings.data.value)}`
  // A coordinator that is restarting gets the admin token once it has published its address again.
  const source = isSignIn ? () => latest(token) : (token ?? (() => findToken(settings, coordinator).token))
  return withLeaseTokens(clientWith(coordinator, { token: source, hint }, environment))
}

/** @throws ClientError if no coordinator is configured */
export const connect = (settings: Settings, environment: Surroundings['environment'], connectHint?: string): Session => {
  const coordinator = findCoordinator(settings)
  if (coordinator === null) {
    const why =
      settings.url.value === 'none'
        ? `url is "none" (from ${settings.url.origin})`
        : `--url, LEASEHOLD_URL and url: in leasehold.yml are unset, and ${settings.data.value} contains no admin.token`
    throw new ClientError(
      `no coordinator: ${why}`,
      'Start one with "leasehold serve", or name a running one with --url, or with the --data that it was started with. Direct mode does not support this command',
      false,
    )
  }
  return { settings, client: clientFor(settings, { ...coordinator, connectHint }, environment) }
}
