/** One `node:sqlite` handle with a statement cache. */
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite'
import type { CompiledQuery, QueryResult } from 'kysely'
import { waitWhenBusy } from '../../lib/sqlite.ts'
import { storable } from '../values.ts'

const cacheSize = 500

type Row = Record<string, unknown>
const readsRows = /^\s*(?:select|with|pragma|values|explain)\b|\breturning\b/i

/**
 * Builds rows as objects of one shape. Those from `node:sqlite` are hash tables, three times larger and much slower to create and copy,
 * which dominates the work with 100,000 cached leases.
 */
class RowShape {
  #names: readonly string[] = []
  #empty: Row = {}

  read(statement: StatementSync, values: readonly SQLInputValue[]): Row[] {
    // Node 22 cannot return rows as arrays.
    if (typeof statement.setReturnArrays !== 'function') return statement.all(...values)
    statement.setReturnArrays(true)
    const rows = statement.all(...values) as unknown as unknown[][]
    const width = rows[0]?.length
    if (width === undefined) return []
    // A statement is recompiled after a migration, and `*` may then cover more columns.
    if (width !== this.#names.length) this.#learn(statement)
    return rows.map((row) => {
      const object = { ...this.#empty }
      for (let i = 0; i < width; i++) object[this.#names[i] as string] = row[i]
      return object
    })
  }

  #learn(statement: StatementSync): void {
    this.#names = statement.columns().map((column) => column.name)
    // Use JSON.parse, because an object built key by key would become a hash table again.
    this.#empty = JSON.parse(JSON.stringify(Object.fromEntries(this.#names.map((name) => [name, null])))) as Row
  }
}

interface Prepared {
  statement: StatementSync
  /** Null: the statement returns no rows. */
  shape: RowShape | null
}

export class SqliteConnection {
  readonly handle: DatabaseSync
  /** The oldest entry is evicted first, and compiled again if it is still in use. */
  readonly #statements = new Map<string, Prepared>()

  constructor(path: string, options: { readOnly?: boolean } = {}) {
    this.handle = new DatabaseSync(path, { readOnly: options.readOnly ?? false })
    waitWhenBusy(this.handle)
  }

  prepare(text: string): StatementSync {
    return this.#prepared(text).statement
  }

  #prepared(text: string): Prepared {
    const cached = this.#statements.get(text)
    if (cached) return cached
    // With a bare parameter as its limit, SQLite recompiles a statement for every call.
    const statement = this.handle.prepare(text.replaceAll(' limit ?', ' limit +?'))
    const prepared = { statement, shape: readsRows.test(text) ? new RowShape() : null }
    this.#statements.set(text, prepared)
    if (this.#statements.size > cacheSize) this.#statements.delete(this.#statements.keys().next().value as string)
    return prepared
  }

  execute(query: CompiledQuery): QueryResult<never> {
    const values = query.parameters.map(storable)
    const { statement, shape } = this.#prepared(query.sql)
    if (shape !== null) return { rows: shape.read(statement, values) as never[] }
    const { changes } = statement.run(...values)
    return { rows: [], numAffectedRows: BigInt(changes) }
  }

  each(text: string, rows: readonly (readonly unknown[])[]): number[] {
    const statement = this.prepare(text)
    return rows.map((row) => Number(statement.run(...row.map(storable)).changes))
  }

  close(): void {
    this.#statements.clear()
    this.handle.close()
  }
}
