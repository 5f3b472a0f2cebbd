/** The shape of a migration. */

export interface Migration {
  number: number
  name: string
  mark: 'expand' | 'contract'
  statements: string[]
  /** What only PostgreSQL has: how it stores things, never what is in them. */
  postgresql?: string[]
}
