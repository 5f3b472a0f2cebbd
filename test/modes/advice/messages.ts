/** Finds the strings in the source that suggest a command. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAst } from 'rolldown/parseAst'

const source = join(import.meta.dirname, '../../../src')
const folders = '{cli,leasing,box,model,engine/{direct,leases,explain},providers/{docker,process}}/**/*.ts'
const helpCalls = new Set(['description', 'summary', 'option', 'Option', 'argument', 'addHelpText'])

/** `…` stands for a value. */
const textOf = (node) => node.quasis?.map(({ value }) => value.cooked).join('…') ?? (typeof node.value === 'string' ? node.value : '…')

const suggestionsIn = (node) => {
  if (node === null || typeof node !== 'object') return []
  const called = node.callee?.name ?? node.callee?.property?.name
  if (helpCalls.has(called)) return suggestionsIn(node.callee)
  if (['step', 'stopStep', 'holdStep'].includes(called) && node.arguments.length === 2) {
    const [words, purpose] = node.arguments.map(textOf)
    return [`${purpose}:  leasehold ${{ step: '', stopStep: 'stop ', holdStep: 'hold add ' }[called]}${words}`]
  }
  const own = /(?<![\w-])leasehold [a-z…]/.test(textOf(node)) ? [textOf(node).trim()] : []
  return [...own, ...Object.values(node).flatMap(suggestionsIn)]
}

export const findMessages = () =>
  globSync(folders, { cwd: source }).flatMap((file) =>
    suggestionsIn(parseAst(readFileSync(join(source, file), 'utf8'), { lang: 'ts' })).map((text) => ({ file, text })),
  )

export const patternOf = (text) =>
  new RegExp(
    text
      .replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')
      .replaceAll(/^…|…$/g, '')
      .replaceAll('…', '.*'),
    'i',
  )
