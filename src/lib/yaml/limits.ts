/** Bounds the memory and time that YAML can take. Each limit applies before the work that it bounds. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Composer, CST, Lexer, Parser, YAMLParseError, type Document, type LineCounter } from 'yaml'

const mostTokens = 500_000
/** The parser searches all of them for each alias. */
const mostAnchorsAndAliases = 10_000
const mostValues = 500_000
const mostCharacters = 32_000_000
export const mostFaults = 100

export class YamlLimitError extends Error {}

/** What files may still expand to. The files of one application share a budget, because a release can name one file many times. */
export interface YamlBudget {
  values: number
  characters: number
}

export const yamlBudget = (): YamlBudget => ({ values: mostValues, characters: mostCharacters })

export const isSpent = (budget: YamlBudget): boolean => budget.values < 0 || budget.characters < 0

/** @throws YamlLimitError */
export const spend = (budget: YamlBudget, values: number, characters: number): void => {
  budget.values -= values
  budget.characters -= characters
  if (!isSpent(budget)) return
  const limit = budget.values < 0 ? `${mostValues} values` : `${mostCharacters / 1e6} million characters`
  throw new YamlLimitError(`with aliases (*name) and references expanded, this file and those read with it exceed the limit of ${limit}`)
}

/** Work that can pause between its steps. */
export type Steps<T> = Generator<void, T>

export const atOnce = <T>(steps: Steps<T>): T => {
  for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value
}

const pauseMs = 20
let lastTurn: Promise<unknown> = Promise.resolve()

/** Lets the process answer requests between the steps. Only one such work runs at a time, so that their memory does not add up. */
export const withPauses = <T>(steps: Steps<T>): Promise<T> => {
  const turn = lastTurn.then(async () => {
    for (let step = steps.next(); ; step = steps.next()) {
      await sleep(pauseMs)
      if (step.done) return step.value
    }
  })
  lastTurn = turn.then(
    () => null,
    () => null,
  )
  return turn
}

/** The lexer keeps nothing, unlike the parser. Lines count too, because the parser splits a block of text into them. */
const countTokens = (source: string): void => {
  let tokens = 0
  let references = 0
  for (let at = source.indexOf('\n'); at >= 0; at = source.indexOf('\n', at + 1)) tokens++
  for (const token of new Lexer().lex(source)) {
    const type = CST.tokenType(token)
    if (type !== 'scalar' && type !== 'newline') tokens++
    if (type === 'anchor' || type === 'alias') references++
    if (tokens > mostTokens) throw new YamlLimitError(`the file has more than ${mostTokens} YAML tokens (keys, values and separators)`)
    if (references > mostAnchorsAndAliases) throw new YamlLimitError(`the file has more than ${mostAnchorsAndAliases} anchors and aliases`)
  }
}

/** Stops at a flood of stray tokens, for each of which the composer would create an error. */
function* untilHopeless(tokens: Iterable<CST.Token>): Generator<CST.Token> {
  let stray = 0
  for (const token of tokens) {
    if (token.type === 'error' || token.type === 'doc-end') stray++
    yield stray > mostFaults ? { type: 'error', offset: token.offset, source: '', message: 'Too many errors' } : token
    if (stray > mostFaults) return
  }
}

/**
 * The library's `parseDocument`, within the limits.
 * @throws YamlLimitError
 */
export function* parseBounded(
  source: string,
  options: ConstructorParameters<typeof Composer>[0],
  lines?: LineCounter,
): Steps<Document.Parsed> {
  countTokens(source)
  yield
  const tokens = [...untilHopeless(new Parser(lines?.addNewLine).parse(source))]
  yield
  const composer = new Composer(options)
  // One quoted string can have millions of bad escapes, and the library has no option that limits its errors.
  const report = composer['onError'] as (...given: unknown[]) => void
  const counts = { errors: 0, warnings: 0 }
  composer['onError'] = (at: unknown, code: string, message: string, isWarning?: boolean): void => {
    const kind = isWarning ? 'warnings' : 'errors'
    counts[kind]++
    if (counts[kind] <= mostFaults) report(at, code, message, isWarning)
  }
  const [first, second] = composer.compose(tokens, true, source.length)
  const document = first as Document.Parsed
  if (second)
    document.errors.push(new YAMLParseError([second.range[0], second.range[1]], 'MULTIPLE_DOCS', 'The file contains multiple documents'))
  return document
}
