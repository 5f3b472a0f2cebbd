/**
 * Dashboard sign-in by the authorization code flow. The browser keeps a random flow secret, and state, nonce and PKCE verifier are
 * derived from it. So only that browser can finish the flow, on any replica, and an unfinished flow stores nothing.
 */
import { createHmac } from 'node:crypto'
import * as client from 'openid-client'
import { startOidcSession, type Issued } from '../../engine/admin/access/sessions.ts'
import type { EngineContext, Log } from '../../engine/context.ts'
import { secret as newSecret } from '../../lib/ids.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isEntra, type DashboardIssuer } from '../../model/oidc/issuers.ts'
import { matchPerson, relevantClaims, type Claims } from '../../model/oidc/match.ts'
import { timeoutMs, unavailable, withMetadata, type Fetch } from './discovery.ts'

export interface DashboardClient extends DashboardIssuer {
  clientSecret: string | null
  redirectUri: string
}

export interface SignInFlow {
  issuer: DashboardClient
  start(): Promise<{ url: string; flow: string }>
  /** @param query as the provider appended it to the redirect URI. @throws LeaseholdError unauthorized, forbidden, issuer_unavailable */
  finish(flow: string, query: string): Promise<Issued>
}

class Unreachable extends Error {}

const configure = (issuer: DashboardClient, fetch: Fetch, metadata: client.ServerMetadata): client.Configuration => {
  const usesPost = metadata.token_endpoint_auth_methods_supported?.includes('client_secret_post')
  const withSecret = usesPost ? client.ClientSecretPost : client.ClientSecretBasic
  const authentication = issuer.clientSecret === null ? client.None() : withSecret(issuer.clientSecret)
  const config = new client.Configuration(metadata, issuer.clientId, undefined, authentication)
  config[client.customFetch] = async (url, { method, headers, body }) => {
    const form = body instanceof URLSearchParams ? { body: body.toString() } : {}
    const response = await fetch(url, { method, headers: new Headers(headers), signal: AbortSignal.timeout(timeoutMs), ...form }).catch(
      (error: unknown) => Promise.reject(new Unreachable(errorText(error))),
    )
    if (response.status >= 500) throw new Unreachable(`${url} returned HTTP ${response.status}`)
    return response
  }
  // Plain HTTP has passed the loopback check by now.
  if (issuer.url.startsWith('http:')) client.allowInsecureRequests(config)
  client.enableNonRepudiationChecks(config)
  return config
}

/** Many providers return email and groups only from the userinfo endpoint. An address and its verification must have one source. */
const claimsOf = async (
  issuer: DashboardClient,
  config: client.Configuration,
  idToken: client.IDToken,
  access: string,
): Promise<Claims> => {
  // Entra never sends `email_verified`, and its userinfo endpoint adds nothing to the ID token.
  const isComplete =
    isEntra(issuer.url) ||
    Object.entries(relevantClaims(issuer, idToken)).every(([name, value]) => value !== undefined || name === 'preferred_username')
  if (isComplete || !config.serverMetadata().userinfo_endpoint) return idToken
  const info = await client.fetchUserInfo(config, access, idToken.sub)
  const { email, email_verified } = idToken['email_verified'] === undefined ? info : idToken
  return { ...info, ...idToken, email, email_verified }
}

export const createSignInFlow = (context: EngineContext, issuer: DashboardClient, fetch: Fetch, log: Log): SignInFlow => {
  const discovered = withMetadata(issuer, fetch, (metadata) => configure(issuer, fetch, metadata))
  const configuration = (): Promise<client.Configuration> =>
    discovered().catch((error: unknown) => Promise.reject(unavailable(log, issuer, error)))
  const derive = (purpose: string, flow: string): string =>
    createHmac('sha256', context.installation.secret).update(`oidc-${purpose}:${issuer.name}:${flow}`).digest('base64url')

  const failure = (error: unknown): LeaseholdError => {
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error
    if (cause instanceof Unreachable) return unavailable(log, issuer, cause)
    const isOAuthError = error instanceof client.AuthorizationResponseError || error instanceof client.ResponseBodyError
    const code = isOAuthError && /^\w{1,40}$/.test(error.error) ? ` (${error.error})` : ''
    log.warn({ issuer: issuer.name, reasons: [errorText(cause) + code] }, 'OIDC sign-in refused')
    return new LeaseholdError('unauthorized', `sign-in with ${issuer.label} failed${code}; try again, or ask an admin to check the log`)
  }

  const exchange = async (flow: string, query: string): Promise<Claims> => {
    const config = await configuration()
    const callback = Object.assign(new URL(issuer.redirectUri), { search: query })
    const expectedState = derive('state', flow)
    if (callback.searchParams.get('state') !== expectedState)
      throw new LeaseholdError('unauthorized', 'this sign-in was not started in this browser tab; sign in again')
    try {
      const expected = { expectedState, expectedNonce: derive('nonce', flow), pkceCodeVerifier: derive('verifier', flow) }
      const tokens = await client.authorizationCodeGrant(config, callback, expected)
      return await claimsOf(issuer, config, tokens.claims() as client.IDToken, tokens.access_token)
    } catch (error) {
      throw failure(error)
    }
  }

  return {
    issuer,
    async start() {
      const flow = newSecret('')
      const url = client.buildAuthorizationUrl(await configuration(), {
        redirect_uri: issuer.redirectUri,
        scope: issuer.scopes.join(' '),
        state: derive('state', flow),
        nonce: derive('nonce', flow),
        code_challenge: await client.calculatePKCECodeChallenge(derive('verifier', flow)),
        code_challenge_method: 'S256',
      })
      return { url: url.href, flow }
    },
    async finish(flow, query) {
      const claims = relevantClaims(issuer, await exchange(flow, query))
      const match = matchPerson(issuer, claims)
      if (match.kind !== 'matched') {
        log.warn({ issuer: issuer.name, claims, reasons: match.reasons }, 'OIDC sign-in refused')
        const who = [claims['email'], claims['preferred_username'], claims['sub']].find((one) => typeof one === 'string')
        throw new LeaseholdError(
          'forbidden',
          `you signed in with ${issuer.label} as ${who}, but this account has no access to Leasehold. Ask an admin to add a rule for you`,
        )
      }
      log.info({ ...match.identity }, 'signed in with OIDC')
      return startOidcSession(context, issuer.name, claims, match.identity)
    },
  }
}
