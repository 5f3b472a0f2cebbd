/**
 * Admits only values that both databases store and return unchanged, except for NUL characters. Other values are rejected, never converted
 * silently.
 */

const refuse = (what: string): never => {
  throw new TypeError(`${what} can't be stored: use a whole number below 2^53, text or null`)
}

const fits = (value: bigint): boolean => value >= BigInt(Number.MIN_SAFE_INTEGER) && value <= BigInt(Number.MAX_SAFE_INTEGER)

/** PostgreSQL cannot store NUL in text, but the names of unmanaged resources can contain it. Both databases store U+FFFD instead. */
const withoutNul = (text: string): string => (text.includes('\0') ? text.replaceAll('\0', '\ufffd') : text)

/**
 * A parameter of a statement, as both drivers take it: booleans are 1 and 0.
 * @throws TypeError
 */
export const storable = (value: unknown): string | number | null | Uint8Array => {
  if (typeof value === 'string') return withoutNul(value)
  if (value === null || value instanceof Uint8Array) return value
  if (typeof value === 'boolean') return value ? 1 : 0
  if (typeof value === 'number') return Number.isSafeInteger(value) ? value : refuse(`the number ${value}`)
  if (typeof value === 'bigint') return fits(value) ? Number(value) : refuse(`the number ${value}`)
  return refuse(`a value of type ${value instanceof Date ? 'Date' : typeof value}`)
}

/** Parses an integer that a database returned as text. @throws RangeError above 2^53, where it would lose precision */
export const readInteger = (text: string): number => {
  const value = Number(text)
  if (!Number.isSafeInteger(value)) throw new RangeError(`the stored integer ${text} is beyond 2^53`)
  return value
}
