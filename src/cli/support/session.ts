/** Where the settings come from, and the coordinator that they lead to. */
import { readFileSync } from 'node:fs'
import { hostname, networkInterfaces } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { withLeaseTokens } from '../../client/lease-token.ts'
import { resolveConfig, type SettingName, type Settings } from '../../model/settings/config.ts'
import { readConfigFile } from '../config-file.ts'
import type { Direct } from './direct.ts'
import { CliError, exitCodes, messageOf, usageError } from './errors.ts'
import { createClient, type Client } from './http.ts'
import type { Io } from './io.ts'
import { loginFile, readLogin } from './login-file.ts'

/** The flags that every command takes, and those that are settings besides. */
export interface SettingFlags extends Partial<Record<SettingName, string | undefined>> {
  config?: string | undefined
}

export interface Coordinator {
  url: string
  origin: string
}
export interface Session {
  settings: Settings
  client: Client
  /** Missing: the client speaks to a coordinator. */
  direct?: Direct
}

/** Flags over environment over file over defaults; a problem ends the program with exit 2. */
export const loadSettings = async (flags: SettingFlags, io: Io): Promise<Settings> => {
  const { config, ...rest } = flags
  const file = await readConfigFile(config, io)
  const result = resolveConfig({
    flags: rest,
    environment: io.environment,
    file,
    home: io.home,
    absolute: (path, from) => {
      const expanded = path === '~' || path.startsWith('~/') ? join(io.home, path.slice(1)) : path
      return resolve(from === 'file' && file ? dirname(file.path) : io.folder, expanded)
    },
  })
  if (!result.ok) throw usageError(result.problem)
  const { value: packages, origin } = result.settings.providerPackages
  if (packages !== null) {
    const namedIn = file && origin.startsWith('file ') ? file.path : null
    // The working directory may be a repository that someone else wrote.
    if (config === undefined && namedIn === join(io.folder, 'leasehold.yml'))
      throw usageError(
        `${origin}: providerPackages runs code, so it is not read from the working directory. If you trust the file, pass --config leasehold.yml`,
      )
    const names = packages.split(',').map((name) => name.trim())
    await (await import('../settings/provider-packages.ts')).loadProviderPackages(names, origin, namedIn)
  }
  return result.settings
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
const localUrl = (settings: Settings): string => {
  const host = settings.host.value
  const reachable = ['0.0.0.0', '::', 'localhost'].includes(host) ? '127.0.0.1' : host
  return `http://${bracketed(reachable)}:${settings.port.value}`
}

/** What the coordinator of this data folder said that it listens on, when the settings alone don't say it: its port may have come by a flag. */
const servedUrl = (data: string): Coordinator | null => {
  const file = join(data, 'serve.url')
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
  const served = settings.port.origin === 'default' ? servedUrl(settings.data.value) : null
  return served ?? { url: localUrl(settings), origin: `port ${settings.port.value}, ${settings.port.origin}` }
}

const isLoopback = (url: string): boolean => /^127(?:\.\d+){3}$|^\[::1\]$|^localhost$/.test(new URL(url).hostname)

const isThisMachine = (url: string): boolean => {
  const host = new URL(url).hostname.replace(/^\[|\]$/g, '')
  if (isLoopback(url) || host === hostname()) return true
  return Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === host))
}

/** LEASEHOLD_TOKEN, the key `token`, the credential of a `login` to this URL, else `admin.token`, which is sent to no other machine. */
export const findToken = (settings: Settings, coordinator: Coordinator): { token: string | null; origin: string; hint: string } => {
  if (settings.token.value !== null) {
    return { token: settings.token.value, origin: settings.token.origin, hint: `the token is from ${settings.token.origin}` }
  }
  const [login, file] = [readLogin(settings.data.value), loginFile(settings.data.value)]
  const normal = (url: string): string => new URL(url).href.replace(/\/+$/, '')
  if (login !== null && normal(login.url) === normal(coordinator.url))
    return { token: login.token, origin: `file ${file}`, hint: `the credential is from ${file}; run "leasehold login"` }
  const admin = readAdminToken(settings.data.value)
  if (!isThisMachine(coordinator.url))
    return { token: null, origin: 'default', hint: 'no token is set; set LEASEHOLD_TOKEN or run "leasehold login"' }
  if (admin.kind === 'token') return { token: admin.token, origin: `file ${admin.file}`, hint: `the token is from ${admin.file}` }
  const why = admin.kind === 'none' ? `${admin.file} does not exist` : admin.why
  return { token: null, origin: 'default', hint: `no token is set (LEASEHOLD_TOKEN), and ${why}` }
}

/**
 * The working directory may be a repository that someone else wrote. Without `url`, its file can still select the coordinator through
 * `data` or `host`. Null if there is nothing to warn about.
 * @param piped the token is read from standard input
 */
export const folderUrlWarning = (settings: Settings, folder: string, piped = false): string | null => {
  const [file, coordinator] = [join(folder, 'leasehold.yml'), findCoordinator(settings)]
  const { token, url, data, host } = settings
  const sendsToken = piped || (token.value && token.origin.startsWith('environment '))
  if (coordinator === null || !sendsToken || isLoopback(coordinator.url)) return null
  const selectedBy = url.value === null ? [data, ...(coordinator.url === localUrl(settings) ? [host] : [])] : [url]
  if (!selectedBy.some(({ origin }) => origin.startsWith(`file ${file}:`))) return null
  return `sending ${piped ? 'the token' : 'LEASEHOLD_TOKEN'} to ${new URL(coordinator.url).host}, which ${file} selects; to silence this warning, set LEASEHOLD_URL or pass --config leasehold.yml`
}

/** A coordinator on this machine is reached directly, so that `admin.token` never passes a proxy. */
export const clientWith = (
  coordinator: Coordinator,
  { token, hint }: { token: string | null; hint: string },
  environment: Io['environment'],
): Client => createClient({ ...coordinator, token, tokenHint: hint, environment: isThisMachine(coordinator.url) ? {} : environment })

const clientFor = (settings: Settings, coordinator: Coordinator, environment: Io['environment']): Client =>
  withLeaseTokens(clientWith(coordinator, findToken(settings, coordinator), environment))

/** @throws CliError if no coordinator is configured */
export const connect = (settings: Settings, environment: Io['environment']): Session => {
  const coordinator = findCoordinator(settings)
  if (coordinator === null) {
    const why =
      settings.url.value === 'none'
        ? `url is "none" (from ${settings.url.origin})`
        : `--url, LEASEHOLD_URL and url: in leasehold.yml are unset, and ${settings.data.value} contains no admin.token`
    throw new CliError(
      `no coordinator: ${why}`,
      exitCodes.failure,
      'Start one with "leasehold serve", or set --url. Direct mode does not support this command',
    )
  }
  return { settings, client: clientFor(settings, coordinator, environment) }
}
