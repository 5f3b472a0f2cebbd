/** Reads backends from a database that a coordinator of another version may be using. It neither migrates nor creates the database. */
import { existsSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { waitWhenBusy } from '../lib/sqlite.ts'
import type { BackendRow } from './backends.ts'

export type StoredBackend = Pick<BackendRow, 'project' | 'name' | 'provider' | 'config' | 'scope'>

const query = 'select project, name, provider, config, scope from backends where deleted_at is null order by project'

const fromPostgres = async (url: string): Promise<StoredBackend[]> => {
  const [{ openClient }, { transportOf }] = await Promise.all([import('./postgres/connect.ts'), import('./postgres/transport.ts')])
  const client = await openClient(transportOf(new URL(url)), { connectionTimeoutMillis: 10_000, query_timeout: 10_000 })
  try {
    return (await client.query<StoredBackend>(query)).rows
  } finally {
    await client.end()
  }
}

/** @param target as for `openStore` */
export const peekBackends = async (target: string): Promise<StoredBackend[]> => {
  if (/^postgres(ql)?:\/\//.test(target)) return fromPostgres(target)
  if (!existsSync(target)) return []
  const database = new DatabaseSync(target, { readOnly: true })
  try {
    waitWhenBusy(database)
    return database.prepare(query).all() as unknown as StoredBackend[]
  } finally {
    database.close()
  }
}
