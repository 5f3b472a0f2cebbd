import type { Selectable } from 'kysely'
import { forUpdate } from './bulk.ts'
import type { ScopesTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'

export type ScopeRow = Selectable<ScopesTable>

/** Inserts the scope unless it exists. */
export const rememberScope = async (tx: Tx, row: Omit<ScopeRow, 'first_seen_at'>): Promise<void> => {
  await tx.db
    .insertInto('scopes')
    .values({ ...row, first_seen_at: tx.now })
    .onConflict((conflict) => conflict.doNothing())
    .execute()
}

/** Serializes transactions per scope. */
export const lockScope = async (tx: Tx, name: string): Promise<void> => {
  await forUpdate(
    tx,
    tx.db
      .selectFrom('scopes')
      .select('name')
      .where('name', '=', name as ScopeRow['name']),
  ).execute()
}

export const findScope = (session: Session, name: string): Promise<ScopeRow | undefined> =>
  session.db
    .selectFrom('scopes')
    .selectAll()
    .where('name', '=', name as ScopeRow['name'])
    .executeTakeFirst()
