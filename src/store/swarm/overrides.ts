/** Operator overrides of the prune gate, at most one per application. */
import type { HoldOverride } from '../../model/swarm/stored.ts'
import type { Session, Tx } from '../store.ts'

/** @param until ms */
export const saveOverride = async (tx: Tx, controllerId: string, override: HoldOverride, until: number): Promise<void> => {
  const values = { body: JSON.stringify(override), until_at: until }
  await tx.db
    .insertInto('prune_overrides')
    .values({ ...values, controller_id: controllerId, application: override.application })
    .onConflict((conflict) => conflict.columns(['controller_id', 'application']).doUpdateSet(values))
    .execute()
}

export const activeOverrides = async (session: Session, controllerId: string, now: number): Promise<HoldOverride[]> => {
  const query = session.db.selectFrom('prune_overrides').select('body').where('controller_id', '=', controllerId)
  return (await query.where('until_at', '>', now).execute()).map((row) => JSON.parse(row.body) as HoldOverride)
}

/** An override ends once its application has been planned. A later block needs a new one, even if it looks the same. */
export const endOverrides = async (tx: Tx, controllerId: string, applications: readonly string[]): Promise<void> => {
  await tx.db.deleteFrom('prune_overrides').where('controller_id', '=', controllerId).where('application', 'in', applications).execute()
}
