/** Building blocks of the schemas. Request objects are closed: a field that nobody reads is an error, never ignored. */
import { Type, type Static, type TObject, type TProperties, type TSchema } from 'typebox'

/** Describes the expected value for error messages, where the schema's keywords do that badly. */
export const expected = 'x-expected'
/** Marks a field in which a number that overflows to infinity, such as 1e999, is read as null. */
export const nonFiniteIsNull = 'x-non-finite-is-null'

interface Options {
  description?: string
  pattern?: string
  minLength?: number
  maxLength?: number
  minimum?: number
  maximum?: number
  'x-expected'?: string
  'x-non-finite-is-null'?: true
}

export const text = (options: Options = {}) => Type.String({ ...options })
export const textOrNull = (options: Options = {}) => Type.Unsafe<string | null>({ type: ['string', 'null'], ...options })
export const whole = (options: { minimum?: number; maximum?: number; default?: number; description?: string } = {}) => Type.Integer(options)
export const numberOrNull = (options: Options = {}) => Type.Unsafe<number | null>({ type: ['number', 'null'], ...options })
export const wholeOrNull = (options: Options = {}) => Type.Unsafe<number | null>({ type: ['integer', 'null'], ...options })
export const flag = (options: { description?: string } = {}) => Type.Boolean(options)
export const flagOrNull = (options: Options = {}) => Type.Unsafe<boolean | null>({ type: ['boolean', 'null'], ...options })
export const oneOf = <const T extends string>(values: readonly T[], options: Options = {}) =>
  Type.Unsafe<T>({ type: 'string', enum: [...values], ...options })

/** ISO 8601 UTC with milliseconds. */
export const time = (options: Options = {}) => Type.String({ format: 'date-time', ...options })
export const timeOrNull = (options: Options = {}) =>
  Type.Unsafe<string | null>({ type: ['string', 'null'], format: 'date-time', ...options })

export const texts = (options: Options = {}) =>
  Type.Unsafe<Record<string, string>>({ type: 'object', additionalProperties: { type: 'string' }, ...options })
export const textsOrNull = (options: Options = {}) =>
  Type.Unsafe<Record<string, string> | null>({ type: ['object', 'null'], additionalProperties: { type: 'string' }, ...options })
export const numbers = () => Type.Unsafe<Record<string, number>>({ type: 'object', additionalProperties: { type: 'number' } })
export const anything = (options: Options = {}) =>
  Type.Unsafe<Record<string, unknown>>({ type: 'object', additionalProperties: true, ...options })
export const anythingOrNull = (options: Options = {}) =>
  Type.Unsafe<Record<string, unknown> | null>({ type: ['object', 'null'], additionalProperties: true, ...options })

export const may = <T extends TSchema>(schema: T) => Type.Optional(schema)

/** A request's body, query or path. */
export const closed = <P extends TProperties>(properties: P, options: Options = {}): TObject<P> =>
  Type.Object(properties, { additionalProperties: false, ...options })
export const nothing = closed({})

/** A component of the document, under its name. */
export const component = <P extends TProperties>(id: string, properties: P, description: string): TObject<P> =>
  Type.Object(properties, { $id: id, additionalProperties: false, description })

/** A reference to a component: what is written there and in `/openapi.json` once. */
export const ref = <T extends TSchema>(schema: T) => Type.Unsafe<Static<T>>({ $ref: `${(schema as { $id?: string }).$id}#` })

/** An answer's body. */
export const answer = <P extends TProperties>(description: string, properties: P): TObject<P> => Type.Object(properties, { description })

/** Null counts as missing: both select the default. */
export const withoutNulls = <T extends object>(body: T): { [K in keyof T]: Exclude<T[K], null> } =>
  Object.fromEntries(Object.entries(body).filter(([, value]) => value !== null)) as { [K in keyof T]: Exclude<T[K], null> }

/** The filters that could not be evaluated for a row. Present only in a filtered list, and only if there are any. */
export const unknowns = () =>
  may(
    Type.Array(text(), {
      description:
        'The requested filters that cannot be evaluated for this item: owner, kind, label. Only in a filtered list, if there are any.',
    }),
  )
/** The number of such rows in a filtered list: unknown does not mean no match. */
export const unknownCount = () => whole({ description: 'The number of items included because a filter could not be evaluated for them.' })
export const countUnknown = (rows: readonly { unknown?: string[] }[]): number => rows.filter((row) => row.unknown !== undefined).length

/** Report filters affect only what is shown, never what is deleted. */
export const reportFilters = {
  owner: may(text({ minLength: 1, description: "Filter by owner, or by a person's name." })),
  kind: may(text({ minLength: 1, description: 'Filter by resource kind.' })),
  label: may(text({ minLength: 1, description: 'Filter by label: `key=value`.' })),
  olderThanSeconds: may(whole({ minimum: 0, maximum: 3_155_760_000, description: 'Filter by minimum age.' })),
}

export const limit = () => may(whole({ minimum: 1, maximum: 500, default: 100, description: 'The maximum number of results.' }))
export { defaultLimit } from '../../model/wire/index.ts'

export const orNull = <T extends TSchema>(schema: T) => Type.Unsafe<Static<T> | null>({ anyOf: [schema, { type: 'null' }] })

export const objectOrNull = <P extends TProperties>(properties: P, description: string) =>
  Type.Unsafe<Static<TObject<P>> | null>({ ...Type.Object(properties), type: ['object', 'null'], description })

export const described = <T extends TSchema>(schema: T, description: string) => Type.Unsafe<Static<T>>({ ...schema, description })

export const ownerName = () =>
  may(text({ description: 'The name of a person who signs in with OIDC. For display: `owner` is the identity.' }))

/** The status that the command line and the dashboard print. */
export const shownStatus = closed({
  code: text({ description: 'More may be added.' }),
  text: text({ description: 'For display only, such as `expired, held`.' }),
  tone: oneOf(['good', 'busy', 'warn', 'bad', 'over']),
  why: may(text({ description: 'For display only.' })),
})
