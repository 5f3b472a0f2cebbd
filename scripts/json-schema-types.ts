/** Prints JSON Schemas as TypeScript declarations. It knows only the keywords that the API's responses use. */

export interface Schema {
  $id?: string
  $ref?: string
  type?: string | string[]
  description?: string
  const?: unknown
  enum?: unknown[]
  anyOf?: Schema[]
  items?: Schema
  properties?: Record<string, Schema>
  required?: string[]
  additionalProperties?: boolean | Schema
}

/** The name under which a schema is declared elsewhere, if it has one. */
export type NameOf = (schema: Schema) => string | undefined

/** Equal for a schema and its optional, nullable or differently described copies. Undefined for schemas that cannot have a name. */
export const shapeOf = ({ properties, enum: values }: Schema): string | undefined => JSON.stringify(properties ?? values)

const comment = (text: string | undefined): string => {
  if (text === undefined) return ''
  const lines = (text.match(/\S.{0,127}(?=\s|$)/g) ?? []).map((line) => ` * ${line}\n`)
  return lines.length > 1 ? `/**\n${lines.join('')} */\n` : `/** ${text} */\n`
}

const objectOf = ({ properties, required = [], additionalProperties: values }: Schema, nameOf: NameOf): string => {
  if (properties === undefined) return `Record<string, ${typeof values === 'object' ? typeOf(values, nameOf) : 'unknown'}>`
  const fields = Object.entries(properties).map(
    ([name, field]) => `${comment(field.description)}${name}${required.includes(name) ? '' : '?'}: ${typeOf(field, nameOf)}`,
  )
  return `{${fields.join('\n')}}`
}

/** The type of a schema's values, apart from a null that its `type` allows. */
const bodyOf = (schema: Schema, nameOf: NameOf): string => {
  const values = schema.const === undefined ? schema.enum : [schema.const]
  if (values) return values.flatMap((value) => (value === null ? [] : JSON.stringify(value))).join(' | ')
  if (schema.anyOf) return schema.anyOf.map((one) => typeOf(one, nameOf)).join(' | ')
  if (schema.items) return `(${typeOf(schema.items, nameOf)})[]`
  const [type] = [schema.type].flat()
  if (type === undefined) throw new Error(`no type for ${JSON.stringify(schema)}; a component needs a name in scripts/wire-types.ts`)
  if (type === 'object') return objectOf(schema, nameOf)
  return type === 'integer' ? 'number' : type
}

const typeOf = (schema: Schema, nameOf: NameOf): string => {
  const isNullable = (Array.isArray(schema.type) && schema.type.includes('null')) || schema.enum?.includes(null)
  return `${nameOf(schema) ?? bodyOf(schema, nameOf)}${isNullable ? ' | null' : ''}`
}

export const declarationOf = (name: string, schema: Schema, nameOf: NameOf): string => {
  const body = bodyOf(schema, nameOf)
  return `${comment(schema.description)}export ${schema.properties ? `interface ${name} {\n${body.slice(1)}` : `type ${name} = ${body}`}\n`
}
