/** The setting `notifications`: where to send events, and which. Errors never repeat a value, because addresses can be secrets. */
import { manualPage } from '../../lib/package.ts'
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { eventCodes, findingCodes } from '../codes.ts'
import { unknownKey } from '../settings/fields.ts'
import type { EventView } from '../wire/index.ts'

export const targetTypes = ['webhook', 'slack', 'sentry'] as const

/** A value, or the variable or file that holds it. */
export type Source = { from: 'value' | 'env' | 'file'; text: string }

export interface Target {
  name: string
  type: (typeof targetTypes)[number]
  /** For Sentry, the DSN. */
  url: Source
  /** Signs a webhook. */
  secret: Source | null
  /** Patterns: an event code, optionally ending in `*`, or `CODE:FINDING-CODE`. */
  events: string[]
  /** Null: all. */
  projects: string[] | null
}

const defaultEvents = ['finding.opened', 'finding.changed', 'finding.standing', 'finding.resolved:orphan', 'project.cap-*']

const matchesCode = (pattern: string, code: string): boolean => {
  const [own = ''] = pattern.split(':')
  return own.endsWith('*') ? code.startsWith(own.slice(0, -1)) : code === own
}

/** The event codes that these patterns can match. */
export const codesOf = (patterns: readonly string[]): string[] =>
  Object.keys(eventCodes).filter((code) => patterns.some((pattern) => matchesCode(pattern, code)))

/** An event without a project concerns the whole installation, so a target that names projects does not get it. */
export const wants = ({ events, projects }: Pick<Target, 'events' | 'projects'>, { code, project, payload }: EventView): boolean =>
  (projects === null || (project !== null && projects.includes(project))) &&
  events.some((pattern) => matchesCode(pattern, code) && [undefined, payload['code']].includes(pattern.split(':')[1]))

const keys = ['type', 'url', 'urlEnv', 'urlFile', 'secretEnv', 'secretFile', 'events', 'projects']

const parseTarget = (name: string, given: unknown): Target => {
  const refuse = (problem: string): never => {
    throw new Error(`has an invalid target "${name}": ${problem}`)
  }
  if (!/^[a-z0-9][a-z0-9_-]{0,62}$/.test(name)) throw new Error('must name each target with lower-case letters, digits, - and _')
  if (!isMapping(given)) return refuse('it must be a mapping with type and url')
  const unknown = Object.keys(given).find((key) => !keys.includes(key))
  if (unknown !== undefined) refuse(unknownKey(unknown, keys))
  const source = (key: string): Source | null => {
    const spellings = Object.entries({ value: key, env: `${key}Env`, file: `${key}File` }).filter(([, one]) => given[one] != null)
    const [first, second] = spellings as [Source['from'], string][]
    if (!first) return null
    if (second) refuse(`set ${first[1]} or ${second[1]}, not both`)
    const [from, text] = [first[0], given[first[1]]]
    const [pattern, expected] = {
      value: [/./, 'text'],
      env: [/^[A-Z_][A-Z0-9_]*$/, 'the name of a variable'],
      file: [/^\//, 'an absolute path'],
    }[from] as [RegExp, string]
    return typeof text === 'string' && pattern.test(text) ? { from, text } : refuse(`${first[1]} must be ${expected}`)
  }
  const list = (key: string): string[] | null => {
    if (given[key] == null) return null
    const items = [given[key]].flat()
    return items.length > 0 && items.every((item) => typeof item === 'string') ? items : refuse(`${key} must be a list of names`)
  }
  const type = targetTypes.find((one) => one === given['type']) ?? refuse(`type must be one of ${targetTypes.join(', ')}`)
  const secret = source('secret')
  if ((type === 'webhook') !== (secret !== null))
    refuse(secret ? 'only a webhook has a secret' : 'a webhook is signed, so it needs secretEnv or secretFile')
  const events = list('events') ?? defaultEvents
  for (const pattern of events) {
    const [, finding = 'orphan'] = pattern.split(':')
    if (codesOf([pattern]).length === 0 || !Object.hasOwn(findingCodes, finding))
      refuse(`no event matches "${pattern}"; the codes are listed in ${manualPage('reference/events.md')}`)
  }
  return { name, type, url: source('url') ?? refuse('it needs url, urlEnv or urlFile'), secret, events, projects: list('projects') }
}

/** @param json a mapping of names to targets. @throws Error whose message follows the name of the setting */
export const parseTargets = (json: string): Target[] => {
  const given = parseMapping(json)
  if (given === null) throw new Error('must be a mapping of names to targets')
  return Object.entries(given).map(([name, target]) => parseTarget(name, target))
}

/** From 1 s to 5 minutes, or as long as the receiver asks, up to an hour. */
export const retryMs = (failures: number, askedMs = 0): number =>
  Math.max(Math.min(askedMs, 3_600_000), Math.min(300_000, 500 * 2 ** failures))
