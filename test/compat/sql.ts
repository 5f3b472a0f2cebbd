/** Access to either database that bypasses the store, and so its migrations. */
import { DatabaseSync } from 'node:sqlite'
import pg from 'pg'

export const dialectOf = (target: string): 'sqlite' | 'postgresql' => (target.startsWith('postgres') ? 'postgresql' : 'sqlite')

const withPostgres = async <T>(connectionString: string, body: (client: pg.Client) => Promise<T>): Promise<T> => {
  const client = new pg.Client({ connectionString })
  await client.connect()
  try {
    return await body(client)
  } finally {
    await client.end()
  }
}

export const execute = async (target: string, script: string): Promise<void> => {
  if (dialectOf(target) === 'postgresql') return void (await withPostgres(target, (client) => client.query(script)))
  using database = new DatabaseSync(target, { enableForeignKeyConstraints: false })
  database.exec(`begin; ${script}; commit`)
}

/** Every row by table, except the schema version, which migrations are meant to change. */
export const rowsOf = async (target: string): Promise<Record<string, object[]>> => {
  const read = async (query: (text: string) => Promise<object[]>, listTables: string) => {
    const rows: Record<string, object[]> = {}
    for (const { name } of (await query(listTables)) as { name: string }[])
      if (name !== 'schema_version') rows[name] = await query(`select * from ${name}`)
    return rows
  }
  if (dialectOf(target) === 'postgresql')
    return withPostgres(target, (client) =>
      read(async (text) => (await client.query<object>(text)).rows, "select tablename as name from pg_tables where schemaname = 'public'"),
    )
  using database = new DatabaseSync(target)
  return await read(async (text) => database.prepare(text).all(), "select name from sqlite_schema where type = 'table'")
}
