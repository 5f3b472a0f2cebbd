/** Evaluates the simple expressions of a GitHub workflow, for one combination of its matrix. */
import { isMapping } from '../../../lib/mapping.ts'

export type Mapping = Record<string, unknown>
export const mappingOf = (value: unknown): Mapping => (isMapping(value) ? (value as Mapping) : {})
export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
export const textOf = (value: unknown): string => (typeof value === 'string' ? value : '')

export const variablesIn = (value: unknown): Record<string, string> =>
  Object.fromEntries(Object.entries(mappingOf(value)).map(([name, text]) => [name, textOf(text)]))

export const latestOf = (versions: string[]): string | undefined =>
  versions.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })).at(-1)

export const shardName = /shard|split|chunk|partition|slice|node.?(index|total)/i

const isShardAxis = (name: string, values: unknown[]): boolean => {
  const counts = (first: number): boolean => values.every((value, at) => textOf(value).replace(/\/\d+$/, '') === String(first + at))
  return shardName.test(name) || (values.length > 1 && (counts(0) || counts(1)))
}

const versionIn = (value: unknown): string | undefined =>
  [value, ...Object.values(mappingOf(value))]
    .map((one) => textOf(one).replace(/^[a-z.]+ (?=\d)/i, ''))
    .find((text) => /^(\d[\d.x]*|stable|lts\/\*)$/.test(text))

/** Whether a matrix's newest version may be a pre-release, which has no image under that number. */
type Newest = 'released' | 'maybe-unreleased'

/** Linux, then PostgreSQL among databases, then the latest release, then the first value. */
const choose = (values: unknown[], newest: Newest): unknown => {
  const usable = values.filter((value) => !/windows|macos|"experimental":"true"/i.test(JSON.stringify(value)))
  const onPostgres = usable.filter((value) => /postgres|pgsql/.test(JSON.stringify(value)))
  const candidates = [onPostgres, usable].find((list) => list.length > 0) ?? values
  const versions = candidates.flatMap((value) => versionIn(value) ?? [])
  const released = versions.filter((one) => newest === 'released' || one !== latestOf(versions))
  const latest = latestOf(released) ?? versions[0]
  return candidates.find((value) => versionIn(value) === latest)
}

/** A shard gets no value, so nothing that depends on one is copied. */
export const chooseFromMatrix = ({ include, exclude, ...axes }: Mapping, newest: Newest): Mapping => {
  const chosen: Mapping = {}
  const isExcluded = (combination: Mapping): boolean =>
    listOf(exclude).some((one) => Object.entries(mappingOf(one)).every(([name, value]) => combination[name] === value))
  for (const [name, values] of Object.entries(axes))
    chosen[name] = choose(
      listOf(values).filter((value) => !isExcluded({ ...chosen, [name]: value })),
      newest,
    )
  const added = listOf(include).map(mappingOf)
  const fitting = added.filter((one) => Object.entries(one).every(([name, value]) => (chosen[name] ?? value) === value))
  const unset = Object.fromEntries(added.flatMap(Object.keys).map((name) => [name, '']))
  const all = Object.entries({ ...unset, ...mappingOf(choose(fitting, newest)), ...chosen })
  return Object.fromEntries(all.filter(([name]) => !isShardAxis(name, listOf(axes[name] ?? added.map((one) => one[name])))))
}

const isFalse = (value: string | null): boolean => value === '' || value === 'false'

/** @returns null if the value is known only on GitHub, or the expression has nested parentheses */
const evaluate = (context: Mapping, expression: string): string | null => {
  const text = expression.trim()
  const operands = (operator: string): (string | null)[] => text.split(operator).map((one) => evaluate(context, one))
  if (/^('[^']*'|[\d.]+|true|false)$/.test(text)) return text.replaceAll("'", '')
  if (/(?<!\w)\(/.test(text)) return null
  if (text.includes('||')) {
    const values = operands('||')
    return values.find((one) => one !== null && !isFalse(one)) ?? (values.includes(null) ? null : (values.at(-1) ?? null))
  }
  if (text.includes('&&')) {
    const values = operands('&&')
    return values.find(isFalse) ?? (values.includes(null) ? null : (values.at(-1) ?? null))
  }
  const comparison =
    /^(?<a>.+)(?<operator>[=!]=)(?<b>.+)$/.exec(text) ?? /^(?<operator>startsWith|contains)\((?<a>.+),(?<b>.+)\)$/.exec(text)
  if (comparison?.groups) {
    const { a = '', operator = '', b = '' } = comparison.groups
    const [left, right] = [a, b].map((one) => evaluate(context, one)?.toLowerCase())
    if (left === undefined || right === undefined) return null
    return String(
      { '==': left === right, '!=': left !== right, startsWith: left.startsWith(right), contains: left.includes(right) }[operator],
    )
  }
  if (text.startsWith('!')) {
    const value = evaluate(context, text.slice(1))
    return value === null ? null : String(isFalse(value))
  }
  if (/^(success|always|failure|cancelled)\(\)$/.test(text)) return String(/^(success|always)/.test(text))
  // A new box has no cache.
  if (text.endsWith('.outputs.cache-hit')) return 'false'
  const found = text.split('.').reduce<unknown>((at, name) => mappingOf(at)[name], context)
  return /^job\.services\..*ports\D+(\d+)/.exec(text)?.[1] ?? (typeof found === 'string' ? found : null)
}

/** Leaves unknown expressions, such as secrets, as they are. */
export const fillIn = (context: Mapping, text: string): string => {
  const fill = (part: string): string => part.replaceAll(/\$\{\{(.*?)\}\}/gs, (whole, inner: string) => evaluate(context, inner) ?? whole)
  // A variable may itself refer to the matrix.
  return fill(fill(text))
}

export const fillAll = (context: Mapping, value: unknown): unknown => {
  if (typeof value === 'string') return fillIn(context, value)
  if (Array.isArray(value)) return value.map((one) => fillAll(context, one))
  return value && Object.fromEntries(Object.entries(mappingOf(value)).map(([key, one]) => [key, fillAll(context, one)]))
}

export const isLiteral = (text: string): boolean => !text.includes('${{')

/** `other-system` is unmet because the step is for Windows or macOS. */
export type Condition = 'met' | 'unmet' | 'other-system' | 'unknown'

export const isSkipped = (condition: Condition): boolean => condition === 'unmet' || condition === 'other-system'

export const conditionOf = (context: Mapping, expression: string): Condition => {
  const value = evaluate(context, expression.replaceAll(/\$\{\{|\}\}/g, ''))
  if (value === null) return 'unknown'
  if (!isFalse(value)) return 'met'
  return /runner\.os|matrix\.(os|platform)\b|windows|macos/i.test(expression) ? 'other-system' : 'unmet'
}
