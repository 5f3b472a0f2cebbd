/** Canonical JSON for signing, so that key order and white space do not change a signature. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json }

/**
 * Keys sorted by UTF-16 code unit, no white space, integers only: a subset of RFC 8785.
 * @throws for a fraction, an infinite number, an unpaired surrogate or undefined
 */
export const canonical = (value: Json): string => {
  if (value === null || typeof value === 'boolean') return String(value)
  if (typeof value === 'number') {
    if (!Number.isSafeInteger(value) || Object.is(value, -0)) throw new Error(`cannot sign ${value}: not a safe integer`)
    return String(value)
  }
  if (typeof value === 'string') {
    if (!value.isWellFormed()) throw new Error('cannot sign a string with an unpaired surrogate')
    return JSON.stringify(value)
  }
  if (Array.isArray(value)) return `[${value.map((one: Json) => canonical(one)).join(',')}]`
  if (typeof value !== 'object') throw new Error(`cannot sign a value of type ${typeof value}`)
  const object = value as { readonly [key: string]: Json }
  const keys = Object.keys(object).toSorted((a, b) => (a < b ? -1 : 1))
  return `{${keys.map((key) => `${canonical(key)}:${canonical(object[key] as Json)}`).join(',')}}`
}
