/** Resolves the `Authorization` header to an actor. Only a token's hash is looked up, compared and cached. */
import type { Actor } from '../engine/actor.ts'
import { hashOfToken, tokenPrefix } from '../engine/admin/index.ts'
import { oidcSession, sessionPrefix, tokenOfSession } from '../engine/admin/access/sessions.ts'
import type { EngineContext } from '../engine/context.ts'
import { leaseOfToken } from '../engine/identity/lease-token.ts'
import { steadyNow } from '../lib/clock.ts'
import { LeaseholdError } from '../model/errors.ts'
import { tokenByHash } from '../store/tokens.ts'
import type { Oidc } from './oidc/index.ts'

/** How long a revocation by another replica may take to be seen. */
const rememberMs = 5_000
const mostRemembered = 10_000
const shape = /^[A-Za-z0-9_-]{20,200}$/
const jwtShape = /^[\w-]+\.[\w-]+\.[\w-]*$/

export interface Authenticator {
  /**
   * An actor at once when the token was seen lately, else a promise of one.
   * @throws LeaseholdError unauthorized; for an OIDC token also forbidden and issuer_unavailable
   */
  identify(header: string | undefined): Actor | Promise<Actor>
  /** Clears the cache after a revocation in this process. */
  forget(): void
}

interface Found {
  actor: Actor
  expiresAt: number | null
}

const unauthorized = (message: string): never => {
  throw new LeaseholdError('unauthorized', message)
}

export const tokenIn = (header: string | undefined): string => {
  if (header === undefined) return unauthorized('the request has no token; send authorization: Bearer <token>')
  const [scheme, token, ...rest] = header.trim().split(/\s+/)
  if (scheme?.toLowerCase() !== 'bearer' || token === undefined || rest.length > 0)
    return unauthorized('the authorization header must be: Bearer <token>')
  return token
}

export const createAuthenticator = (context: EngineContext, oidc: Oidc | null = null): Authenticator => {
  const remembered = new Map<string, { actor: Actor; until: number }>()
  let generation = 0

  const remember = (hash: string, actor: Actor, ms: number): void => {
    if (remembered.size >= mostRemembered) remembered.delete(remembered.keys().next().value as string)
    remembered.set(hash, { actor, until: steadyNow() + ms })
  }

  const ofPerson = async (hash: string): Promise<Found> => {
    const person = await context.store.read((session) => oidcSession(session, hash))
    const actor = person && oidc?.identifyPerson(person.issuer, person.claims)
    if (!actor) return unauthorized('the session has ended; sign in again')
    return { actor: person.isReadOnly ? { ...actor, role: 'reader' } : actor, expiresAt: person.expiresAt }
  }

  const find = async (hash: string, isSession: boolean): Promise<Found> => {
    const row = await context.store.read((session) => (isSession ? tokenOfSession : tokenByHash)(session, hash))
    if (!row) return isSession ? ofPerson(hash) : unauthorized('the token is not valid for this coordinator')
    if (row.revoked_at !== null) return unauthorized('the token is revoked')
    return { actor: { name: row.name, role: row.role, project: row.project, onlyLease: null }, expiresAt: row.expires_at }
  }

  const lookUp = async (hash: string, isSession: boolean): Promise<Actor> => {
    const begun = generation
    const { actor, expiresAt } = await find(hash, isSession)
    const left = expiresAt === null ? rememberMs : expiresAt - (await context.store.now())
    if (left <= 0) return unauthorized(isSession ? 'the session has expired; sign in again' : 'the token has expired')
    // Do not cache a token that may have been revoked since the read.
    if (begun === generation) remember(hash, actor, Math.min(rememberMs, left))
    return actor
  }

  /** A lease's token is derived from its id, so it needs no lookup. The request itself finds out whether the lease exists. */
  const ofLease = (token: string): Actor => {
    const leaseId = leaseOfToken(context.installation.secret, token)
    if (leaseId === null) return unauthorized('the token is not valid for this coordinator')
    return { name: `lease:${leaseId}`, role: 'user', project: null, onlyLease: leaseId }
  }

  const ofJob = (token: string): Promise<Actor> => {
    if (!jwtShape.test(token)) return unauthorized('the token is not valid for this coordinator')
    return (
      oidc?.identifyJob(token) ?? unauthorized('this coordinator accepts no OIDC tokens; an admin can enable them with the setting "oidc"')
    )
  }

  return {
    identify(header) {
      const token = tokenIn(header)
      if (!shape.test(token)) return ofJob(token)
      const isSession = token.startsWith(sessionPrefix)
      if (!isSession && !token.startsWith(tokenPrefix)) return ofLease(token)
      const hash = hashOfToken(token)
      const known = remembered.get(hash)
      if (known && known.until > steadyNow()) return known.actor
      remembered.delete(hash)
      return lookUp(hash, isSession)
    },
    forget() {
      generation++
      remembered.clear()
    },
  }
}

/** Accepts exactly one token, for a command that calls the routes in its own process. */
export const onlyToken = (token: string, actor: Actor): Authenticator => ({
  identify: (header) =>
    hashOfToken(tokenIn(header)) === hashOfToken(token) ? actor : unauthorized('the token was not issued for this command'),
  forget() {},
})
