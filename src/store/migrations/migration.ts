/** The shape of a migration. */

export interface Migration {
  number: number
  name: string
  mark: 'expand' | 'contract'
  statements: string[]
  /** Statements only for PostgreSQL. They may change storage settings, but never data. */
  postgresql?: string[]
}
