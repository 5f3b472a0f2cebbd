import type { Spot } from './fault.ts'

export type Json = null | boolean | number | string | Json[] | JsonMap
export interface JsonMap {
  [key: string]: Json
}

/** The mapping keys and list indexes from the root of a document to a value. */
export type Path = readonly (string | number)[]

/** An unquoted number whose text changes when it is parsed, as `1.30` does. */
export interface RewrittenNumber {
  spot: Spot
  key: string
  written: string
  deployed: string
}

/** A parsed file with the source positions of its values. */
export interface Document {
  readonly rewritten?: readonly RewrittenNumber[]
  readonly file: string
  readonly value: Json
  /** The position of the value at the path, or of its key. A merged or generated value gets that of its nearest ancestor. */
  spotOf(path: Path, of?: 'key' | 'value'): Spot
}

export const isMap = (value: Json | undefined): value is JsonMap => typeof value === 'object' && value !== null && !Array.isArray(value)
export const mapOf = (value: Json | undefined): JsonMap => (isMap(value) ? value : {})

/** Undefined: there is nothing at that path. */
export const valueAt = (value: Json, path: Path): Json | undefined => {
  let at: Json | undefined = value
  for (const step of path) {
    if (Array.isArray(at)) at = typeof step === 'number' ? at[step] : undefined
    else if (isMap(at) && Object.hasOwn(at, step)) at = at[step]
    else return undefined
  }
  return at
}

/** Formats a path as `services.web.ports[0]`. */
export const pathText = (path: Path): string =>
  path.map((step, at) => (typeof step === 'number' ? `[${step}]` : at === 0 ? step : `.${step}`)).join('')

/** The value's type, for error messages. */
export const kindOf = (value: Json | undefined): string => {
  if (value === null || value === undefined) return 'null'
  if (Array.isArray(value)) return 'a list'
  if (typeof value === 'object') return 'a mapping'
  return typeof value === 'string' ? 'a string' : typeof value === 'boolean' ? 'a boolean' : 'a number'
}
