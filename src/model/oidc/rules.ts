/** Parses the rules of an issuer, and rejects those that an outsider could satisfy. */
import { isMapping } from '../../lib/mapping.ts'
import { roles, type Role } from '../wire/index.ts'
import { platforms } from './platforms.ts'
import { oidcSchema } from './schema.ts'

export type IssuerType = keyof typeof platforms | 'dashboard'

export interface Rule {
  /** The accepted patterns of each claim. */
  claims: Record<string, string[]>
  /** Null: that of the issuer. */
  audience: string | null
  /** Null: all projects. */
  project: string | null
  role: Role
  isolatesRuns: boolean
}

export type Refuse = (problem: string) => never

export const checkKeys = (given: object, valid: readonly string[], refuse: Refuse): void => {
  const unknown = Object.keys(given).find((key) => !valid.includes(key))
  if (unknown !== undefined) refuse(`unknown key "${unknown}"; valid keys: ${valid.join(', ')}`)
}

export const optionalText = (given: Record<string, unknown>, key: string, refuse: Refuse): string | null => {
  const value = given[key] ?? null
  return value === null || (typeof value === 'string' && value !== '') ? value : refuse(`${key} must be a non-empty string`)
}

const patternsOf = (claim: string, given: unknown, refuse: Refuse): string[] => {
  const values = [given].flat()
  if (values.some((value) => typeof value === 'number' && !Number.isSafeInteger(value)))
    refuse(`claim ${claim} would lose digits as a number; put it in quotes`)
  if (values.length === 0 || values.some((value) => value === '' || !['string', 'number', 'boolean'].includes(typeof value)))
    refuse(`claim ${claim} must be a value or a list of values`)
  return values.map((value) => (claim === 'email' ? String(value).toLowerCase() : String(value)))
}

/** Claims that the identity provider assigns. Some providers put a namespace before groups and roles. */
const assigned = /^(?:sub|oid|tid|hd|groups_direct)$|(?:^|[:/])(?:groups|roles)$/

const pinsPerson = ([claim, patterns]: [string, string[]]): boolean =>
  patterns.every((pattern) => (claim === 'email' ? /^(?:\*|[^*]+)@[^*@]+$/.test(pattern) : assigned.test(claim) && !pattern.includes('*')))

const checkPin = (type: IssuerType, claims: Rule['claims'], refuse: Refuse): void => {
  if (type === 'dashboard') {
    if (Object.entries(claims).some(pinsPerson)) return
    refuse(
      'it must pin a claim that a person cannot choose: sub, groups, roles, hd, oid or tid without a wildcard, or email as an address or *@DOMAIN',
    )
  }
  const { repositoryId, ownerId, howToFindId } = platforms[type]
  const ids = [...(claims[repositoryId] ?? []), ...(claims[ownerId] ?? [])]
  if (ids.length === 0 || !ids.every((id) => /^\d+$/.test(id)))
    refuse(
      `it must pin ${repositoryId} or ${ownerId} to a numeric id without a wildcard, because a name can pass to someone else; ${howToFindId}`,
    )
}

export const parseRule = (type: IssuerType, given: unknown, refuse: Refuse): Rule => {
  if (!isMapping(given)) return refuse('it must be a mapping with claims and project')
  const { properties } = oidcSchema.additionalProperties.properties.rules.items
  const keys = Object.keys(properties).filter((key) => !['audience', 'isolate'].includes(key) || type !== 'dashboard')
  checkKeys(given, keys, refuse)
  const named = given['claims'] ?? {}
  if (!isMapping(named)) return refuse('claims must be a mapping of claim names to values')
  const claims = Object.fromEntries(Object.entries(named).map(([claim, value]) => [claim, patternsOf(claim, value, refuse)]))
  checkPin(type, claims, refuse)
  const { project, role = 'user', isolate = 'repository' } = given
  if (isolate !== 'repository' && isolate !== 'run') refuse('isolate must be repository or run')
  if (typeof project !== 'string' || !new RegExp(properties.project.pattern).test(project))
    return refuse('project must be the name of a project, such as default, or "*" for all projects')
  return {
    claims,
    isolatesRuns: isolate === 'run',
    audience: optionalText(given, 'audience', refuse),
    project: project === '*' ? null : project,
    role: roles.find((one) => one === role) ?? refuse(`role must be one of ${roles.join(', ')}`),
  }
}
