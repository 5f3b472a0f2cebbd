/** A Kysely instance on one existing connection. The caller begins and ends the transactions. */
import {
  Kysely,
  PostgresAdapter,
  PostgresIntrospector,
  PostgresQueryCompiler,
  SqliteIntrospector,
  type CompiledQuery,
  type DatabaseConnection,
  type Dialect,
  type QueryResult,
} from 'kysely'
import type { Schema } from './schema/index.ts'
import { StateCompiler, UnqueuedAdapter } from './sqlite/dialect.ts'

export type Execute = (query: CompiledQuery) => Promise<QueryResult<never>>

const dialects = {
  sqlite: { adapter: UnqueuedAdapter, introspector: SqliteIntrospector, compiler: StateCompiler },
  postgresql: { adapter: PostgresAdapter, introspector: PostgresIntrospector, compiler: PostgresQueryCompiler },
} as const

const unsupported = async (): Promise<never> => {
  throw new Error('transactions are begun by Store.write, not by Kysely')
}

/** @param execute runs one compiled statement on the connection. */
export const kyselyOn = (dialect: keyof typeof dialects, execute: Execute): Kysely<Schema> => {
  const connection: DatabaseConnection = {
    executeQuery: (query) => execute(query),
    streamQuery: () => {
      throw new Error('streaming is not supported: read in pages')
    },
  }
  const parts = dialects[dialect]
  const made: Dialect = {
    createAdapter: () => new parts.adapter(),
    createIntrospector: (db) => new parts.introspector(db),
    createQueryCompiler: () => new parts.compiler(),
    createDriver: () => ({
      init: async () => {},
      acquireConnection: async () => connection,
      beginTransaction: unsupported,
      commitTransaction: unsupported,
      rollbackTransaction: unsupported,
      releaseConnection: async () => {},
      destroy: async () => {},
    }),
  }
  return new Kysely<Schema>({ dialect: made })
}
