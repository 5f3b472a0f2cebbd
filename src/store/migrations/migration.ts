/** The shape of a migration. */

export interface Migration {
  number: number
  name: string
  /** The oldest release that may use the database afterwards, and the newest schema that it knows. */
  oldest?: { version: string; schema: number }
  statements: string[]
  /** Statements only for PostgreSQL. They may change storage settings, but never data. */
  postgresql?: string[]
}
