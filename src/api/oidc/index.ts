/** OIDC for the API. It loads jose and openid-client, so import it dynamically, and only if issuers are configured. */
import type { Actor } from '../../engine/actor.ts'
import type { EngineContext, Log } from '../../engine/context.ts'
import type { CiIssuer } from '../../model/oidc/issuers.ts'
import { matchPerson, type Claims } from '../../model/oidc/match.ts'
import type { Fetch } from './discovery.ts'
import { createJobVerifier } from './jobs.ts'
import { createSignInFlow, type DashboardClient, type SignInFlow } from './people.ts'

export interface OidcOptions {
  issuers: (CiIssuer | DashboardClient)[]
  fetch: Fetch
}

export interface Oidc {
  /** @throws LeaseholdError unauthorized, forbidden, issuer_unavailable */
  identifyJob(token: string): Promise<Actor>
  /** Applies the current rules to the claims of a session. Null: no rule matches any more. */
  identifyPerson(issuer: string, claims: Claims): Actor | null
  /** By the name of the issuer. */
  flows: ReadonlyMap<string, SignInFlow>
}

export const createOidc = (context: EngineContext, { issuers, fetch }: OidcOptions, log: Log): Oidc => {
  const forJobs = issuers.filter((issuer) => issuer.type !== 'dashboard')
  const forPeople = issuers.filter((issuer) => issuer.type === 'dashboard')
  const flows = new Map(forPeople.map((issuer) => [issuer.name, createSignInFlow(context, issuer, fetch, log)]))
  return {
    flows,
    identifyJob: createJobVerifier(context, forJobs, fetch, log),
    identifyPerson(name, claims) {
      const flow = flows.get(name)
      const match = flow && matchPerson(flow.issuer, claims)
      return match?.kind === 'matched' ? { ...match.identity, onlyLease: null } : null
    },
  }
}
