/** Text as editors and shells save it. */

/** UTF-16 is recognized by its byte order mark, or by the zero byte of a leading ASCII character. */
const encodingOf = ([first, second]: Uint8Array): string => {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : 'utf-8'
}

/** Decodes UTF-8 or UTF-16 and drops the byte order mark. Null for any other encoding. */
export const decodeText = (bytes: Uint8Array): string | null => {
  const encoding = encodingOf(bytes)
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
    // UTF-32 decodes as UTF-16 with NUL characters.
    return encoding !== 'utf-8' && text.includes('\0') ? null : text
  } catch {
    return null
  }
}

/** A regular expression class of the Unicode spaces that look like an ordinary space, or are invisible. */
export const oddSpace = '[\\u00a0\\u2000-\\u200b\\u202f\\u205f\\u2060\\u3000\\ufeff]'

/** Names the first such space, as in `a no-break space (U+00A0)`. Null if there is none. */
export const oddSpaceIn = (text: string): string | null => {
  const code = new RegExp(oddSpace).exec(text)?.[0].charCodeAt(0)
  if (code === undefined) return null
  return `a ${code === 0xa0 ? 'no-break' : 'Unicode'} space (U+${code.toString(16).toUpperCase().padStart(4, '0')})`
}

/** A suffix for the error about a rejected value, since the user cannot see such a space. */
export const oddSpaceNote = (value: unknown): string => {
  const space = typeof value === 'string' ? oddSpaceIn(value) : null
  return space === null ? '' : `; it contains ${space}`
}
