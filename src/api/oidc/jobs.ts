/** Verifies the OIDC token of a CI job. Neither the log nor an error contains the token. */
import { createRemoteJWKSet, customFetch, decodeJwt, errors, jwtVerify, type JWTVerifyGetKey } from 'jose'
import type { Actor } from '../../engine/actor.ts'
import type { EngineContext, Log } from '../../engine/context.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { CiIssuer } from '../../model/oidc/issuers.ts'
import { matchJob, relevantClaims, type Claims } from '../../model/oidc/match.ts'
import { createSignInFailures } from '../sign-in-failures.ts'
import { timeoutMs, unavailable, withMetadata, type Fetch } from './discovery.ts'

const algorithms = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519']
const checks = { algorithms, requiredClaims: ['exp'], clockTolerance: 30 }

/** Keys are cached for 10 minutes. An unknown key id reloads them, at most every 5 s. */
const keysOf = (issuer: CiIssuer, fetch: Fetch, log: Log): JWTVerifyGetKey => {
  const options = { [customFetch]: fetch, timeoutDuration: timeoutMs, cooldownDuration: 5_000, cacheMaxAge: 600_000 }
  const keys = withMetadata(issuer, fetch, (metadata) => createRemoteJWKSet(new URL(metadata.jwks_uri as string), options))
  return async (header, token) => {
    try {
      return await (
        await keys()
      )(header, token)
    } catch (error) {
      const isTokenAtFault = error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWKSMultipleMatchingKeys
      throw isTokenAtFault ? error : unavailable(log, issuer, error)
    }
  }
}

const problemOf = (error: unknown): string => {
  if (error instanceof errors.JWTExpired) return 'has expired; request a new one, or use the lease token to renew and release a lease'
  if (error instanceof errors.JWTClaimValidationFailed)
    return `has a missing or invalid ${error.claim} claim; check the clocks of the issuer and the coordinator`
  return 'has no valid signature of its issuer; request a new one'
}

const claimedIssuer = (token: string): string => {
  try {
    const { iss } = decodeJwt(token)
    if (typeof iss === 'string') return iss
  } catch {
    // Reported below.
  }
  throw new LeaseholdError('unauthorized', 'the OIDC token is malformed or names no issuer')
}

/** The result throws LeaseholdError unauthorized, forbidden or issuer_unavailable. */
export const createJobVerifier = (
  { store }: EngineContext,
  issuers: readonly CiIssuer[],
  fetch: Fetch,
  log: Log,
): ((token: string) => Promise<Actor>) => {
  const byUrl = new Map(issuers.map((issuer) => [issuer.url, { issuer, keys: keysOf(issuer, fetch, log) }]))
  // Anyone can get a token from a public issuer, so the log lines of each kind are rate-limited.
  const logged = createSignInFailures()
  const report = (kind: string, facts: Record<string, unknown>): void => {
    if (logged.count(kind) === 0) log.warn(facts, 'OIDC token refused')
  }

  const verify = async (token: string): Promise<{ issuer: CiIssuer; claims: Claims }> => {
    const url = claimedIssuer(token)
    const known = byUrl.get(url)
    if (!known) {
      const shown = url.slice(0, 200)
      report('unknown-issuer', { claims: { iss: shown }, reasons: ['the issuer is not configured for CI'] })
      throw new LeaseholdError(
        'unauthorized',
        `this coordinator accepts no OIDC tokens from ${JSON.stringify(shown)}; an admin can add the issuer to the setting "oidc"`,
      )
    }
    const currentDate = new Date(await store.now())
    try {
      return { issuer: known.issuer, claims: (await jwtVerify(token, known.keys, { ...checks, issuer: url, currentDate })).payload }
    } catch (error) {
      if (error instanceof LeaseholdError) throw error
      const problem = `the OIDC token ${problemOf(error)}`
      report('invalid', { issuer: known.issuer.name, reasons: [problem] })
      throw new LeaseholdError('unauthorized', problem)
    }
  }

  return async (token) => {
    const { issuer, claims } = await verify(token)
    const match = matchJob(issuer, claims)
    if (match.kind === 'matched') return { ...match.identity, onlyLease: null }
    report(match.kind, { issuer: issuer.name, claims: relevantClaims(issuer, claims), reasons: match.reasons })
    if (match.kind === 'wrong-audience')
      throw new LeaseholdError(
        'unauthorized',
        `the OIDC token has the audience ${JSON.stringify(claims['aud'] ?? null)}, which this coordinator does not accept; use the coordinator's public URL, or the audience that its admin configured`,
      )
    throw new LeaseholdError(
      'forbidden',
      'the OIDC token is valid, but no rule grants this job access; an admin can find the reason under "OIDC token refused" in the log of the coordinator',
    )
  }
}
