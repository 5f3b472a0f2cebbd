/** Value forms that several Compose keys share. The schema has already checked the types. */
import { isMap, type Json } from '../../../lib/yaml/document.ts'

/** Formats a scalar as Docker does. */
export const scalarText = (value: Json): string => (typeof value === 'string' ? value : JSON.stringify(value))

/** `a` or `[a, b]`. */
export const stringList = (value: Json): string[] => (Array.isArray(value) ? value : [value]).map(scalarText)

/** `{a: 1}` or `[a=1]`. A key without a value gets `empty`. */
export const pairs = <Empty>(value: Json, empty: Empty): Record<string, string | Empty> => {
  const entries: [string, string | Empty][] = isMap(value)
    ? Object.entries(value).map(([key, one]) => [key, one === null ? empty : scalarText(one)])
    : (value as Json[]).map((one) => {
        const text = scalarText(one)
        const at = text.indexOf('=')
        return at < 0 ? [text, empty] : [text.slice(0, at), text.slice(at + 1)]
      })
  return Object.fromEntries(entries)
}

/** Every value as a string; a missing value becomes `""`. */
export const textMap = (value: Json): Record<string, string> => pairs(value, '')

/** Drops undefined properties. */
export const compact = <T extends object>(value: { [K in keyof T]: T[K] | undefined }): T =>
  Object.fromEntries(Object.entries(value).filter(([, one]) => one !== undefined)) as T

/** Approximates Go's string order, which compares UTF-8 bytes. */
export const byText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)
