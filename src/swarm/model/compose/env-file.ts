/** Parses an `env_file`: one literal `NAME=value` per line. A bare `NAME` takes its value from a values file, and `#` starts a comment. */
import { isMisdecoded, oddSpaceIn } from '../../../lib/text.ts'

export interface EnvLine {
  name: string
  /** Null for a bare name. */
  value: string | null
}

export type EnvFileResult = { ok: true; lines: EnvLine[] } | { ok: false; line: number; message: string; fix?: string }

/** A lone CR ends a line only in a file without LF; otherwise it is part of the value, as in Docker. */
const linesOf = (text: string): string[] => text.split(text.includes('\n') ? /\r?\n/ : '\r')

/** The lines with quotes or a trailing comment, which Compose would remove and Swarm does not. No message quotes a value. */
export const envFileWarnings = (text: string): { line: number; message: string; fix: string }[] =>
  linesOf(text).flatMap((raw, index) => {
    const value = /^\s*[^#\s][^=]*=(.*)$/s.exec(raw)?.[1] ?? ''
    const kept = [...(/^\s*(["']).*\1\s*(?:#.*)?$/s.test(value) ? ['quotes'] : []), ...(/\s#/.test(value) ? ['comment'] : [])].join(' and ')
    if (kept === '') return []
    return [{ line: index + 1, message: `the container gets this value with its ${kept}`, fix: `Remove the ${kept} unless that is meant` }]
  })

/** Errors never quote a value. */
export const parseEnvFile = (text: string): EnvFileResult => {
  const lines: EnvLine[] = []
  for (const [index, raw] of linesOf(text).entries()) {
    const line = raw.trimStart()
    const isComment = line.startsWith('#')
    if (isComment ? line.includes('\0') : isMisdecoded(line))
      return { ok: false, line: index + 1, message: 'the file has a NUL character or an undecodable byte', fix: 'Save it as UTF-8' }
    if (line === '' || isComment) continue
    const equals = line.indexOf('=')
    const name = equals < 0 ? line : line.slice(0, equals)
    if (name === '') return { ok: false, line: index + 1, message: 'missing variable name before "="' }
    const space = /[ \t]/.test(name) ? 'whitespace' : oddSpaceIn(name)
    if (space !== null) return { ok: false, line: index + 1, message: `the variable name before "=" contains ${space}` }
    lines.push({ name, value: equals < 0 ? null : line.slice(equals + 1) })
  }
  return { ok: true, lines }
}
