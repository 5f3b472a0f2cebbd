/** The installation's row: its id, the secret from which lease tokens are derived, and its history. */
import type { Selectable, Updateable } from 'kysely'
import { forUpdate } from './bulk.ts'
import type { InstallationTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'

export type InstallationRow = Selectable<InstallationTable>

export const readInstallation = (session: Session): Promise<InstallationRow | undefined> =>
  session.db.selectFrom('installation').selectAll().where('id', '=', 1).executeTakeFirst()

/** The former installation that owns a record created at `at` (ms); null if this installation owns it. */
export const leftByFork = (own: Pick<InstallationRow, 'former' | 'held_since'> | undefined, at: number): string | null =>
  own === undefined || at >= own.held_since ? null : ((JSON.parse(own.former) as string[]).at(-1) ?? null)

/** Lock the row to change it, or to keep it from changing. */
export const lockInstallation = async (tx: Tx): Promise<InstallationRow> => {
  const row = await forUpdate(tx, tx.db.selectFrom('installation').selectAll().where('id', '=', 1)).executeTakeFirst()
  if (!row) throw new Error('the database has no installation record')
  return row
}

/** Takes a shared lock, so that the row cannot change before this transaction commits. */
export const pinInstallation = async (tx: Tx): Promise<InstallationRow | undefined> => {
  const query = tx.db.selectFrom('installation').selectAll().where('id', '=', 1)
  return (tx.dialect === 'postgresql' ? query.forShare() : query).executeTakeFirst()
}

/** The first insert wins, and all callers return that row. */
export const ensureInstallation = async (tx: Tx, fresh: Pick<InstallationRow, 'installation_id' | 'secret'>): Promise<InstallationRow> => {
  await tx.db
    .insertInto('installation')
    .values({ id: 1, ...fresh, created_at: tx.now })
    .onConflict((conflict) => conflict.doNothing())
    .execute()
  return (await readInstallation(tx)) as InstallationRow
}

export const updateInstallation = async (tx: Tx, values: Updateable<InstallationTable>): Promise<void> => {
  await tx.db.updateTable('installation').set(values).where('id', '=', 1).execute()
}
