/** A chart's nested values, and the merge that both they and the outputs of its templates use. */
import type { Json } from '../../../lib/yaml/document.ts'

/** An integer is a `bigint` and a float is a `number`, because Go prints and compares them differently. */
export type ChartValue = null | boolean | bigint | number | string | ChartValue[] | ChartValues
export interface ChartValues {
  [key: string]: ChartValue
}

const isMapping = (value: ChartValue | undefined): value is ChartValues =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Mappings merge by key. Lists, scalars and null replace. */
export const mergeNested = <T extends Record<string, ChartValue | Json>>(base: T, override: T): T => {
  const merged = new Map<string, ChartValue>(Object.entries(base))
  for (const [key, value] of Object.entries(override)) {
    const before = merged.get(key)
    merged.set(key, isMapping(before) && isMapping(value) ? mergeNested(before, value) : value)
  }
  return Object.fromEntries(merged) as T
}

/** A Go template expression for the value. Helm's own values files would turn integers into floats and drop nulls. */
export const templateExpression = (value: ChartValue): string => {
  if (value === null) return 'nil'
  if (Array.isArray(value)) return `(list ${value.map(templateExpression).join(' ')})`
  if (isMapping(value)) return `(dict ${Object.entries(value).flat().map(templateExpression).join(' ')})`
  if (typeof value === 'number') return `(float64 "${value}")`
  return typeof value === 'string' ? JSON.stringify(value) : String(value)
}
