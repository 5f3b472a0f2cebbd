/** Values files: flat YAML with one scalar per name, where a later file wins. They are the only source for `${VAR}`. */
import { isMap, kindOf, type Document } from '../../lib/yaml/document.ts'
import { faultAt, type Fault } from '../../lib/yaml/fault.ts'
import type { Values } from './interpolate.ts'

export type ValuesResult = { ok: true; values: Values } | { ok: false; faults: Fault[] }

/** An empty file has no values. A null value is rejected, because it could mean "" or unset. */
export const mergeValues = (documents: readonly Document[]): ValuesResult => {
  const values = new Map<string, string>()
  const faults: Fault[] = []
  for (const document of documents) {
    if (document.value === null) continue
    if (!isMap(document.value)) {
      faults.push(
        faultAt(document.spotOf([]), `a values file must be a mapping, not ${kindOf(document.value)}`, 'Write one NAME: value per line'),
      )
      continue
    }
    for (const [name, value] of Object.entries(document.value)) {
      const key = document.spotOf([name], 'key')
      if (!/^[A-Za-z_]\w*$/.test(name)) {
        faults.push(faultAt(key, `"${name}" is not a valid variable name`, 'Use letters, digits and "_", not starting with a digit'))
      } else if (value === null || typeof value === 'object') {
        const fix =
          value === null ? 'Use "" for an empty string, or remove the line' : 'Values cannot be nested: use a string, a number or a boolean'
        faults.push(faultAt(key, `the value of ${name} is ${kindOf(value)}`, fix))
      } else values.set(name, String(value))
    }
  }
  return faults.length > 0 ? { ok: false, faults } : { ok: true, values }
}
