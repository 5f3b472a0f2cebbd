/** Counts the statements that the work in question sends to the database, whatever the database. */
import type { CompiledQuery, QueryExecutor } from 'kysely'
import { SqliteConnection } from '../../src/store/sqlite/connection.ts'
import type { Store } from '../../src/store/store.ts'

const owner = (executor: object): { executeQuery: QueryExecutor['executeQuery'] } => {
  let at: object | null = executor
  while (at !== null && !Object.hasOwn(at, 'executeQuery')) at = Object.getPrototypeOf(at) as object | null
  if (at === null) throw new Error('no executor of statements here')
  return at as { executeQuery: QueryExecutor['executeQuery'] }
}

/** @returns the texts, in the order in which they were sent, of all that ran meanwhile */
export const statementsOf = async (
  store: Store,
  work: () => Promise<unknown>,
  heard?: (query: CompiledQuery) => unknown,
): Promise<string[]> => {
  const shared = await store.read(({ db }) => Promise.resolve(owner(db.getExecutor())))
  const original = shared.executeQuery
  const sent: string[] = []
  shared.executeQuery = function (this: QueryExecutor, ...args: Parameters<QueryExecutor['executeQuery']>) {
    sent.push(args[0].sql)
    heard?.(args[0])
    return original.apply(this, args) as never
  }
  const embedded: { each: (this: SqliteConnection, ...args: Parameters<SqliteConnection['each']>) => number[] } = SqliteConnection.prototype
  const { each } = embedded
  embedded.each = function (text, rows) {
    for (const _ of rows) sent.push(text)
    return each.call(this, text, rows)
  }
  try {
    await work()
  } finally {
    shared.executeQuery = original
    embedded.each = each
  }
  return sent
}
