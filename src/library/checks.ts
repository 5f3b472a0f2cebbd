/** Checks arguments, which may come from untyped code. Values are never shown, because they may be secrets. */
import { invalidInput } from '../box/errors.ts'
import { mostVariableBytes, ownVariable } from '../cli/transfer/options.ts'
import { isMapping } from '../lib/mapping.ts'
import { nearest } from '../lib/nearest.ts'
import { unsettable } from '../lib/shell-variables.ts'

/** A misspelt option, such as a timeout, must not be ignored. */
export const checkKeys = (options: unknown, known: string[]): void => {
  if (!isMapping(options)) throw invalidInput('the options must be an object')
  const unknown = Object.keys(options).find((key) => !known.includes(key))
  if (unknown === undefined) return
  const near = nearest(unknown, known)
  throw invalidInput(
    `unknown option "${unknown}"; ${near === null ? `the options are ${[...new Set(known)].join(', ')}` : `did you mean ${near}?`}`,
  )
}

const isText = (value: unknown): value is string =>
  typeof value === 'string' && !value.includes('\0') && Buffer.byteLength(value) <= mostVariableBytes
const textRule = `a string without NUL, of at most ${mostVariableBytes / 1000} kB`

export const checkWords = (command: readonly string[]): string[] => {
  const words: unknown = command
  if (!Array.isArray(words) || !words[0])
    throw invalidInput("a command is a list of a program and its arguments, such as ['npm', 'test']; for a shell, use ['sh', '-c', script]")
  const wrong = words.findIndex((word) => !isText(word))
  if (wrong !== -1) throw invalidInput(`word ${wrong} of the command must be ${textRule}`)
  return [...command]
}

export const checkVariables = (env: Readonly<Record<string, string>> = {}): Record<string, string> => {
  if (!isMapping(env)) throw invalidInput('env must be an object of names and values')
  for (const [name, value] of Object.entries(env)) {
    if (unsettable({ [name]: '' }) !== null) throw invalidInput('env: a name must consist of letters, digits and _')
    if (ownVariable.test(name)) throw invalidInput(`env.${name}: Leasehold sets this variable itself; use another name`)
    if (!isText(value)) throw invalidInput(`env.${name} must be ${textRule}`)
  }
  return { ...env }
}

export const checkPath = (name: string, path: string): string => {
  if (!isText(path) || path === '') throw invalidInput(`${name} must be a non-empty string without NUL`)
  return path
}

export const checkNumber = (name: string, value: number, least: number, most = Infinity): number => {
  if (typeof value === 'number' && value >= least && value <= most) return value
  throw invalidInput(`${name} must be a number ${most === Infinity ? `of at least ${least}` : `from ${least} to ${most}`}`)
}

export const checkBytes = (name: string, content: string | Uint8Array): Uint8Array => {
  if (typeof content === 'string') return Buffer.from(content)
  if (content instanceof Uint8Array) return content
  throw invalidInput(`${name} must be a string or a Uint8Array`)
}
