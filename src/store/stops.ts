/** Stops block removals while this database may be a copy. `readObstacles` reads them with holds and freezes. */
import type { Selectable } from 'kysely'
import type { StopsTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'

export type StopRow = Selectable<StopsTable>
export const everywhere = '*'

export const listStops = (session: Session): Promise<StopRow[]> => session.db.selectFrom('stops').selectAll().orderBy('scope').execute()

/** Another machine's clock may have been ahead, so a stop starts no earlier than the newest attempt. */
const newestMade = async (tx: Tx): Promise<number> => {
  const { newest } = await tx.db
    .selectFrom('attempts')
    .select((select) => select.fn.max('opened_at').as('newest'))
    .executeTakeFirstOrThrow()
  return Math.max(tx.now, newest ?? 0)
}

/** The database was copied or restored again during a stop, so the refs issued since then are in doubt too. */
export const renewStops = async (tx: Tx, evidence: string): Promise<void> => {
  await tx.db
    .updateTable('stops')
    .set({ since_at: await newestMade(tx) })
    .execute()
  await tx.db.updateTable('stops').set({ evidence }).where('scope', '=', everywhere).execute()
}

/**
 * A stop in one scope dates from the global stop, if there is one: both are signs of the same copy.
 * @returns false if the scope is already stopped; then only a newer epoch is recorded
 */
export const addStop = async (tx: Tx, row: Omit<StopRow, 'since_at'>): Promise<boolean> => {
  const stops = await listStops(tx)
  const global = stops.find(({ scope }) => scope === everywhere)
  const since = async (): Promise<number> => global?.since_at ?? (await newestMade(tx))
  const existing = stops.find(({ scope }) => scope === row.scope)
  if (existing === undefined) {
    const result = await tx.db
      .insertInto('stops')
      .values({ ...row, since_at: await since() })
      .onConflict((conflict) => conflict.doNothing())
      .executeTakeFirst()
    return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
  }
  if (row.epoch !== null && row.epoch > (existing.epoch ?? -1))
    await tx.db
      .updateTable('stops')
      .set({ epoch: row.epoch, since_at: await since() })
      .where('scope', '=', row.scope)
      .execute()
  return false
}

/** @returns the stops that were ended */
export const endStops = async (tx: Tx): Promise<StopRow[]> => {
  const existing = await listStops(tx)
  await tx.db.deleteFrom('stops').execute()
  return existing
}
