/** The settings `backends`, `fleets` and `projects`, and how a declaration differs from what is stored. */
import { formatDuration } from '../../lib/duration.ts'
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { capSeconds } from '../lease/clocks.ts'
import { currencyPattern, toMicros } from '../cost.ts'
import { largestFleet } from '../fleet/index.ts'
import type { MachineSpec } from '../provision/machine.ts'
import type { Money } from '../wire/cost.ts'
import { checkFields, isBoolean, isInteger, isText, secondsOf, type Field } from './fields.ts'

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

export interface DeclaredProject {
  name: string
  monthlyCap: Money | null
  maxTtlSeconds: number | null
  allowRetain: boolean
}

/** `NAME` or `PROJECT/NAME`. */
export const declaredKey = /^(?:([a-z][a-z0-9-]{0,38})\/)?([a-z][a-z0-9-]{0,38})$/

const backendFields: Record<string, Field> = {
  provider: [isText, 'the name of a provider', 'required'],
  default: [isBoolean, 'true or false'],
  config: [isMapping, "a mapping of the provider's settings"],
}
const fleetFields: Record<string, Field> = {
  size: [(value) => isInteger(value, 0, largestFleet), `an integer from 0 to ${largestFleet}`, 'required'],
  backend: [isText, 'the name of a backend'],
  ttl: [(value) => isInteger(secondsOf(value)), 'a duration such as 2h'],
  labels: [(value) => isMapping(value) && Object.values(value).every((one) => typeof one === 'string'), 'a mapping of strings'],
  type: [isText, 'a string'],
  image: [isText, 'a string'],
  region: [isText, 'a string'],
  diskGB: [isInteger, 'a positive integer'],
  spot: [isBoolean, 'true or false'],
  setup: [isText, 'the text of a script'],
}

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
    return { ...checkFields(entry, fields, `has an invalid entry "${key}"`), project, name }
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

const projectFields: Record<string, Field> = {
  monthlyCap: [(value) => typeof value === 'number' && value >= 0 && value <= 1e9, 'a number from 0 to 1000000000'],
  currency: [(value) => typeof value === 'string' && currencyPattern.test(value), 'three letters, such as USD'],
  maxTtl: [(value) => isInteger(secondsOf(value), 1, capSeconds), `a duration from 1s to ${capSeconds / 3600}h`],
  allowRetain: [isBoolean, 'true or false'],
}

/** @throws Error whose message follows the name of the setting */
export const parseProjects = (json: string | null): DeclaredProject[] => {
  const given = parseMapping(json ?? '{}')
  if (given === null) throw new Error('must be a mapping with one entry for each name')
  return Object.entries(given).map(([name, entry]) => {
    const prefix = `has an invalid entry "${name}"`
    if (name.includes('/') || !declaredKey.test(name))
      throw new Error(`${prefix}: a name has at most 39 characters of a-z, 0-9 and -, starting with a letter`)
    const { monthlyCap: amount, currency, maxTtl, allowRetain } = checkFields(entry ?? {}, projectFields, prefix)
    if (amount !== undefined && currency === undefined) throw new Error(`${prefix}: monthlyCap needs a currency, such as "currency: USD"`)
    const limits = { maxTtlSeconds: maxTtl === undefined ? null : secondsOf(maxTtl), allowRetain: allowRetain !== false }
    return { name, ...limits, monthlyCap: amount === undefined ? null : ({ amount, currency } as Money) }
  })
}

/** The limits that differ, each as `KEY is CURRENT, but declared as WANTED`. */
export const projectDrift = (current: Omit<DeclaredProject, 'name'>, declared: DeclaredProject): string[] => {
  const texts = ({ monthlyCap: cap, maxTtlSeconds, allowRetain }: typeof current): Record<string, string> => ({
    monthlyCap: cap ? `${toMicros(cap.amount) / 1e6} ${cap.currency}` : 'none',
    maxTtl: maxTtlSeconds === null ? 'none' : formatDuration(maxTtlSeconds * 1000),
    allowRetain: String(allowRetain),
  })
  const wanted = texts(declared)
  return Object.entries(texts(current)).flatMap(([key, text]) =>
    text === wanted[key] ? [] : `${key} is ${text}, but declared as ${wanted[key]}`,
  )
}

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
