/** Completes the setting `oidc` with its defaults and client secrets. Issuers are reached through the usual proxy variables. */
import type { Fetch } from '../../api/oidc/discovery.ts'
import type { OidcOptions } from '../../api/oidc/index.ts'
import { proxyFor, type Environment } from '../../client/proxy.ts'
import { exchange } from '../../client/transport.ts'
import type { EngineContext } from '../../engine/context.ts'
import { parseIssuers, type Issuer } from '../../model/oidc/issuers.ts'
import type { Settings } from '../../model/settings/config.ts'
import { findProject } from '../../store/projects.ts'
import { messageOf, usageError } from '../support/errors.ts'
import { valueOf } from './receivers.ts'

const fetchWith =
  (environment: Environment): Fetch =>
  async (address, { method, headers, body, signal }) => {
    const url = new URL(address)
    const request = { method, url, headers: { 'user-agent': 'leasehold', ...Object.fromEntries(headers) }, body, signal }
    const answer = await exchange(request, proxyFor(url, environment))
    if (answer.kind === 'failed') throw new Error(`no response from ${url.origin}: ${answer.message}`)
    if (answer.kind !== 'response') throw new Error(`the proxy refused the connection to ${url.origin} with HTTP ${answer.status}`)
    return new Response(answer.text || null, { status: answer.status, headers: { 'content-type': 'application/json' } })
  }

const complete = (issuer: Issuer, publicUrl: string | null, environment: Environment): OidcOptions['issuers'][number] => {
  if (issuer.type === 'dashboard') {
    if (publicUrl === null) throw new Error('set publicUrl to the address of the dashboard, which is the redirect URI')
    return { ...issuer, redirectUri: `${publicUrl}/`, clientSecret: issuer.secret && valueOf(issuer.secret, environment) }
  }
  const audience = issuer.audience ?? publicUrl
  if (audience === null && issuer.rules.some((rule) => rule.audience === null))
    throw new Error('set its audience, or publicUrl, to the URL at which jobs reach the coordinator')
  return { ...issuer, audience }
}

/** @returns null without issuers. @throws CliError for an issuer that cannot work, so that the coordinator does not start */
export const readOidc = ({ oidc, publicUrl }: Pick<Settings, 'oidc' | 'publicUrl'>, environment: Environment): OidcOptions | null => {
  const issuers = parseIssuers(oidc.value ?? '{}').map((issuer) => {
    try {
      return complete(issuer, publicUrl.value, environment)
    } catch (error) {
      throw usageError(`${oidc.origin}: OIDC issuer "${issuer.name}": ${messageOf(error)}`)
    }
  })
  return issuers.length === 0 ? null : { issuers, fetch: fetchWith(environment) }
}

/** Only a warning, because the project may be created later. */
export const warnOfUnknownProjects = async (oidc: OidcOptions | null, { store, log }: EngineContext): Promise<void> => {
  for (const { name: issuer, rules } of oidc?.issuers ?? [])
    for (const { project } of rules)
      if (project !== null && !(await store.read((session) => findProject(session, project))))
        log.warn({ issuer, project }, 'an OIDC rule names a project that does not exist')
}
