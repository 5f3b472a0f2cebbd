/** Parses the setting `oidc`. */
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { platforms } from './platforms.ts'
import { checkKeys, optionalText, parseRule, type IssuerType, type Refuse, type Rule } from './rules.ts'
import { oidcSchema } from './schema.ts'

interface Common {
  name: string
  /** Exactly as in the `iss` claim. */
  url: string
  rules: Rule[]
}
export interface CiIssuer extends Common {
  type: keyof typeof platforms
  /** Null: the caller supplies `publicUrl`. */
  audience: string | null
}
export interface DashboardIssuer extends Common {
  type: 'dashboard'
  clientId: string
  /** Null: a public client. */
  secret: { from: 'env' | 'file'; text: string } | null
  scopes: string[]
  label: string
}
export type Issuer = CiIssuer | DashboardIssuer

/** Keys and codes need TLS, unless they never leave this machine. */
export const isSecureUrl = (address: unknown): address is string => {
  const url = typeof address === 'string' ? URL.parse(address) : null
  return url?.protocol === 'https:' || (url?.protocol === 'http:' && /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(url.hostname))
}

const { properties } = oidcSchema.additionalProperties
const dashboardKeys = ['clientId', 'clientSecretEnv', 'clientSecretFile', 'scopes', 'label']

export const isEntra = (issuer: unknown): boolean => /^https:\/\/login\.(?:partner\.)?microsoftonline\.\w+\//.test(String(issuer))

const parseClient = (name: string, given: Record<string, unknown>, refuse: Refuse): Omit<DashboardIssuer, keyof Common> => {
  const [variable, file] = [optionalText(given, 'clientSecretEnv', refuse), optionalText(given, 'clientSecretFile', refuse)]
  if (variable !== null && file !== null) refuse('set clientSecretEnv or clientSecretFile, not both')
  if (variable !== null && !new RegExp(properties.clientSecretEnv.pattern).test(variable))
    refuse('clientSecretEnv must be the name of a variable')
  if (file !== null && !file.startsWith('/')) refuse('clientSecretFile must be an absolute path')
  const scopes = [given['scopes'] ?? []].flat()
  if (!scopes.every((scope): scope is string => typeof scope === 'string' && /^\S+$/.test(scope))) refuse('scopes must be a list of names')
  // Entra refuses the scope `groups`, and sends `oid` and `preferred_username` only for `profile`, which other providers may refuse.
  const more = isEntra(given['issuer']) ? ['profile', ...scopes.filter((scope) => scope !== 'groups')] : scopes
  return {
    type: 'dashboard',
    clientId: optionalText(given, 'clientId', refuse) ?? refuse('it needs clientId'),
    secret: variable === null ? (file === null ? null : { from: 'file', text: file }) : { from: 'env', text: variable },
    scopes: [...new Set(['openid', 'email', ...more])],
    label: optionalText(given, 'label', refuse) ?? name,
  }
}

const parseIssuer = (name: string, given: unknown): Issuer => {
  const refuse: Refuse = (problem) => {
    throw new Error(`has an invalid issuer "${name}": ${problem}`)
  }
  if (!new RegExp(oidcSchema.propertyNames.pattern).test(name))
    refuse('its name must be at most 30 lower-case letters, digits and -, starting with a letter; "lease" and "system" are reserved')
  if (!isMapping(given)) refuse('it must be a mapping with type and rules')
  if (!properties.type.enum.some((one) => one === given['type'])) refuse(`type must be one of ${properties.type.enum.join(', ')}`)
  const type = given['type'] as IssuerType
  if ('clientSecret' in given) refuse('the client secret must not be in the configuration; use clientSecretEnv or clientSecretFile')
  checkKeys(given, ['type', 'issuer', ...(type === 'dashboard' ? dashboardKeys : ['audience']), 'rules'], refuse)
  const url = given['issuer'] ?? (type === 'dashboard' ? refuse('it needs issuer, the URL of the provider') : platforms[type].defaultIssuer)
  if (!isSecureUrl(url) || /[@?#\s]/.test(url))
    refuse('issuer must be an https:// URL without credentials, query or fragment; http:// is allowed only on loopback')
  if (!Array.isArray(given['rules'])) refuse('rules must be a list')
  const rules = given['rules'].map((rule, index) => parseRule(type, rule, (problem) => refuse(`rule ${index + 1}: ${problem}`)))
  return type === 'dashboard'
    ? { name, url, rules, ...parseClient(name, given, refuse) }
    : { name, url, rules, type, audience: optionalText(given, 'audience', refuse) }
}

/** @param json a mapping of names to issuers. @throws Error whose message follows the name of the setting */
export const parseIssuers = (json: string): Issuer[] => {
  const given = parseMapping(json)
  if (given === null) throw new Error('must be a mapping of names to issuers')
  const issuers = Object.entries(given).map(([name, issuer]) => parseIssuer(name, issuer))
  const urls = issuers.filter(({ type }) => type !== 'dashboard').map(({ url }) => url)
  const repeated = urls.find((url, index) => urls.indexOf(url) !== index)
  if (repeated !== undefined) throw new Error(`has the CI issuer ${repeated} twice: put all its rules under one name`)
  return issuers
}
