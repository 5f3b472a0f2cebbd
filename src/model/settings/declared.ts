/** The settings `backends` and `fleets`, and how a declaration differs from what is stored. */
import { parseDuration } from '../../lib/duration.ts'
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { largestFleet } from '../fleet.ts'
import type { MachineSpec } from '../machine.ts'

interface Named {
  project: string
  name: string
}
export interface DeclaredBackend extends Named {
  provider: string
  default?: boolean
  config?: Record<string, unknown>
}
export interface DeclaredFleet extends Named {
  size: number
  backend?: string
  ttlSeconds?: number
  labels?: Record<string, string>
  machine?: MachineSpec
  setup?: string
}

/** `NAME` or `PROJECT/NAME`. */
export const declaredKey = /^(?:([a-z][a-z0-9-]{0,38})\/)?([a-z][a-z0-9-]{0,38})$/

type Field = readonly [isValid: (value: unknown) => boolean, expected: string, required?: 'required']

const isText = (value: unknown): boolean => typeof value === 'string' && value !== ''
const isBoolean = (value: unknown): boolean => typeof value === 'boolean'
const isInteger = (value: unknown, least: number, most: number): boolean =>
  typeof value === 'number' && Number.isInteger(value) && value >= least && value <= most
const secondsOf = (value: unknown): number => {
  const read = parseDuration(String(value), { bare: 'seconds' })
  return read.ok ? read.milliseconds / 1000 : 0
}

const backendFields: Record<string, Field> = {
  provider: [isText, 'the name of a provider', 'required'],
  default: [isBoolean, 'true or false'],
  config: [isMapping, "a mapping of the provider's settings"],
}
const fleetFields: Record<string, Field> = {
  size: [(value) => isInteger(value, 0, largestFleet), `an integer from 0 to ${largestFleet}`, 'required'],
  backend: [isText, 'the name of a backend'],
  ttl: [(value) => isInteger(secondsOf(value), 1, Infinity), 'a duration such as 2h'],
  labels: [(value) => isMapping(value) && Object.values(value).every((one) => typeof one === 'string'), 'a mapping of strings'],
  type: [isText, 'a string'],
  image: [isText, 'a string'],
  region: [isText, 'a string'],
  diskGB: [(value) => isInteger(value, 1, Infinity), 'a positive integer'],
  spot: [isBoolean, 'true or false'],
  setup: [isText, 'the text of a script'],
}

/** Errors never repeat a value, because a backend's settings may hold a secret by mistake. */
export const parse = (json: string | null, fields: Record<string, Field>): (Named & Record<string, unknown>)[] => {
  const given = parseMapping(json ?? '{}')
  if (given === null) throw new Error('must be a mapping with one entry for each name')
  const seen = new Set<string>()
  return Object.entries(given).map(([key, entry]) => {
    const refuse = (problem: string): never => {
      throw new Error(`has an invalid entry "${key}": ${problem}`)
    }
    const [, project = 'default', name = ''] =
      declaredKey.exec(key) ?? refuse('write NAME or PROJECT/NAME, each at most 39 characters of a-z, 0-9 and -, starting with a letter')
    if (seen.has(`${project}/${name}`)) refuse('it is declared twice')
    seen.add(`${project}/${name}`)
    const keys = Object.keys(fields).join(', ')
    const values = Object.entries(isMapping(entry) ? entry : refuse(`it must be a mapping; valid keys: ${keys}`))
    const set = Object.fromEntries(values.filter(([, value]) => value !== null))
    for (const [field] of values) if (!Object.hasOwn(fields, field)) refuse(`unknown key "${field}"; valid keys: ${keys}`)
    for (const [field, [isValid, expected, required]] of Object.entries(fields))
      if ((required || field in set) && !isValid(set[field])) refuse(`${field} must be ${expected}`)
    return { ...set, project, name }
  })
}

/** @throws Error whose message follows the name of the setting */
export const parseBackends = (json: string | null): DeclaredBackend[] => {
  const backends = parse(json, backendFields) as unknown as DeclaredBackend[]
  const defaults = backends.filter((one) => one.default).map((one) => one.project)
  const twice = defaults.find((project, index) => defaults.indexOf(project) !== index)
  if (twice !== undefined) throw new Error(`has several default backends in project "${twice}"; keep one`)
  return backends
}

/** @throws Error whose message follows the name of the setting */
export const parseFleets = (json: string | null): DeclaredFleet[] =>
  parse(json, fleetFields).map(
    ({ ttl, type, image, region, diskGB, spot, ...rest }) =>
      ({
        ...rest,
        ...(ttl === undefined ? {} : { ttlSeconds: secondsOf(ttl) }),
        machine: { type, image, region, diskGB, spot },
      }) as DeclaredFleet,
  )

const canonical = (value: unknown): string =>
  JSON.stringify(value ?? null, (_key, inner: unknown) =>
    isMapping(inner) ? Object.fromEntries(Object.entries(inner).toSorted(([a], [b]) => a.localeCompare(b))) : inner,
  )

/** The keys whose values differ, with the wanted value; null for a key that is no longer wanted. */
export const changedKeys = (stored: Record<string, unknown>, wanted: Record<string, unknown>): Record<string, unknown> =>
  Object.fromEntries(
    Object.keys({ ...stored, ...wanted })
      .filter((key) => canonical(stored[key]) !== canonical(wanted[key]))
      .map((key) => [key, wanted[key] ?? null]),
  )
