export const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Undefined unless the text is valid JSON. */
export const parseJson = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Null unless the text is a JSON object. The parser's own message is dropped, because it quotes the input, which may hold a secret. */
export const parseMapping = (json: string): Record<string, unknown> | null => {
  const value = parseJson(json)
  return isMapping(value) ? value : null
}
