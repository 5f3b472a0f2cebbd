export const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Null unless the text is a JSON object. The parser's own message is dropped, because it quotes the input, which may hold a secret. */
export const parseMapping = (json: string): Record<string, unknown> | null => {
  try {
    const value: unknown = JSON.parse(json)
    return isMapping(value) ? value : null
  } catch {
    return null
  }
}
