/** Checks the keys and values of one declared entry. Errors never repeat a value, because it may be a secret by mistake. */
import { parseDuration } from '../../lib/duration.ts'
import { isMapping } from '../../lib/mapping.ts'
import { nearest } from '../../lib/nearest.ts'

export type Field = readonly [isValid: (value: unknown) => boolean, expected: string, required?: 'required']

export const isText = (value: unknown): boolean => typeof value === 'string' && value !== ''
export const isBoolean = (value: unknown): boolean => typeof value === 'boolean'
export const isInteger = (value: unknown, least = 1, most = Infinity): boolean =>
  typeof value === 'number' && Number.isInteger(value) && value >= least && value <= most

/** NaN if it is not a duration. */
export const secondsOf = (value: unknown): number => {
  const read = parseDuration(String(value), { bare: 'seconds' })
  return read.ok ? read.milliseconds / 1000 : Number.NaN
}

/** @param otherwise the advice if no known key is similar */
export const unknownKey = (key: string, known: readonly string[], otherwise = `valid keys: ${known.join(', ')}`): string => {
  const meant = nearest(key, known)
  return `unknown key "${key}"; ${meant === null ? otherwise : `did you mean "${meant}"?`}`
}

/** @returns the keys that have a value @throws Error whose message begins with `prefix` */
export const checkFields = (entry: unknown, fields: Record<string, Field>, prefix: string): Record<string, unknown> => {
  const refuse = (problem: string): never => {
    throw new Error(`${prefix}: ${problem}`)
  }
  const keys = Object.keys(fields)
  const values = Object.entries(isMapping(entry) ? entry : refuse(`it must be a mapping; valid keys: ${keys.join(', ')}`))
  const set = Object.fromEntries(values.filter(([, value]) => value !== null))
  for (const [field] of values) if (!Object.hasOwn(fields, field)) refuse(unknownKey(field, keys))
  for (const [field, [isValid, expected, required]] of Object.entries(fields))
    if ((required || field in set) && !isValid(set[field])) refuse(`${field} must be ${expected}`)
  return set
}
