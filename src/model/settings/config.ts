/**
 * Resolves each setting and its origin from flags, the environment and the parsed file, without I/O. The precedence is flag, environment,
 * file, default. An empty environment variable counts as unset, except for the token.
 */
import { manualPage } from '../../lib/package.ts'
import { parseMapping } from '../../lib/mapping.ts'
import { oddSpaceNote } from '../../lib/text.ts'
import { repoKeys } from '../repo/defaults.ts'
import { definitions, isServiceLink, settingNames, type UserFacts } from './definitions.ts'
import { unknownKey } from './fields.ts'
import type { Setting, SettingName, Settings } from './index.ts'
import { bad, type Read } from './readers.ts'
import { normalised, shapes } from './shapes.ts'

export * from './index.ts'
export { defaultEventsTtlSeconds, defaultRetainDays, environmentOf, isServiceLink, settingNames } from './definitions.ts'
export { shownValue } from './shown.ts'

export interface FileEntry {
  key: string
  value: unknown
  line: number
  /** Of a mapping: the line of each of its keys. */
  lines?: Record<string, number>
}
export interface ConfigSources extends UserFacts {
  /** By setting name. Absent or undefined means not given. */
  flags: Partial<Record<SettingName, string | undefined>>
  file: { path: string; entries: readonly FileEntry[] } | null
  /** Makes a path absolute against the folder that its source is relative to. */
  absolute: (path: string, from: 'flag' | 'environment' | 'file') => string
}

export type ConfigResult = { ok: true; settings: Settings } | { ok: false; problem: string }

interface Given {
  text: string
  from: 'flag' | 'environment' | 'file'
  origin: string
}

const givenFor = (name: SettingName, sources: ConfigSources, entries: Map<string, FileEntry>): Given | null => {
  const definition = definitions[name]
  const flag = sources.flags[name]
  if (flag !== undefined) return { text: flag, from: 'flag', origin: `flag ${definition.flag ?? `--${name}`}` }
  const variable = sources.environment[definition.environment]
  if (variable !== undefined && (variable !== '' || definition.emptyIsGiven) && !isServiceLink(definition.environment, variable))
    return { text: variable, from: 'environment', origin: `environment ${definition.environment}` }
  const entry = entries.get(name)
  if (!entry || !sources.file) return null
  return { text: textOf(entry.value), from: 'file', origin: `file ${sources.file.path}:${entry.line}` }
}

const textOf = (value: unknown): string => (isPlain(value) ? String(value) : JSON.stringify(value))
const isPlain = (value: unknown): value is string | number | boolean => ['string', 'number', 'boolean'].includes(typeof value)

/** Trims a value only if it is invalid as given, because a path may end in a space. */
const readValue = (name: SettingName, value: string, absolute: (path: string) => string): Read<unknown> => {
  const shape = shapes[name]
  const mapping = shape && parseMapping(value)
  const text = mapping ? JSON.stringify(normalised(mapping, shape, absolute)) : value
  const asGiven = definitions[name].read(text)
  const read = asGiven.ok ? asGiven : definitions[name].read(text.trim())
  if (!read.ok) return bad(read.problem + oddSpaceNote(value.trim()))
  const { isPath } = definitions[name]
  const isLocal = isPath === 'if-local' ? /^(?:\.{0,2}|~)\//.test(text) : isPath
  return isLocal ? { ok: true, value: absolute(String(read.value)) } : read
}

/** With a mapping, `backend` and `fleet` are more likely misspelt plurals. */
const whyUnknown = ({ key, value }: FileEntry): string =>
  repoKeys.includes(key) && (isPlain(value) || !Object.hasOwn(definitions, `${key}s`))
    ? `unknown key "${key}"; it belongs in the repository's .leasehold.yml, with a leading dot`
    : unknownKey(key, settingNames, `the keys are listed in ${manualPage('reference/configuration.md')}`)

/** Every setting with its origin, or the first error, which gives its location and never shows a secret. */
export const resolveConfig = (sources: ConfigSources): ConfigResult => {
  const entries = new Map<string, FileEntry>()
  for (const entry of sources.file?.entries ?? []) {
    const place = `${sources.file?.path}:${entry.line}`
    if (!Object.hasOwn(definitions, entry.key)) return { ok: false, problem: `${place}: ${whyUnknown(entry)}` }
    // A key without a value, such as `port:`, means the default.
    if (entry.value === null) continue
    if (Array.isArray(entry.value) && entry.value.every(isPlain) && definitions[entry.key as SettingName].list) {
      if (entry.value.length > 0) entries.set(entry.key, { ...entry, value: entry.value.join(',') })
      continue
    }
    const isMapping = typeof entry.value === 'object' && !Array.isArray(entry.value)
    if (!isPlain(entry.value) && !(isMapping && definitions[entry.key as SettingName].mapping))
      return {
        ok: false,
        problem: `${place}: ${entry.key} must be ${definitions[entry.key as SettingName].mapping ? 'a mapping of names to values' : 'a single scalar value'}`,
      }
    entries.set(entry.key, entry)
  }
  const settings: Partial<Record<SettingName, Setting<unknown>>> = {}
  // Overridden file values are validated too, so that an error does not stay hidden until the flag is dropped.
  for (const entry of entries.values()) {
    const read = readValue(entry.key as SettingName, textOf(entry.value), (path) => sources.absolute(path, 'file'))
    if (read.ok) continue
    // An error in a mapping quotes the name of its entry first.
    const [, line = entry.line] = Object.entries(entry.lines ?? {}).find(([key]) => key === /"(.*?)"/.exec(read.problem)?.[1]) ?? []
    return { ok: false, problem: `${sources.file?.path}:${line}: ${entry.key} ${read.problem}` }
  }
  for (const name of settingNames) {
    const definition = definitions[name]
    const given = givenFor(name, sources, entries)
    if (given === null) {
      settings[name] = { value: definition.fallback(sources), origin: 'default' }
      continue
    }
    const read = readValue(name, given.text, (path) => sources.absolute(path, given.from))
    if (!read.ok) {
      const place = given.from === 'file' ? given.origin.slice('file '.length) : given.origin
      // An address may contain a password in its user part or its query.
      const shown = definition.secret || definition.mapping || /[@?]/.test(given.text) ? '' : `, not ${JSON.stringify(given.text)}`
      return { ok: false, problem: `${place}: ${name} ${read.problem}${shown}` }
    }
    const lines = given.from === 'file' ? entries.get(name)?.lines : undefined
    settings[name] = { value: read.value, origin: given.origin, from: given.from, ...(lines ? { lines } : {}) }
  }
  return { ok: true, settings: settings as unknown as Settings }
}
