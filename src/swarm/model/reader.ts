/** Reads a document's values strictly, and collects every unknown key, wrong type and out-of-range value with its position. */
import { parseDuration } from '../../lib/duration.ts'
import { nearest } from '../../lib/nearest.ts'
import { oddSpaceNote } from '../../lib/text.ts'
import { isMap, kindOf, pathText, valueAt, type Document, type Json, type JsonMap, type Path } from '../../lib/yaml/document.ts'
import { faultAt, type Fault } from '../../lib/yaml/fault.ts'

export interface Reader {
  document: Document
  faults: Fault[]
}

export const readerOf = (document: Document): Reader => ({ document, faults: [] })

export const blame = (reader: Reader, path: Path, message: string, fix: string | null = null, of: 'key' | 'value' = 'value'): void => {
  reader.faults.push(faultAt(reader.document.spotOf(path, of), message + oddSpaceNote(of === 'key' ? path.at(-1) : at(reader, path)), fix))
}

const at = (reader: Reader, path: Path): Json | undefined => valueAt(reader.document.value, path)
const wrong = (reader: Reader, path: Path, expected: string): void =>
  blame(reader, path, `${pathText(path) || 'the file'} must be ${expected}, not ${kindOf(at(reader, path))}`)

/** Reports a missing key at its parent. */
const missing = (reader: Reader, path: Path, fix: string): void =>
  blame(reader, path.slice(0, -1), `${pathText(path)} is missing`, fix, 'key')

/** The mapping at a path. Reports an error and returns null if there is none. A key in `refused` is rejected with that reason. */
export const mapping = (
  reader: Reader,
  path: Path,
  known: readonly string[],
  refused: Readonly<Record<string, string>> = {},
): JsonMap | null => {
  const value = at(reader, path)
  if (path.length === 0 && (value ?? null) === null) {
    blame(reader, path, 'the file is empty', `Add the top-level key "${known.at(-1)}"`)
    return null
  }
  if (!isMap(value)) {
    wrong(reader, path, 'a mapping of keys to values')
    return null
  }
  for (const key of Object.keys(value)) {
    if (known.includes(key)) continue
    const reason = Object.hasOwn(refused, key) ? refused[key] : undefined
    const near = nearest(key, known)
    const fix = near === null ? `Valid keys: ${known.join(', ')}` : `Did you mean ${near}?`
    if (reason !== undefined) blame(reader, [...path, key], `${key}: ${reason}`, 'Remove the key', 'key')
    else blame(reader, [...path, key], `unknown key "${key}"`, fix, 'key')
  }
  return value
}

/** Missing and null give undefined. If `need` is set, they are errors with that fix. */
export const text = (reader: Reader, path: Path, need: string | null = null): string | undefined => {
  const value = at(reader, path)
  if (value === undefined || value === null) {
    if (need !== null) missing(reader, path, need)
    return undefined
  }
  if (typeof value === 'string') return value
  wrong(reader, path, 'a string')
  if (typeof value === 'number') reader.faults[reader.faults.length - 1] = { ...(reader.faults.at(-1) as Fault), fix: 'Quote the value' }
  return undefined
}

export const flag = (reader: Reader, path: Path, otherwise: boolean): boolean => {
  const value = at(reader, path)
  if (value === undefined || value === null) return otherwise
  if (typeof value === 'boolean') return value
  wrong(reader, path, 'true or false')
  return otherwise
}

export const whole = (reader: Reader, path: Path, range: { least: number; most: number; otherwise: number }): number => {
  const value = at(reader, path)
  if (value === undefined || value === null) return range.otherwise
  // A leading zero is rejected in a string, because unquoted it means octal.
  const number = typeof value === 'string' && /^[-+]?(?:0|[1-9]\d*)$/.test(value.trim()) ? Number(value) : value
  if (typeof number === 'number' && Number.isInteger(number) && number >= range.least && number <= range.most) return number
  blame(reader, path, `${pathText(path)} must be an integer from ${range.least} to ${range.most}`)
  return range.otherwise
}

/** Milliseconds. */
export const duration = (reader: Reader, path: Path, range: { leastMs: number; mostMs: number; otherwiseMs: number }): number => {
  const value = at(reader, path)
  if (value === undefined || value === null) return range.otherwiseMs
  const parsed = typeof value === 'string' ? parseDuration(value) : { ok: false as const, problem: 'is not a duration' }
  if (!parsed.ok) blame(reader, path, `${pathText(path)} is not a valid duration`, 'Use a number and a unit, such as 30s, 3m or 1h')
  else if (parsed.milliseconds >= range.leastMs && parsed.milliseconds <= range.mostMs) return parsed.milliseconds
  else blame(reader, path, `${pathText(path)} must be from ${range.leastMs / 1000} s to ${range.mostMs / 1000} s`)
  return range.otherwiseMs
}

export const oneOf = <T extends string>(reader: Reader, path: Path, words: readonly T[], otherwise: T): T => {
  const value = at(reader, path)
  if (value === undefined || value === null) return otherwise
  const found = words.find((one) => typeof value === 'string' && one.toLowerCase() === value.trim().toLowerCase())
  if (found !== undefined) return found
  blame(reader, path, `${pathText(path)} must be one of ${words.join(', ')}`)
  return otherwise
}

/** Missing and null give an empty list. */
export const texts = (reader: Reader, path: Path): string[] => {
  const value = at(reader, path)
  if (value === undefined || value === null) return []
  if (!Array.isArray(value)) {
    wrong(reader, path, 'a list of strings')
    return []
  }
  return value.flatMap((_, index) => text(reader, [...path, index], 'Use a string, or remove the entry') ?? [])
}

/** The list at a path. Reports an error and returns null if there is none. */
export const listAt = (reader: Reader, path: Path, need: string): Json[] | null => {
  const value = at(reader, path)
  if (Array.isArray(value)) return value
  if (value === undefined) missing(reader, path, need)
  else blame(reader, path, `${pathText(path)} must be a list, not ${kindOf(value)}`, need)
  return null
}
