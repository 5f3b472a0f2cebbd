/** Compares two OpenAPI documents field by field. References are followed, so schemas may be renamed or inlined. */

export interface Schema {
  $ref?: string
  type?: string | string[]
  const?: unknown
  enum?: unknown[]
  anyOf?: Schema[]
  oneOf?: Schema[]
  items?: Schema
  properties?: Record<string, Schema>
  patternProperties?: Record<string, Schema>
  additionalProperties?: Schema | boolean
  required?: string[]
}
interface Body {
  content?: Record<string, { schema?: Schema }>
}
export interface Operation {
  parameters?: { in: string; name: string; required?: boolean; schema: Schema }[]
  requestBody?: Body
  responses: Record<string, Body>
}
export interface Document {
  paths: Record<string, Record<string, Operation>>
  components: { schemas: Record<string, Schema> }
}

interface Field {
  parent: string
  side: 'request' | 'response'
  required: boolean
  types: string[]
  /** Null: any value of its types. */
  values: unknown[] | null
}

const jsonSchema = (body?: Body): Schema => body?.content?.['application/json']?.schema ?? {}

/** Every route, parameter and JSON field by its path, such as `GET /v1/leases 200.leases[].id`. */
const fieldsOf = ({ paths, components }: Document): Map<string, Field> => {
  const fields = new Map<string, Field>()
  const variantsOf = (schema: Schema): Schema[] =>
    schema.$ref === undefined
      ? ((schema.anyOf ?? schema.oneOf)?.flatMap(variantsOf) ?? [schema])
      : variantsOf(components.schemas[schema.$ref.replace(/.*\//, '')] as Schema)

  const add = (parent: string, name: string, side: Field['side'], required: boolean, schemas: Schema[], outer: Schema[] = []): void => {
    const path = parent + name
    const all = schemas.flatMap(variantsOf)
    const listed = all.filter((one) => one.type !== 'null').map((one) => one.enum ?? ('const' in one ? [one.const] : null))
    const values = listed.includes(null) ? null : listed.flat()
    fields.set(path, { parent, side, required, types: all.flatMap((one) => one.type ?? []), values })
    // Recursive schemas are expanded once.
    const variants = all.filter((one) => !outer.includes(one))
    const descend = (child: string, needed: boolean, inner: Schema[]): void => {
      if (inner.length > 0) add(path, child, side, needed, inner, [...outer, ...variants])
    }
    descend(
      '[]',
      false,
      variants.flatMap((one) => one.items ?? []),
    )
    const mapValues = variants.flatMap((one) => [...Object.values(one.patternProperties ?? {}), one.additionalProperties])
    descend(
      '.*',
      false,
      mapValues.filter((one) => typeof one === 'object'),
    )
    const objects = variants.filter((one) => one.properties !== undefined)
    for (const key of new Set(objects.flatMap((one) => Object.keys(one.properties ?? {})))) {
      // Chosen so that adding a variant to a union never counts as a change.
      const needed = objects[side === 'request' ? 'every' : 'some']((one) => one.required?.includes(key))
      descend(
        `.${key}`,
        needed,
        objects.flatMap((one) => one.properties?.[key] ?? []),
      )
    }
  }

  for (const [path, operations] of Object.entries(paths))
    for (const [method, { parameters = [], requestBody, responses }] of Object.entries(operations)) {
      const route = `${method.toUpperCase()} ${path.replaceAll(/\{\w+\}/g, '{}')}`
      add('', route, 'request', false, [{}])
      add(route, ' body', 'request', false, [jsonSchema(requestBody)])
      for (const one of parameters)
        if (one.in !== 'path') add(route, ` ${one.in} ${one.name}`, 'request', one.required === true, [one.schema])
      for (const [status, body] of Object.entries(responses)) add(route, ` ${status}`, 'response', false, [jsonSchema(body)])
    }
  return fields
}

const changeOf = (old: Field, now: Field): string | null => {
  if (old.types.some((type) => !now.types.includes(type))) return 'changed its type'
  if (now.values !== null && (old.values?.some((value) => !now.values?.includes(value)) ?? old.side === 'request')) return 'lost a value'
  if (old.required === now.required) return null
  if (old.side === 'request') return now.required ? 'became required' : null
  return now.required ? null : 'became optional'
}

/** Lists the changes that would break a client written against `before`. */
export const breakingChanges = (before: Document, after: Document): string[] => {
  const [old, now] = [fieldsOf(before), fieldsOf(after)]
  const changes: string[] = []
  for (const [path, field] of old) {
    const successor = now.get(path)
    const change = successor === undefined ? 'was removed' : changeOf(field, successor)
    if (change !== null && (field.parent === '' || now.has(field.parent))) changes.push(`${path} ${change}`)
  }
  for (const [path, { parent, side, required }] of now)
    if (side === 'request' && required && !old.has(path) && old.has(parent)) changes.push(`${path} became required`)
  return changes
}
