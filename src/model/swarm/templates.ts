/** Go templates, which Swarm expands for each task in environment values, the hostname and mounts. */

const functions = new Set(
  'and call eq ge gt html index join js le len lt ne not or print printf println slice urlquery true false nil'.split(' '),
)
const blocks = new Set(['if', 'range', 'with', 'block', 'define'])
const keywords = new Set([...blocks, 'else', 'end', 'break', 'continue', 'template'])
const fields =
  /^\.(?:Service(?:\.(?:ID|Name|Labels))?|Task(?:\.(?:ID|Name|Slot))?|Node(?:\.(?:ID|Hostname|Platform(?:\.(?:Architecture|OS))?))?)?$/

/** One action, or an unclosed `{{`. Quoted text and comments may contain `}}`. */
const actions = /\{\{(?:(?:-\s)?\/\*.*?\*\/(?:\s-)?\}\}|((?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`|[^"'`])*?)\}\}|)/gs
const tokens = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`|[-+]?\.?\d[\w.]*|\$\w*|\.[\w.]*|\w+|:=|\S/gs

/**
 * Why Swarm rejects the template; null if no error is certain. It does not evaluate, so a wrong argument, or a wrong field under a
 * condition, is not found. The reason never quotes the text, which may be a secret.
 */
export const templateProblem = (text: string): string | null => {
  if (!text.includes('{{')) return null
  const words: string[] = []
  for (const [whole, body] of text.matchAll(actions)) {
    if (whole === '{{') return 'an unclosed "{{"'
    if (body === undefined) continue
    const own = body.replace(/^-\s|\s-$/g, '').match(tokens) ?? []
    if (own.length === 0 || own[0] === 'nil') return 'an empty action'
    words.push(...own)
  }
  const count = (matches: (word: string) => boolean): number => words.filter(matches).length
  if (count((word) => /^[a-z_]/i.test(word) && !functions.has(word) && !keywords.has(word)) > 0) return 'an unknown function'
  if (count((word) => /^[^\w.$|(),=]$/.test(word)) > 0) return 'an unexpected character'
  if (count((word) => word === '(') !== count((word) => word === ')')) return 'unbalanced parentheses'
  if (!words.includes(':=') && count((word) => /^\$\w/.test(word)) > 0) return 'an undefined variable'
  const opened = words.filter((word, index) => blocks.has(word) && words[index - 1] !== 'else').length
  const ends = count((word) => word === 'end')
  if (ends < opened || ends > count((word) => blocks.has(word))) return 'an unmatched "end" or block'
  if (ends > 0 || count((word) => /^(?:and|or|\)|\$\w+)$/.test(word)) > 0) return null
  return count((word) => /^\.(?!\d)/.test(word) && !fields.test(word)) > 0 ? 'an unknown field' : null
}

const escaped = (text: string): string => text.replace(/[^\w-]/g, '\\$&')
const id = '[a-z0-9]{25}'
/** A task of a global service has its node's id as its slot. */
const patterns: Readonly<Record<string, string>> = { '.Task.Slot': `(?:\\d+|${id})`, '.Task.ID': id, '.Node.ID': id, '.Service.ID': id }

/**
 * Whether a volume source such as `data-{{.Task.Slot}}` can expand to this name, on any node and at any number of replicas.
 * @param service the name of the service that mounts it, if known
 */
export const mayExpandTo = (source: string, name: string, service?: string): boolean => {
  if (!source.includes('{{') || source === name) return source === name
  const known = service === undefined ? source : source.replace(/\{\{\s*\.Service\.Name\s*\}\}/g, service)
  // Literal texts are at even indexes, and actions at odd ones.
  const parts = known.split(/\{\{(.*?)\}\}/s)
  // Many adjacent patterns would make the match slow.
  const isOpen = (part: string, index: number): boolean => index % 2 === 1 && (parts.length > 7 || !Object.hasOwn(patterns, part.trim()))
  const first = parts.findIndex(isOpen)
  const last = parts.findLastIndex(isOpen)
  const pattern = parts.map((part, index) => {
    // Any other action may be a condition, so everything from the first of them to the last can be any text.
    if (index >= first && index <= last) return index === first ? '.*' : ''
    return index % 2 === 0 ? escaped(part.trim()) : patterns[part.trim()]
  })
  return new RegExp(`^${pattern.join('')}$`).test(name)
}

/** The name with a letter in the place of each action, to check its literal parts. */
export const sampleOf = (source: string): string =>
  source
    .replace(/\s*\{\{-\s/g, '{{')
    .replace(/\s-\}\}\s*/g, '}}')
    .replace(/\{\{.*?\}\}/gs, 'xx')
