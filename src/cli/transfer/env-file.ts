/**
 * Reads the `.env` file of `--env-from` or `envFrom`. Node's `parseEnv` would cut a password at `#`, take an indented comment for a
 * variable, and skip a broken line in silence. Errors never show a line's text, which may be a secret.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { resolve } from 'node:path'
import { isMisdecoded } from '../../lib/text.ts'
import type { Cli } from '../support/cli.ts'
import { messageOf, usageError } from '../support/errors.ts'

const blank = /(?:\s|#[^\n]*)*/y
const assignment = /(?:export[^\S\n]+)?([A-Za-z_]\w*)[^\S\n]*=/y
const quotedValue = /[^\S\n]*(?:"((?:[^"\\]|\\[^])*)"|'([^']*)'|`([^`]*)`)[^\S\n]*(?=#|\n|$)/y
const plainValue = /(?![^\S\n]*["'`])[^\n]*/y
const escapes: Record<string, string> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\', $: '$' }

/** Fits the largest allowed set of variables, even in UTF-16. */
const mostBytes = 1024 * 1024
const limitText = '1 MiB'

/** Stops one byte past the limit, because the path may be a pipe or a device. */
const readBytes = (path: string): Buffer => {
  const buffer = Buffer.alloc(mostBytes + 1)
  const file = openSync(path, 'r')
  try {
    let length = 0
    while (length <= mostBytes) {
      const count = readSync(file, buffer, length, buffer.length - length, null)
      if (count === 0) return buffer.subarray(0, length)
      length += count
    }
    throw new Error(`the file is larger than ${limitText}. Check that it is the right one`)
  } finally {
    closeSync(file)
  }
}

const readText = async (path: string, folder: string, option: string): Promise<string> => {
  const { decodeText } = await import('../../lib/decode-text.ts')
  try {
    const text = decodeText(readBytes(resolve(folder, path)))
    if (text.includes('\0')) throw new Error('it contains a NUL character; save it as UTF-8')
    return text.replaceAll(/\r\n?/g, '\n')
  } catch (error) {
    throw usageError(`${option} cannot read ${path}: ${messageOf(error)}`)
  }
}

/** `${NAME}` is filled in from earlier lines, never from this machine's environment. @returns entries as for `--env` */
export const readEnvFile = async (path: string, folder: string, warn: (text: string) => void, option = '--env-from'): Promise<string[]> => {
  const text = await readText(path, folder, option)
  const variables = new Map<string, string>()
  let at = 0
  let expandedLength = 0
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at
    const match = pattern.exec(text)
    at += match?.[0].length ?? 0
    return match
  }
  const place = (): string => `${option} ${path}:${text.slice(0, at).split('\n').length}`
  const refuse = (problem: string): never => {
    throw usageError(`${place()}: ${problem}`)
  }
  const warnOfReferences = (kept: string): void => {
    for (const [, name = ''] of kept.matchAll(/\\[^]|\$\{?(\w+)/g))
      if (variables.has(name))
        warn(
          `${place()}: a reference to ${name} was passed on as text. To expand it, write \${${name}} outside any other reference; to keep it, use single quotes`,
        )
  }
  const expand = (value: string, known: Record<string, string>): string =>
    value.replaceAll(/\\([^])|\$\{(\w+)(?::?-([^}]*))?\}|\$\{?\w+/g, (whole, escaped?: string, name: string = '', otherwise?: string) => {
      if (escaped !== undefined) return known[escaped] ?? whole
      if (name === '') {
        warnOfReferences(whole)
        return whole
      }
      warnOfReferences(otherwise ?? '')
      const found = variables.get(name) || (otherwise ?? variables.get(name))
      expandedLength += found?.length ?? 0
      if (expandedLength > mostBytes) refuse(`the references expand to more than ${limitText}; send large values in a file`)
      return found ?? refuse('the value refers to a variable that no earlier line sets; set that one, or use single quotes')
    })
  for (take(blank); at < text.length; take(blank)) {
    const name = take(assignment)?.[1] ?? refuse('expected NAME=VALUE, with a name of letters, digits and _')
    if (/^(LEASEHOLD_|_lh_)/.test(name))
      refuse(`${name} is one of Leasehold's own settings, which must not reach a box; move it to another file`)
    const [whole, double, single, backtick] = take(quotedValue) ?? take(plainValue) ?? refuse('a quote is not closed, or text follows it')
    const literal = single ?? backtick
    const value = literal ?? double ?? whole.replace(/\s#.*/, '').trim()
    if (isMisdecoded(value)) refuse(`the file has an undecodable byte in the value of ${name}; save it as UTF-8`)
    variables.set(name, literal ?? expand(value, double === undefined ? {} : escapes))
  }
  return Array.from(variables, ([name, value]) => `${name}=${value}`)
}

/** Moves the files' variables into `env`, before those of `--env`, which win. */
export const withEnvFiles = async <T extends Readonly<Record<string, unknown>>>(flags: T, { io, warn }: Cli): Promise<T> => {
  const { envFrom = [], env = [] } = flags as { envFrom?: string[]; env?: string[] }
  if (envFrom.length === 0) return flags
  const files = await Promise.all(envFrom.map((path) => readEnvFile(path, io.folder, warn)))
  return { ...flags, env: [...files.flat(), ...env] }
}
