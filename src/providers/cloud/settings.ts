/** Validates the settings of a backend. Each reader throws a `ConfigError` that names the key. */
import { isMapping } from '../../lib/mapping.ts'
import { readAs } from '../../model/settings/shapes.ts'
import { ConfigError, engineConfigKeys, type Timing } from '../contract.ts'

/** A pattern, and how an error describes it. */
export type Format = readonly [pattern: RegExp, description: string]

export const urlFormat: Format = [/^https?:\/\/[\w.:[\]-]+(?:\/[\w./-]*)?$/, 'an http or https URL without a user name']

export const anyText: Format = [/^[^\0]+$/, 'a non-empty string']

export interface SettingsReader {
  text(key: string, format: Format): string | null
  /** Accepts a list or a comma-separated string. */
  list(key: string, format: Format): string[] | null
  integer(key: string, minimum: number, maximum: number): number | null
  number(key: string, minimum: number, maximum: number): number | null
  flag(key: string): boolean | null
  /** Accepts one of the lower-case words, in any letter case. */
  word<T extends string>(key: string, words: readonly T[]): T | null
  /** Accepts a mapping of strings, or a string such as `a=1,b=2`. */
  mapping(key: string): Record<string, string> | null
  /** Reads any other shape. @param parse returns undefined for an invalid value */
  take<T>(key: string, expected: string, parse: (value: unknown) => T | undefined): T | null
  timing(defaults: Required<Timing>): Required<Timing>
  /** Rejects any key that was not read. */
  done(): void
}

export const readSettings = (provider: string, config: unknown): SettingsReader => {
  if (config != null && (typeof config !== 'object' || Array.isArray(config)))
    throw new ConfigError(`the configuration of a ${provider} backend must be a mapping`)
  const given = (config ?? {}) as Record<string, unknown>
  const keys = new Set<string>()
  // Errors do not repeat the value: it may be a secret under the wrong key.
  const take = <T>(key: string, expected: string, parse: (value: unknown) => T | undefined): T | null => {
    keys.add(key)
    if (given[key] == null) return null
    const value = parse(given[key])
    if (value === undefined) throw new ConfigError(`${key} must be ${expected}`)
    return value
  }
  const matching = (value: unknown, pattern: RegExp): value is string => typeof value === 'string' && pattern.test(value)
  const inRange =
    (noun: string, isValid: (value: number) => boolean): SettingsReader['number'] =>
    (key, minimum, maximum) =>
      take(key, `${noun} from ${minimum} to ${maximum}`, (written) => {
        const value = readAs('number', written)
        return typeof value === 'number' && isValid(value) && value >= minimum && value <= maximum ? value : undefined
      })
  const integer = inRange('an integer', Number.isInteger)
  return {
    take,
    integer,
    number: inRange('a number', Number.isFinite),
    text: (key, [pattern, description]) =>
      take(key, description, (value) => {
        const text = typeof value === 'number' ? String(value) : value
        return matching(text, pattern) ? text : undefined
      }),
    list: (key, [pattern, description]) =>
      take(key, `a list in which each entry is ${description}`, (value) => {
        const listed: unknown = typeof value === 'string' ? value.split(',').map((entry) => entry.trim()) : value
        const entries = [listed].flat().map((entry) => (typeof entry === 'number' ? String(entry) : entry))
        return entries.every((entry) => matching(entry, pattern)) ? [...new Set(entries)] : undefined
      }),
    flag: (key) => take(key, 'true or false', (value) => [true, false].find((one) => one === readAs('boolean', value))),
    word: (key, words) => take(key, `one of ${words.join(', ')}`, (value) => words.find((one) => one === readAs('word', value))),
    mapping: (key) =>
      take(key, 'a mapping of strings, or KEY=VALUE pairs separated by commas', (value) => {
        const pairs = (text: string): unknown[][] => text.split(',').map((pair) => /^\s*([^=]+?)\s*=(.*)$/.exec(pair)?.slice(1) ?? [])
        const entries = typeof value === 'string' ? pairs(value) : isMapping(value) ? Object.entries(value) : [[]]
        const isValid = entries.every(([, entry]) => ['string', 'number', 'boolean'].includes(typeof entry))
        return isValid ? Object.fromEntries(entries.map(([name, entry]) => [String(name), String(entry)])) : undefined
      }),
    timing: (defaults) =>
      Object.fromEntries(
        Object.entries(defaults).map(([key, fallback]) => [key, integer(key, key.includes('Deadline') ? 1 : 0, 86_400) ?? fallback]),
      ) as Required<Timing>,
    done() {
      const valid = [...keys, ...engineConfigKeys]
      const unknown = Object.keys(given).find((key) => !valid.includes(key))
      if (unknown === undefined) return
      const hint = /secret|token|password|accesskey/i.test(unknown) ? 'Credentials are never stored, only references to them. ' : ''
      throw new ConfigError(`unknown key '${unknown}'. ${hint}Valid keys for provider ${provider}: ${valid.join(', ')}`)
    },
  }
}

/** For settings without a default, which are not stored while they are not set. */
export const ifSet = <T extends object>(settings: T): { [Key in keyof T]?: NonNullable<T[Key]> } =>
  Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== null)) as never
