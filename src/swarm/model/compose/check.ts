/** Checks a parsed value against a shape, and reports every mismatch at its path. */
import { nearest } from '../../../lib/nearest.ts'
import { oddSpaceNote } from '../../../lib/text.ts'
import { isMap, kindOf, pathText, type Json, type JsonMap, type Path } from '../../../lib/yaml/document.ts'
import type { Problem } from './types.ts'

type Finding = Omit<Problem, 'path'>

/** The types that a value may have. Spread two shapes into one to allow both. */
export interface Shape {
  string?: true
  number?: 'any' | 'integer'
  boolean?: true
  /** The shape of each item. */
  list?: Shape
  /** The shapes of a mapping's fixed keys. */
  keys?: Readonly<Record<string, Shape>>
  /** The shape of all other values of a mapping. Without it, an unknown key is an error. */
  others?: Shape
  null?: true
  /** Skips the type check. */
  any?: true
  /** Runs on a value of an allowed type. */
  rule?: (value: Json, path: Path) => Finding | null
}

export const checkShape = (shape: Shape, value: Json, path: Path = []): Problem[] => {
  if (!shape.any && !fits(shape, value))
    return [{ path, message: `${pathText(path)} must be ${typesText(shape)}, not ${kindOf(value)}`, fix: null }]
  const found = shape.rule?.(value, path)
  const own = found ? [{ path, ...found }] : []
  const { list } = shape
  if (shape.any) return own
  if (list && Array.isArray(value)) return [...own, ...value.flatMap((item, index) => checkShape(list, item, [...path, index]))]
  return isMap(value) ? [...own, ...checkKeys(shape, value, path)] : own
}

const fits = (shape: Shape, value: Json): boolean => {
  if (value === null) return shape.null === true
  if (Array.isArray(value)) return shape.list !== undefined
  if (isMap(value)) return (shape.keys ?? shape.others) !== undefined
  if (typeof value === 'number') return shape.number === 'any' || (shape.number === 'integer' && Number.isInteger(value))
  return (typeof value === 'string' ? shape.string : shape.boolean) === true
}

/** A key that starts with `x-` is an extension wherever the keys are fixed. */
const checkKeys = ({ keys, others }: Shape, value: JsonMap, path: Path): Problem[] =>
  Object.entries(value).flatMap(([key, one]): Problem[] => {
    if (keys && key.startsWith('x-')) return []
    const shape = keys && Object.hasOwn(keys, key) ? keys[key] : others
    if (shape) return checkShape(shape, one, [...path, key])
    const near = nearest(key, Object.keys(keys ?? {}))
    return [
      {
        path: [...path, key],
        message: `unknown key "${key}"${oddSpaceNote(key)}`,
        fix: near === null ? 'Remove the key' : `Did you mean ${near}?`,
        of: 'key',
      },
    ]
  })

const typesText = (shape: Shape): string =>
  [
    shape.string && 'a string',
    shape.number && (shape.number === 'any' ? 'a number' : 'an integer'),
    shape.boolean && 'true or false',
    shape.list && 'a list',
    (shape.keys ?? shape.others) && 'a mapping',
    shape.null && 'null',
  ]
    .filter(Boolean)
    .join(' or ')
