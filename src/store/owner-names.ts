/** The names of people. They serve display and filters only: access depends on the owner alone. */
import { sql, type RawBuilder } from 'kysely'
import type { Session, Tx } from './store.ts'

/** No token has a colon in its name, so other owners need no query. */
const mayBePerson = (owner: string | null): boolean => owner?.includes(':') === true

/** Also renames the person's earlier leases, and tells namesakes apart. */
export const recordOwnerName = async ({ db }: Tx, owner: string, name: string): Promise<void> => {
  await db
    .insertInto('owner_names')
    .values({ owner, name, shown: '' })
    .onConflict((conflict) => conflict.column('owner').doUpdateSet({ name }))
    .execute()
  const namesakes = await db.selectFrom('owner_names').selectAll().where('name', '=', name).execute()
  for (const one of namesakes) {
    const shown = namesakes.length > 1 ? `${name} (${one.owner})` : name
    if (shown === one.shown) continue
    await db.updateTable('owner_names').set({ shown }).where('owner', '=', one.owner).execute()
    await db.updateTable('leases').set({ owner_name: shown }).where('owner', '=', one.owner).execute()
  }
}

export const ownerNameOf = async ({ db }: Session, owner: string): Promise<string | null> => {
  if (!mayBePerson(owner)) return null
  const row = await db.selectFrom('owner_names').select('shown').where('owner', '=', owner).executeTakeFirst()
  return row?.shown ?? null
}

/** Adds `ownerName` to the rows whose owner has one. */
export const withOwnerNames = async <Row extends { owner: string | null }>(
  { db }: Session,
  rows: Row[],
): Promise<(Row & { ownerName?: string })[]> => {
  if (!rows.some(({ owner }) => mayBePerson(owner))) return rows
  const names = new Map((await db.selectFrom('owner_names').selectAll().execute()).map(({ owner, shown }) => [owner, shown]))
  return rows.map((row) => {
    const ownerName = names.get(row.owner ?? '')
    return ownerName === undefined ? row : { ...row, ownerName }
  })
}

/** A subquery for the owners that a filter means: the owner itself, and everyone who has it as a name. */
export const ownersCalled = (filter: string): RawBuilder<{ owner: string }> =>
  sql`select cast(${filter} as text) as owner union select owner from owner_names where name = ${filter} or shown = ${filter}`

export const listOwnersCalled = async ({ db }: Session, filter: string): Promise<string[]> =>
  (await ownersCalled(filter).execute(db)).rows.map(({ owner }) => owner)
