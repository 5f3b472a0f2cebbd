import { sql } from 'kysely'
import { expect, it } from 'vitest'
import { insertProject } from '../../src/store/projects.ts'
import type { Session } from '../../src/store/store.ts'
import { eachStore } from '../support/stores.ts'

const tables = ['leases', 'instances', 'attempts', 'removals', 'fleets'] as const

const readAll = async ({ db }: Session): Promise<string[]> => {
  for (const table of tables) await db.selectFrom(table).selectAll().execute()
  return (await db.selectFrom('projects').selectAll().execute()).map((row) => row.name)
}

eachStore('a running replica after a newer one adds columns', (_open, database) => {
  it.each(['read', 'write'] as const)('keeps running each %s, on all of its connections', async (how) => {
    const db = await database()
    const [older, newer] = [await db.open(), await db.open()]
    await older.write((tx) => insertProject(tx, 'default'))
    const many = async () => new Set((await Promise.all(Array.from({ length: 6 }, () => older[how](readAll)))).flat())
    for (let i = 0; i < 3; i++) await many()
    await newer.write(async (tx) => {
      for (const table of [...tables, 'projects']) await sql`alter table ${sql.table(table)} add column newer text`.execute(tx.db)
    })
    for (let i = 0; i < 3; i++) expect(await many()).toEqual(new Set(['default']))
  })
})
