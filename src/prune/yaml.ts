/**
 * YAML as `docker stack deploy` reads it (`0440` is octal, `<<` merges), but strict: one document, no duplicate keys, no tags and a
 * bounded number of aliases.
 */
import { isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument, type Node, type Pair, type Scalar, type Tags } from 'yaml'
import type { Document, Json, Path } from '../model/prune/document.ts'
import { faultAt, faultOf, type Fault, type Spot } from '../model/prune/fault.ts'

export type ParseResult = { ok: true; document: Document; warnings: Fault[] } | { ok: false; faults: Fault[] }

/**
 * How unquoted scalars are read.
 * - `strict`: `yes`, `no`, `on` and `off` are errors.
 * - `compose`: those words are strings, as in current Docker versions.
 * - `verbatim`: numbers and booleans are strings too, exactly as written.
 */
export type Scalars = 'strict' | 'compose' | 'verbatim'

export const longestFileBytes = 4 * 1024 * 1024
const mostAliases = 100
const deepest = 100

/** `file` is the name used in errors. An empty file is null. */
export const parseYaml = (file: string, source: string, scalars: Scalars = 'strict'): ParseResult => {
  if (Buffer.byteLength(source) > longestFileBytes) {
    return {
      ok: false,
      faults: [
        faultOf(file, `the file is larger than ${longestFileBytes / 1024 / 1024} MiB`, 'Split the file, or check that it is the right one'),
      ],
    }
  }
  if (opensTooMuch(source)) return { ok: false, faults: [faultOf(file, 'the file is nested too deeply')] }
  try {
    return parse(file, source, scalars)
  } catch (error) {
    // The parser is recursive, so extreme nesting overflows the stack.
    const why = error instanceof RangeError ? 'the file is nested too deeply' : error instanceof Error ? error.message : 'unknown'
    return { ok: false, faults: [faultOf(file, `invalid YAML: ${why}`)] }
  }
}

/** Brackets and "- - -" that no person writes: the parser's time would grow with their square. */
const opensTooMuch = (source: string): boolean => {
  let depth = 0
  for (const char of source) {
    if (char === '[' || char === '{') depth += 1
    else if ((char === ']' || char === '}') && depth > 0) depth -= 1
    if (depth > 1000) return true
  }
  return /(?:[-?] ){200}/.test(source)
}

/** Without what Compose never means: base-60 numbers (`22:30`), dates, binary data, sets. */
const plainTags = (tags: Tags): Tags =>
  tags.filter(
    (one) =>
      typeof one === 'string' || !(one.tag.match(/:(timestamp|binary|omap|pairs|set)$/) || ('format' in one && one.format === 'TIME')),
  )

const parse = (file: string, source: string, scalars: Scalars): ParseResult => {
  const lines = new LineCounter()
  const parsed = parseDocument(source, {
    version: '1.1',
    customTags: plainTags,
    lineCounter: lines,
    prettyErrors: false,
    // Found in the walk: the parser compares each key with each.
    uniqueKeys: false,
    strict: true,
  })
  const spot = (offset: number): Spot => {
    const { line, col } = lines.linePos(offset)
    return { file, line: Math.max(1, line), column: Math.max(1, col) }
  }
  // One mistake of syntax makes many, and the first says the most.
  const faults: Fault[] = [...parsed.errors, ...parsed.warnings].slice(0, 20).map((one) => {
    const [message = ''] = one.message.split('\n')
    return faultAt(
      spot(one.pos[0]),
      message.replace(/^./, (first) => first.toLowerCase()),
    )
  })
  if (faults.length > 0) return { ok: false, faults }
  const spots = new Map<string, { key: number; value: number }>()
  const warnings: Fault[] = []
  walk(parsed.contents, [], { spots, spot, faults, warnings, scalars })
  if (faults.length > 0) return { ok: false, faults }
  let value: Json
  try {
    value = parsed.toJS({ maxAliasCount: mostAliases }) as Json
  } catch {
    return {
      ok: false,
      faults: [faultOf(file, 'aliases (*name) expand this file beyond the size limit', 'Inline the values, or use fewer aliases')],
    }
  }
  const spotOf: Document['spotOf'] = (path, of = 'value') => {
    for (let length = path.length; length >= 0; length -= 1) {
      const found = spots.get(JSON.stringify(path.slice(0, length)))
      // Around what is merged in, its key tells more than its first value.
      if (found) return spot(length === path.length && of === 'value' ? found.value : found.key)
    }
    return { file, line: 1, column: 1 }
  }
  return { ok: true, document: { file, value: value ?? null, spotOf }, warnings }
}

