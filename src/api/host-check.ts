/**
 * Checks against other web pages. A page can reach 127.0.0.1 under a name of its own (DNS rebinding), so a loopback bind accepts only
 * loopback names and the host of `publicUrl`. Browser sessions are accepted only from the dashboard's own origin.
 */
import { isIPv4, isIPv6 } from 'node:net'
import { LeaseholdError } from '../model/errors.ts'

const bare = (host: string): string => host.replace(/^\[|\]$/g, '').toLowerCase()

export const isLoopback = (host: string): boolean => {
  const name = bare(host)
  return name === 'localhost' || name === '::1' || (isIPv4(name) && name.startsWith('127.'))
}

/** The host of a `Host` header without its port, lower case; null when it is malformed. */
const hostOf = (header: string): string | null => {
  const match = /^(\[[0-9a-f:.]+\]|[^:[\]\s/]+)(?::\d{1,5})?$/i.exec(header)
  if (!match) return null
  const name = bare(match[1] as string)
  return match[1]?.startsWith('[') && !isIPv6(name) ? null : name
}

/**
 * @param bind the address that the server listens on
 * @returns the check to make of every request: throws LeaseholdError bad_request
 */
export const createHostCheck = (bind: string, publicUrl: string | null = null): ((header: string | undefined) => void) => {
  if (!isLoopback(bind)) return () => {}
  const allowed = new Set(['localhost', '127.0.0.1', '::1', bare(bind), ...(publicUrl === null ? [] : [bare(new URL(publicUrl).hostname)])])
  return (header) => {
    // Browsers always send one.
    if (header === undefined) return
    const name = hostOf(header)
    if (name === null || !allowed.has(name))
      throw new LeaseholdError(
        'bad_request',
        `host name not allowed: this coordinator listens on ${bind} and accepts only localhost, 127.0.0.1 and [::1]; to use another name, set "publicUrl", or change the "host" setting (--host or LEASEHOLD_HOST) to a non-loopback address`,
      )
  }
}

/** Without `publicUrl`, a browser's origin must be the host that it asked. With it, any other host must be a loopback name. */
export const checkBrowser = (
  { host = '', origin }: { host?: string | undefined; origin?: string | undefined },
  publicUrl: string | null,
): void => {
  const own = publicUrl === null ? null : new URL(publicUrl)
  const hostIsOwn = own === null || host.toLowerCase() === own.host || isLoopback(hostOf(host) ?? '')
  const originIsOwn = origin === undefined || origin === own?.origin || origin.replace(/^https?:\/\//, '') === host.toLowerCase()
  if (!hostIsOwn || !originIsOwn)
    throw new LeaseholdError(
      'forbidden',
      'browser sessions work only at the address of the dashboard; if you reach it through a proxy, set "publicUrl" to that address',
    )
}
