/**
 * The circuit breakers of accounts whose listings fail, shared by their backends and all replicas. No row: closed, with no recent failure.
 */
import type { Selectable } from 'kysely'
import { forUpdate } from './bulk.ts'
import type { CircuitsTable } from './schema/sweeps.ts'
import type { ScopeId } from '../model/ids.ts'
import type { Session, Tx } from './store.ts'

export type CircuitRow = Selectable<CircuitsTable>

const selectCircuit = (session: Session, provider: string, scope: string) =>
  session.db
    .selectFrom('circuits')
    .selectAll()
    .where('provider', '=', provider)
    .where('scope', '=', scope as ScopeId)

export const circuitOf = (session: Session, provider: string, scope: string): Promise<CircuitRow | undefined> =>
  selectCircuit(session, provider, scope).executeTakeFirst()

/** Locked for this transaction: two backends of an account may fail at once. */
export const lockCircuit = (tx: Tx, provider: string, scope: string): Promise<CircuitRow | undefined> =>
  forUpdate(tx, selectCircuit(tx, provider, scope)).executeTakeFirst()

export const saveCircuit = async (tx: Tx, row: CircuitRow): Promise<void> => {
  const { provider, scope, ...values } = row
  await tx.db
    .insertInto('circuits')
    .values(row)
    .onConflict((conflict) => conflict.columns(['provider', 'scope']).doUpdateSet(values))
    .execute()
}

/** Called after a successful listing. */
export const closeCircuit = async (tx: Tx, provider: string, scope: string): Promise<void> => {
  await tx.db
    .deleteFrom('circuits')
    .where('provider', '=', provider)
    .where('scope', '=', scope as ScopeId)
    .execute()
}

export const listCircuits = (session: Session): Promise<CircuitRow[]> =>
  session.db.selectFrom('circuits').selectAll().orderBy('provider').orderBy('scope').execute()
