/** Maps the claims of a verified token to an identity. The first matching rule applies. */
import type { Role } from '../wire/index.ts'
import type { CiIssuer, DashboardIssuer, Issuer } from './issuers.ts'
import type { Job } from './job.ts'
import { platforms, type Platform } from './platforms.ts'
import type { Rule } from './rules.ts'

export type Claims = Readonly<Record<string, unknown>>

export interface Identity {
  /** For events and the audit log. */
  name: string
  /** Built from immutable ids, so it is the same for every token of a job or person. */
  owner: string
  job?: Job
  role: Role
  project: string | null
}

/** `reasons` describe the rules, so they are for the log only. */
export type Match = { kind: 'matched'; identity: Identity } | { kind: 'wrong-audience' | 'unmatched'; reasons: string[] }

const valuesOf = (claim: unknown): string[] =>
  [claim].flat().flatMap((value) => (['string', 'number', 'boolean'].includes(typeof value) ? [String(value)] : []))

/** Uses no regular expression, which a long value could make slow. */
const fits = (pattern: string, value: string): boolean => {
  const [first = '', ...rest] = pattern.split('*')
  const last = rest.pop()
  if (last === undefined) return value === pattern
  if (!value.startsWith(first)) return false
  let end = first.length
  for (const part of rest) {
    const found = value.indexOf(part, end)
    if (found < 0) return false
    end = found + part.length
  }
  return value.slice(end).endsWith(last)
}

const claimMismatch = (rule: Rule, claims: Claims): string | null => {
  for (const [claim, patterns] of Object.entries(rule.claims)) {
    const values = valuesOf(claims[claim])
    if (!values.some((value) => patterns.some((pattern) => fits(pattern, value))))
      return `${claim} ${values.length === 0 ? 'is missing or unverified' : 'does not match'}`
  }
  return null
}

const firstMatch = (
  rules: readonly Rule[],
  mismatch: (rule: Rule) => string | null,
  names: Pick<Identity, 'name' | 'owner'>,
  job?: Omit<Job, 'isolated'>,
): Match => {
  const rule = rules.find((one) => mismatch(one) === null)
  if (rule)
    return {
      kind: 'matched',
      identity: { ...names, ...(job ? { job: { ...job, isolated: rule.isolatesRuns } } : {}), role: rule.role, project: rule.project },
    }
  return { kind: 'unmatched', reasons: rules.map((one, index) => `rule ${index + 1}: ${mismatch(one)}`) }
}

/** A claim that is safe to use in a name. */
const printable = (claim: unknown): string | null =>
  ['string', 'number'].includes(typeof claim) && /^\P{C}{1,255}$/u.test(String(claim)) ? String(claim) : null

const withoutSlash = (audience: string): string => audience.replace(/\/$/, '')

/** A pull request gets an owner of its own, so that its code cannot enter or release the boxes of the repository's other jobs. */
export const matchJob = (issuer: CiIssuer, claims: Claims): Match => {
  const platform: Platform = platforms[issuer.type]
  const audiences = valuesOf(claims['aud']).map(withoutSlash)
  const audienceMismatch = (rule: Rule): string | null => {
    const expected = rule.audience ?? issuer.audience
    return expected !== null && audiences.includes(withoutSlash(expected)) ? null : `aud is not ${expected}`
  }
  const [id, event] = [printable(claims[platform.repositoryId]), printable(claims[platform.event])]
  if (id === null || event === null) return { kind: 'unmatched', reasons: [`${platform.repositoryId} or ${platform.event} is missing`] }
  const needsOptIn = platform.optInEvents.test(event)
  const eventMismatch = (rule: Rule): string | null =>
    needsOptIn && !rule.claims[platform.event]?.includes(event) ? `${platform.event} ${event} matches only if the rule names it` : null
  const run = printable(claims[platform.run.claim])
  const match = firstMatch(
    issuer.rules,
    (rule) => audienceMismatch(rule) ?? claimMismatch(rule, claims) ?? eventMismatch(rule),
    {
      name: `${issuer.name}:${printable(claims[platform.repository]) ?? id}${run === null ? '' : `/${platform.run.segment}/${run}`}`,
      owner: `${issuer.name}:${id}${needsOptIn ? `:${event}` : ''}`,
    },
    {
      context: JSON.stringify([issuer.name, id, ...['ref_type', 'ref', 'environment'].map((claim) => claims[claim] ?? null)]),
      run: printable(claims[platform.pipeline]),
      ...(platform.baseRefEvents.includes(event) && { hasBaseRef: true }),
    },
  )
  const isForOthers = issuer.rules.length > 0 && issuer.rules.every((rule) => audienceMismatch(rule) !== null)
  return match.kind === 'unmatched' && isForOthers ? { ...match, kind: 'wrong-audience' } : match
}

/** An email address counts only if the provider has verified it. A user name can be chosen or reassigned, so it is shown only beside `sub`. */
export const matchPerson = (issuer: DashboardIssuer, claims: Claims): Match => {
  const sub = printable(claims['sub'])
  if (sub === null || claims['iss'] !== issuer.url) return { kind: 'unmatched', reasons: ['sub or iss is invalid'] }
  const email = valuesOf(claims['email_verified']).includes('true') ? printable(claims['email'])?.toLowerCase() : undefined
  const username = printable(claims['preferred_username'])
  const shown = email ?? (username === null ? sub : `${username} (${sub})`)
  const names = { name: `${issuer.name}:${shown}`, owner: `${issuer.name}:${sub}` }
  return firstMatch(issuer.rules, (rule) => claimMismatch(rule, { ...claims, email }), names)
}

/** The claims that identify the caller or that a rule reads. Only these are logged or stored. */
export const relevantClaims = (issuer: Issuer, claims: Claims): Claims => {
  const platform = issuer.type === 'dashboard' ? null : platforms[issuer.type]
  const identifying = platform
    ? ['aud', platform.repository, platform.repositoryId, platform.ownerId, platform.event, platform.run.claim]
    : ['email', 'email_verified', 'preferred_username']
  const names = ['iss', 'sub', ...identifying, ...issuer.rules.flatMap((rule) => Object.keys(rule.claims))]
  return Object.fromEntries(names.map((name) => [name, claims[name]]))
}
