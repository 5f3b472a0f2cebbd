/**
 * The YAML reader for configuration, app sets, values and Compose files. It reads as `docker stack deploy` does (`0440` is octal, `<<`
 * merges), but is strict: one document, no duplicate keys, no tags, and limits on size, depth and aliases.
 */
import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, type Pair, type Scalar, type Tags } from 'yaml'
import { isMisdecoded, oddSpace, oddSpaceIn } from '../text.ts'
import type { Document, Json, JsonMap, Path, RewrittenNumber } from './document.ts'
import { faultAt, faultOf, type Fault, type Spot } from './fault.ts'
import { atOnce, withPauses, mostFaults, parseBounded, spend, yamlBudget, YamlLimitError, type Steps, type YamlBudget } from './limits.ts'

export type ParseResult = { ok: true; document: Document; warnings: Fault[] } | { ok: false; faults: Fault[] }

/**
 * How unquoted scalars are read.
 * - `strict`: `yes`, `no`, `on` and `off` are errors.
 * - `compose`: those words are strings, as in current Docker versions.
 * - `chart`: as `compose`, but an integer is a `bigint`, a float may have any form, and every key is a string.
 * - `verbatim`: numbers and booleans are strings too, exactly as written.
 * - `settings`: as `verbatim`, but unknown tags are ignored and syntax errors do not quote the file, which may contain a token.
 */
export type Scalars = 'strict' | 'compose' | 'chart' | 'verbatim' | 'settings'

const longestFileBytes = 4 * 1024 * 1024
const deepest = 100
const tooDeep = `nested too deeply (the limit is ${deepest} levels)`

/** `file` is the name used in errors. An empty file is null. */
export const parseYaml = (...given: Parameters<typeof parseSteps>): ParseResult => atOnce(parseSteps(...given))

const longestAtOnce = 64 * 1024

/** `parseYaml` for the controller, which must keep answering requests while it reads a large file. */
export const loadYaml = async (file: string, source: string, scalars?: Scalars, budget?: YamlBudget): Promise<ParseResult> => {
  const steps = parseSteps(file, source, scalars, budget)
  return source.length > longestAtOnce ? withPauses(steps) : atOnce(steps)
}

function* parseSteps(file: string, source: string, scalars: Scalars = 'strict', budget: YamlBudget = yamlBudget()): Steps<ParseResult> {
  if (Buffer.byteLength(source) > longestFileBytes) {
    return {
      ok: false,
      faults: [
        faultOf(file, `the file is larger than ${longestFileBytes / 1024 / 1024} MiB`, 'Split the file, or check that it is the right one'),
      ],
    }
  }
  if (source.includes('\0')) return { ok: false, faults: [faultOf(file, 'the file has a NUL character', 'Save it as UTF-8')] }
  if (opensTooMuch(source)) return { ok: false, faults: [faultOf(file, `the file is ${tooDeep}`)] }
  try {
    spend(budget, 0, source.length)
    return yield* parse(file, source.replaceAll(/\r\n?/g, '\n'), scalars, budget)
  } catch (error) {
    if (error instanceof YamlLimitError) return { ok: false, faults: [faultOf(file, error.message, 'Make the file smaller')] }
    // The parser is recursive, so extreme nesting overflows the stack.
    const why = error instanceof RangeError ? `the file is ${tooDeep}` : error instanceof Error ? error.message : 'unknown'
    return { ok: false, faults: [faultOf(file, `invalid YAML: ${why}`)] }
  }
}

/**
 * One top-level mapping and its offsets in `source`, for a file that another program interprets: only the syntax and the limits are checked.
 * Null if the file is invalid or does not have the key exactly once.
 */
export const findMapping = (source: string, key: string): { value: JsonMap; start: number; end: number } | null => {
  if (Buffer.byteLength(source) > longestFileBytes || opensTooMuch(source)) return null
  try {
    const parsed = atOnce(parseBounded(source, { uniqueKeys: false }))
    if (parsed.errors.length > 0 || !isMap(parsed.contents)) return null
    const [pair, second] = parsed.contents.items.filter((one) => isScalar(one.key) && one.key.value === key)
    const node = pair?.value
    if (second !== undefined || !isMap(node)) return null
    return { value: node.toJS(parsed, { maxAliasCount: 0 }) as JsonMap, start: node.range[0], end: node.range[1] }
  } catch {
    // An alias in the mapping, or a file beyond the limits.
    return null
  }
}

/** Rejects extreme nesting of brackets or "- - -", for which the parser takes quadratic time. */
const opensTooMuch = (source: string): boolean => {
  let depth = 0
  for (const char of source) {
    if (char === '[' || char === '{') depth += 1
    else if ((char === ']' || char === '}') && depth > 0) depth -= 1
    if (depth > 1000) return true
  }
  return /(?:[-?] ){200}/.test(source)
}

