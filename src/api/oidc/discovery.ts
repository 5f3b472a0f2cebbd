/** Reads the metadata of a configured issuer. Nothing in a token decides which address is contacted. */
import type { ServerMetadata } from 'openid-client'
import type { Log } from '../../engine/context.ts'
import { steadyNow } from '../../lib/clock.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isSecureUrl, type Issuer } from '../../model/oidc/issuers.ts'

/** Must not follow redirects. */
export type Fetch = (url: string, init: { method: string; headers: Headers; body?: string; signal: AbortSignal }) => Promise<Response>

export const timeoutMs = 5_000
const keepMs = 3_600_000

/** Logs the cause, which may describe the coordinator's network and so is not for an unauthenticated caller. */
export const unavailable = (log: Log, issuer: Issuer, error: unknown): LeaseholdError => {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error
  log.warn({ issuer: issuer.name, url: issuer.url, error: errorText(cause) }, 'OIDC issuer is unavailable')
  return new LeaseholdError(
    'issuer_unavailable',
    `the coordinator got no usable response from the OIDC issuer ${issuer.url}; retry, or see the coordinator's log for the cause`,
  )
}

const discover = async ({ url, type }: Issuer, fetch: Fetch): Promise<ServerMetadata> => {
  const address = `${url.replace(/\/$/, '')}/.well-known/openid-configuration`
  const headers = new Headers({ accept: 'application/json' })
  const response = await fetch(address, { method: 'GET', headers, signal: AbortSignal.timeout(timeoutMs) })
  if (response.status !== 200) throw new Error(`${address} returned HTTP ${response.status}`)
  const metadata = (await response.json()) as ServerMetadata
  if (metadata.issuer !== url)
    throw new Error(`${address} names the issuer ${JSON.stringify(metadata.issuer)}; configure exactly that value`)
  const forPeople = ['authorization_endpoint', 'token_endpoint', ...(metadata.userinfo_endpoint ? ['userinfo_endpoint'] : [])]
  for (const key of ['jwks_uri', ...(type === 'dashboard' ? forPeople : [])]) {
    const endpoint = metadata[key]
    if (!isSecureUrl(endpoint) || (url.startsWith('https:') && !endpoint.startsWith('https:')))
      throw new Error(`${address} has no https:// URL in ${key}`)
  }
  return metadata
}

/** Discovers on first use, so that the coordinator starts while an issuer is down. Keeps the result for an hour, and a failure not at all. */
export const withMetadata = <T>(issuer: Issuer, fetch: Fetch, build: (metadata: ServerMetadata) => T): (() => Promise<T>) => {
  let known: { result: Promise<T>; until: number } | undefined
  const load = async (): Promise<T> => {
    try {
      return build(await discover(issuer, fetch))
    } catch (error) {
      known = undefined
      throw error
    }
  }
  return () => {
    if (!known || known.until <= steadyNow()) known = { result: load(), until: steadyNow() + keepMs }
    return known.result
  }
}
