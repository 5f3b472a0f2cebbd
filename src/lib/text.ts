/** Text as editors and shells save it. */

/** Whether `decodeText` misread this part of a file, because the file has another encoding. */
export const isMisdecoded = (text: string): boolean => text.includes('\0') || text.includes('\uFFFD')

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