/** Drops the tags that Compose does not use: base-60 numbers (`22:30`), dates, binary data and sets. */
const plainTags = (tags: Tags): Tags =>
  tags.filter(
    (one) =>
      typeof one === 'string' || !(one.tag.match(/:(timestamp|binary|omap|pairs|set)$/) || ('format' in one && one.format === 'TIME')),
  )

/** YAML reads a Unicode space as text, so one in indentation or after ":" or "-" changes the structure. */
const spaceInSyntax = new RegExp(`(?=${oddSpace})(?<=^[ \\t-]{0,200}|:).`, 'm')
const spaceInKey = new RegExp(`^${oddSpace}|:${oddSpace}`)
const spaceInEntry = new RegExp(`^(?:-|[\\w.-]+:)?${oddSpace}`)
const spaceAroundValue = new RegExp(`^${oddSpace}|${oddSpace}(?:#|$)`)

const spaceFault = (spot: Spot, text: string): Fault =>
  faultAt(
    spot,
    `found ${oddSpaceIn(text)}, which YAML does not treat as whitespace`,
    'Replace it with an ordinary space, or quote the text',
  )

function* parse(file: string, source: string, scalars: Scalars, budget: YamlBudget): Steps<ParseResult> {
  const lines = new LineCounter()
  const parsed = yield* parseBounded(
    source,
    {
      version: '1.1',
      customTags: plainTags,
      intAsBigInt: scalars === 'chart',
      // Duplicate keys are found in the walk, because the parser's check is quadratic.
      uniqueKeys: false,
      strict: true,
    },
    lines,
  )
  const spot = (offset: number): Spot => {
    const { line, col } = lines.linePos(offset)
    return { file, line: Math.max(1, line), column: Math.max(1, col) }
  }
  const errors = scalars === 'settings' ? parsed.errors : [...parsed.errors, ...parsed.warnings]
  const space = errors.length > 0 ? spaceInSyntax.exec(source) : null
  // One syntax error causes many more, and the first is the most useful.
  const faults: Fault[] = errors.slice(0, 20).map((one) => {
    const [message = ''] = one.message.split(scalars === 'settings' ? /\n|: / : '\n')
    return faultAt(
      spot(one.pos[0]),
      message.replace(/^./, (first) => first.toLowerCase()),
    )
  })
  if (space) faults.unshift(spaceFault(spot(space.index), space[0]))
  if (faults.length > 0) return { ok: false, faults }
  yield
  const spots: Walk['spots'] = new Map()
  const warnings: Fault[] = []
  const rewritten: RewrittenNumber[] = []
  walk(parsed.contents, [], { source, spots, spot, faults, warnings, rewritten, scalars, anchors: new Map(), budget })
  if (faults.length > 0) return { ok: false, faults: faults.slice(0, mostFaults) }
  yield
  // The walk has bounded the expansion. The library's own check of it takes quadratic time.
  const value = parsed.toJS({ maxAliasCount: -1 }) as Json
  const spotOf: Document['spotOf'] = (path, of = 'value') => {
    for (let length = path.length; length >= 0; length -= 1) {
      const found = spots.get(JSON.stringify(path.slice(0, length)))
      // For a merged value, the enclosing key is a better position than its first value.
      if (found) return spot(length === path.length && of === 'value' ? found.value : found.key)
    }
    return { file, line: 1, column: 1 }
  }
  return { ok: true, document: { file, value: value ?? null, spotOf, rewritten }, warnings: warnings.slice(0, mostFaults) }
}

interface Walk {
  source: string
  /** What each anchor cost; null while the walk is inside it. */
  anchors: Map<string, YamlBudget | null>
  budget: YamlBudget
  spots: Map<string, { key: number; value: number }>
  spot: (offset: number) => Spot
  faults: Fault[]
  warnings: Fault[]
  rewritten: RewrittenNumber[]
  scalars: Scalars
}

const startOf = (node: unknown): number => (node as Node | null)?.range?.[0] ?? 0

