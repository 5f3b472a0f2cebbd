/** Finds the functions that a template calls, to refuse or rename them. Parsing and evaluation are left to Helm. */
import { faultAt, type Fault } from '../../../lib/yaml/fault.ts'
import { allowedNames, helmNames, unstableName } from './functions.ts'

export interface Template {
  /** Its path, as errors show it. */
  file: string
  text: string
}

interface Word {
  name: string
  offset: number
}

const mostFaults = 20

/** The offset after a string or character literal. An unclosed one ends with the text, and Helm rejects it. */
const endOfQuote = (text: string, start: number): number => {
  const quote = text[start]
  let at = start + 1
  while (at < text.length && text[at] !== quote) at += text[at] === '\\' && quote !== '`' ? 2 : 1
  return at + 1
}

/** The identifiers of each `{{ }}` action, without comments, literals, fields and variables. */
function* actionsIn(text: string): Generator<Word[]> {
  const opening = /\{\{((?:-[ \t\r\n])?\/\*)?/g
  const token = /\}\}|["'`]|[.$\d][\p{L}\p{Nd}_]*|([\p{L}\p{Nd}_]+)/gu
  for (let opened = opening.exec(text); opened !== null; opened = opening.exec(text)) {
    const start = opened[1] === undefined ? opening.lastIndex : text.indexOf('*/', opening.lastIndex)
    if (start < 0) return
    const words: Word[] = []
    token.lastIndex = start
    let found = token.exec(text)
    while (found !== null && found[0] !== '}}') {
      if (found[1] !== undefined) words.push({ name: found[1], offset: found.index })
      else if ('"\'`'.includes(found[0])) token.lastIndex = endOfQuote(text, found.index)
      found = token.exec(text)
    }
    yield words
    if (found === null) return
    opening.lastIndex = token.lastIndex
  }
}

const problemOf = (name: string, isSorted: boolean): [message: string, fix: string] | null => {
  const unstable = `the function ${name} can give a different result at each rendering`
  if (name === 'keys' && !isSorted) return [unstable, 'Pipe it to sortAlpha in the same action']
  if (allowedNames.has(name)) return null
  if (unstableName.test(name)) return [unstable, 'Put the result in a values file']
  return [`the function ${name} is not available in charts`, 'Use toYaml, or a Sprig function other than env, expandenv and getHostByName']
}

/** @returns the template with Helm's names for its functions, which may be run only if there are no faults */
export const scanTemplate = ({ file, text }: Template): Template & { faults: Fault[] } => {
  const faults: Fault[] = []
  let translated = ''
  let copied = 0
  for (const words of actionsIn(text)) {
    const isSorted = words.some(({ name }) => name === 'sortAlpha')
    for (const { name, offset } of words) {
      const problem = problemOf(name, isSorted)
      if (problem !== null && faults.length < mostFaults) {
        const line = text.slice(0, offset).split('\n').length
        faults.push(faultAt({ file, line, column: offset - text.lastIndexOf('\n', offset) }, ...problem))
      }
      translated += text.slice(copied, offset) + (helmNames.get(name) ?? name)
      copied = offset + name.length
    }
  }
  return { file, text: translated + text.slice(copied), faults }
}