interface Walk {
  spots: Map<string, { key: number; value: number }>
  spot: (offset: number) => Spot
  faults: Fault[]
  warnings: Fault[]
  scalars: Scalars
}

const startOf = (node: unknown): number => (node as Node | null)?.range?.[0] ?? 0

const walk = (node: unknown, path: Path, to: Walk): void => {
  if (!to.spots.has(JSON.stringify(path))) to.spots.set(JSON.stringify(path), { key: startOf(node), value: startOf(node) })
  if (path.length > deepest) {
    to.faults.push(faultAt(to.spot(startOf(node)), 'this value is nested too deeply'))
  } else if (isMap(node)) {
    const seen = new Set<string>()
    for (const pair of node.items) walkPair(pair, path, seen, to)
  } else if (isSeq(node)) {
    for (const [index, item] of node.items.entries()) walk(item, [...path, index], to)
  } else if (isScalar(node)) {
    keepText(node, to.scalars)
    const problem = scalarProblem(node)
    if (problem) to.faults.push(faultAt(to.spot(startOf(node)), problem.message, problem.fix))
    else if (typeof node.value === 'number' && String(node.value) !== node.source && !numericKeys.has(path.at(-1)))
      to.warnings.push(
        faultAt(
          to.spot(startOf(node)),
          'this unquoted number is not passed on as written (1.30 becomes 1.3, 010 becomes 8)',
          'Quote the value',
        ),
      )
  }
}

/** Compose keys whose numbers are commonly written with extra zeros. */
const numericKeys: ReadonlySet<unknown> = new Set(['mode', 'max_failure_ratio'])

/** Replaces a parsed number or boolean with its source text where `scalars` says so. A lone "." is a number in YAML 1.1, but not to Docker. */
const keepText = (node: Scalar, scalars: Scalars): void => {
  const { value, source = '' } = node
  const isWord = typeof value === 'boolean' && !/^(?:true|false)$/i.test(source)
  const isPunctuation = typeof value === 'number' && /^[-+._]+$/.test(source)
  const isVerbatim = scalars === 'verbatim' && (typeof value === 'number' || typeof value === 'boolean')
  if (isVerbatim || isPunctuation || (isWord && scalars === 'compose')) node.value = source
}

const walkPair = (pair: Pair, path: Path, seen: Set<string>, to: Walk): void => {
  const key = pair.key
  const at = startOf(key)
  if (isAlias(key) || !isScalar(key)) return void to.faults.push(faultAt(to.spot(at), 'a key must be a plain string'))
  if (key.value === '<<' || typeof key.value === 'symbol') return walk(pair.value, [...path, '<<'], to)
  keepText(key, to.scalars)
  if (typeof key.value !== 'string')
    return void to.faults.push(faultAt(to.spot(at), `the key ${key.source ?? ''} is not a string`, 'Quote the key'))
  if (key.value === '__proto__') return void to.faults.push(faultAt(to.spot(at), 'the key __proto__ is not allowed'))
  if (seen.has(key.value)) to.faults.push(faultAt(to.spot(at), 'duplicate key', 'Remove one of them'))
  seen.add(key.value)
  const value = pair.value === null || (isScalar(pair.value) && pair.value.value === null) ? at : startOf(pair.value)
  to.spots.set(JSON.stringify([...path, key.value]), { key: at, value })
  walk(pair.value, [...path, key.value], to)
}

const scalarProblem = (node: Scalar): { message: string; fix: string } | null => {
  const source = node.source ?? ''
  if (typeof node.value === 'boolean' && !/^(?:true|false)$/i.test(source)) {
    return {
      message: `"${source}" is ambiguous: some YAML parsers read it as a boolean, others as a string`,
      fix: 'Use true or false, or quote the value',
    }
  }
  if (typeof node.value !== 'number') return null
  const exact = Number.isInteger(node.value) ? Number.isSafeInteger(node.value) : Number.isFinite(node.value)
  if (exact && !/^[-+]?[\d.]+e/i.test(source)) return null
  return { message: `the number ${source} cannot be represented exactly`, fix: 'Quote the value' }
}
