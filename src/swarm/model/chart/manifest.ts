/** Turns the outputs of a chart's templates into one Compose document. */
import { isMap, pathText, valueAt, type Document, type Json, type JsonMap, type Path } from '../../../lib/yaml/document.ts'
import { faultAt, type Fault } from '../../../lib/yaml/fault.ts'
import { mergeNested } from './values.ts'

/** What Go prints for a missing value. */
const noValue = '<no value>'

/** @param parts mappings, in the order of their templates */
export const mergeOutputs = (file: string, parts: readonly Document[]): { document: Document; faults: Fault[] } => {
  const faults: Fault[] = []
  const spotOf: Document['spotOf'] = (path, of) => {
    const part = parts.findLast((one) => valueAt(one.value, path) !== undefined)
    if (part !== undefined) return part.spotOf(path, of)
    return path.length === 0 ? { file, line: 1, column: 1 } : spotOf(path.slice(0, -1), 'key')
  }
  const checked = (value: Json, path: Path): Json => {
    if ([value, path.at(-1)].some((one) => typeof one === 'string' && one.includes(noValue)))
      faults.push(
        faultAt(spotOf(path), `${pathText(path)} uses a value that is not set`, 'Set it in a values file, or correct the template'),
      )
    if (Array.isArray(value)) return value.map((one, index) => checked(one, [...path, index]))
    if (isMap(value)) return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, checked(one, [...path, key])]))
    // As in swarmcli-cd, `$$` is one dollar sign and `${NAME}` stays as it is. So both are escaped for Compose's interpolation.
    return typeof value === 'string' ? value.replaceAll(/\$\$?/g, () => '$$') : value
  }
  const { version: _, ...merged } = parts.reduce<JsonMap>((all, one) => mergeNested(all, one.value as JsonMap), {})
  return { document: { file, value: checked(merged, []), spotOf }, faults }
}
