/** Every ref ever issued. Rows are added and closed, never deleted (I2). */
import { sql, type Selectable } from 'kysely'
import { among } from './bulk.ts'
import type { Ref } from '../model/ids.ts'
import type { LedgerTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'

export type LedgerRow = Selectable<LedgerTable>

export const ledgerByRef = (session: Session, ref: string): Promise<LedgerRow | undefined> =>
  session.db
    .selectFrom('ledger')
    .selectAll()
    .where('ref', '=', ref as Ref)
    .executeTakeFirst()

/** Call this in the transaction that ends the owner, for any reason. An earlier closing time is kept. */
export const closeOwners = async (tx: Tx, refs: readonly Ref[]): Promise<void> => {
  if (refs.length === 0) return
  await tx.db
    .updateTable('ledger')
    .set({ owner_closed_at: tx.now })
    .where(sql<boolean>`ref in ${among(tx, refs)}`)
    // With `is null`, PostgreSQL would scan an index of the whole ledger.
    .where(sql<boolean>`coalesce(owner_closed_at, -1) = -1`)
    .execute()
}
