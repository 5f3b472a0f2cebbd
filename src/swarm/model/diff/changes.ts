import { holdsSecret, redact } from '../../../lib/redact.ts'
import { isMap, type Json, type JsonMap } from '../../../lib/yaml/document.ts'

/** One field that differs. Null means absent. Values that look like secrets are masked. */
export interface Change {
  field: string
  from: string | null
  to: string | null
}

const sensitiveName = /pass|_pwd|secret|token|credential|private|api_?key|auth|_key$|^key$|dsn|salt/i
/** Whether a value with this name must be masked. */
export const isSensitiveName = (name: string): boolean => sensitiveName.test(name)
const longest = 200

const commands: ReadonlySet<string> = new Set(['Command', 'Args', 'Test'])
/** The names of options and assignments: `--password x`, `TOKEN=x`. */
const namesIn = (word: string): string[] =>
  word.split(/\s+/).flatMap((part) => (part.startsWith('-') || part.includes('=') ? part.split('=', 1) : []))

/** In a command line, applies `mask` to each word that contains a secret or follows an option with a sensitive name. */
export const maskCommand = (field: string, value: Json, mask: (word: string) => string): Json => {
  if (!commands.has(field) || !Array.isArray(value)) return value
  const announces = (word: Json | undefined): boolean => typeof word === 'string' && /^-[^\s=]+$/.test(word) && isSensitiveName(word)
  return value.map((word, index) => {
    if (typeof word !== 'string') return word
    return announces(value[index - 1]) || holdsSecret(word) || (!announces(word) && namesIn(word).some(isSensitiveName)) ? mask(word) : word
  })
}

/** Every leaf that differs, sorted by path. */
export const changesBetween = (from: Json | undefined, to: Json | undefined, path: readonly string[] = []): Change[] => {
  if (isMap(from) || isMap(to)) {
    const before: JsonMap = isMap(from) ? from : {}
    const after: JsonMap = isMap(to) ? to : {}
    const keys = [...new Set([...Object.keys(before), ...Object.keys(after)])].toSorted()
    return keys.flatMap((key) => changesBetween(before[key], after[key], [...path, key]))
  }
  if (JSON.stringify(from) === JSON.stringify(to)) return []
  return [{ field: fieldName(path), from: shown(from, path), to: shown(to, path) }]
}

/** The field's name for display, without the nesting of the Engine's API. */
const fieldName = (path: readonly string[]): string =>
  path.filter((step) => step !== 'TaskTemplate' && step !== 'ContainerSpec' && step !== 'there').join('.')

const shown = (value: Json | undefined, path: readonly string[]): string | null => {
  if (value === undefined) return null
  if (path.at(-1) === 'there') return 'there'
  const inEnvironment = path.includes('Env')
  if (
    (inEnvironment || path.includes('Options') || path.includes('DriverOpts') || path.includes('Labels')) &&
    isSensitiveName(path.at(-1) ?? '')
  )
    return '***'
  const masked = maskCommand(path.at(-1) ?? '', value, () => '***')
  const text = redact(typeof value === 'string' ? (inEnvironment ? value.replace(/^=/, '') : value) : JSON.stringify(masked))
  return text.length > longest ? `${text.slice(0, longest)}…` : text
}