const walk = (node: unknown, path: Path, to: Walk): void => {
  const place = JSON.stringify(path)
  const anchor = (node as Node | null)?.anchor
  const { values, characters } = to.budget
  // Positions and messages repeat a value's keys, so those count for every value.
  spend(to.budget, 1, place.length + (isScalar(node) ? (node.source?.length ?? 0) : 0))
  if (!to.spots.has(place)) to.spots.set(place, { key: startOf(node), value: startOf(node) })
  if (anchor) to.anchors.set(anchor, null)
  if (path.length > deepest) {
    to.faults.push(faultAt(to.spot(startOf(node)), `this value is ${tooDeep}`))
  } else if (isAlias(node)) {
    const size = to.anchors.get(node.source)
    const problem = size === null ? 'this alias is inside its own anchor' : 'this alias (*name) has no anchor (&name) before it'
    if (size) spend(to.budget, size.values, size.characters + size.values * place.length)
    else to.faults.push(faultAt(to.spot(startOf(node)), problem, 'Correct the alias, or quote the value'))
  } else if (isMap(node)) {
    const seen = new Set<string>()
    for (const pair of node.items) walkPair(pair, path, seen, to)
  } else if (isSeq(node)) {
    for (const [index, item] of node.items.entries()) walk(item, [...path, index], to)
  } else if (isScalar(node)) {
    keepText(node, to.scalars === 'settings' && isBackendConfig(path) ? 'compose' : to.scalars)
    checkSpaces(node, path, to)
    checkEncoding(node, to)
    const problem = to.scalars === 'chart' ? chartNumberProblem(node) : scalarProblem(node)
    if (problem) to.faults.push(faultAt(to.spot(startOf(node)), problem.message, problem.fix))
    else if (
      to.scalars !== 'chart' &&
      typeof node.value === 'number' &&
      String(node.value) !== node.source &&
      !numericKeys.has(path.at(-1))
    ) {
      to.rewritten.push({
        spot: to.spot(startOf(node)),
        key: String(path.at(-1)),
        written: node.source ?? '',
        deployed: String(node.value),
      })
      to.warnings.push(
        faultAt(
          to.spot(startOf(node)),
          'this unquoted number is not passed on as written (1.30 becomes 1.3, 010 becomes 8)',
          'Quote the value',
        ),
      )
    }
  }
  if (anchor) to.anchors.set(anchor, { values: values - to.budget.values, characters: characters - to.budget.characters })
}

/** An escape such as `\uFFFD` is only in the value, and a comment after `|` only in the file's text. Both are allowed. */
const checkEncoding = (node: Scalar, to: Walk): void => {
  if (isMisdecoded(node.source ?? '') && isMisdecoded(to.source.slice(startOf(node), node.range?.[1])))
    to.faults.push(faultAt(to.spot(startOf(node)), 'the file has an undecodable byte here', 'Save it as UTF-8'))
}

/** Warns of a Unicode space where YAML syntax has an ordinary one. It is an error where the text cannot be meant as a value. */
const checkSpaces = (node: Scalar, path: Path, to: Walk): void => {
  const { type, source = '' } = node
  if (type !== 'PLAIN') return
  const isEntry = spaceInEntry.test(source)
  if (!isEntry && !spaceAroundValue.test(source)) return
  const at = startOf(node)
  const spot = to.spot(at)
  const startsLine = /^ *$/.test(to.source.slice(at - spot.column + 1, at))
  const list = isEntry && startsLine && (path.length === 0 || to.scalars === 'settings') ? to.faults : to.warnings
  list.push(spaceFault(spot, source))
}

/** A provider's settings keep their numbers and booleans, as in the API. */
const isBackendConfig = (path: Path): boolean => path[0] === 'backends' && path.includes('config', 2)

/** Compose keys whose numbers are commonly written with extra zeros. */
const numericKeys: ReadonlySet<unknown> = new Set(['mode', 'max_failure_ratio'])

/** Replaces a parsed number or boolean with its source text where `scalars` says so. "." and "e3" are numbers in YAML 1.1, but not to Docker. */
const keepText = (node: Scalar, scalars: Scalars): void => {
  const { value, source = '' } = node
  const isWord = typeof value === 'boolean' && !/^(?:true|false)$/i.test(source)
  const hasNoDigits = typeof value === 'number' && /^(?:[-+._]+|e[-+]?\d+)$/i.test(source)
  const isVerbatim = (scalars === 'verbatim' || scalars === 'settings') && (typeof value === 'number' || typeof value === 'boolean')
  if (isVerbatim || hasNoDigits || (isWord && (scalars === 'compose' || scalars === 'chart'))) node.value = source
}

const walkPair = (pair: Pair, path: Path, seen: Set<string>, to: Walk): void => {
  const key = pair.key
  const at = startOf(key)
  if (isAlias(key) || !isScalar(key)) return void to.faults.push(faultAt(to.spot(at), 'a key must be a plain string'))
  if (key.value === '<<' || typeof key.value === 'symbol') return walk(pair.value, [...path, '<<'], to)
  checkEncoding(key, to)
  keepText(key, to.scalars)
  if (to.scalars === 'chart' && typeof key.value !== 'string') key.value = key.source
  if (key.anchor) to.anchors.set(key.anchor, { values: 1, characters: key.source?.length ?? 0 })
  // An empty key names the default Swarm.
  if (to.scalars === 'settings') key.value ??= ''
  if (typeof key.value !== 'string')
    return void to.faults.push(faultAt(to.spot(at), `the key ${key.source ?? ''} is not a string`, 'Quote the key'))
  if (key.type === 'PLAIN' && spaceInKey.test(key.value)) return void to.faults.push(spaceFault(to.spot(at), key.value))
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

const chartNumberProblem = ({ value, source }: Scalar): ReturnType<typeof scalarProblem> => {
  const fits = typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : typeof value !== 'number' || Number.isFinite(value)
  return fits ? null : { message: `the number ${source} does not fit in 64 bits`, fix: 'Quote the value' }
}
