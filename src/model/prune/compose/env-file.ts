/** Files of `env_file`: `NAME=value` a line, taken as it is; `NAME` alone takes what a values file says; `#` begins a comment. */
import { oddSpaceIn } from '../../../lib/text.ts'

export interface EnvLine {
  name: string
  /** Null: named without a value. */
  value: string | null
}

export type EnvFileResult = { ok: true; lines: EnvLine[] } | { ok: false; line: number; message: string }

/** Errors never quote a value. A lone CR ends a line only in a file without LF; otherwise it is part of the value, as in Docker. */
export const parseEnvFile = (text: string): EnvFileResult => {
  const lines: EnvLine[] = []
  for (const [index, raw] of text
    .replace(/^\uFEFF/, '')
    .split(text.includes('\n') ? /\r?\n/ : '\r')
    .entries()) {
    const line = raw.trimStart()
    if (line === '' || line.startsWith('#')) continue
    const equals = line.indexOf('=')
    const name = equals < 0 ? line : line.slice(0, equals)
    if (name === '') return { ok: false, line: index + 1, message: 'missing variable name before "="' }
    const space = /[ \t]/.test(name) ? 'whitespace' : oddSpaceIn(name)
    if (space !== null) return { ok: false, line: index + 1, message: `the variable name before "=" contains ${space}` }
    lines.push({ name, value: equals < 0 ? null : line.slice(equals + 1) })
  }
  return { ok: true, lines }
}
