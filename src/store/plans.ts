/** Deletion plans and their states. */
import { sql, type Selectable } from 'kysely'
import { among, forUpdate } from './bulk.ts'
import type { PlansTable } from './schema/sweeps.ts'
import type { Session, Tx } from './store.ts'

export type PlanRow = Selectable<PlansTable>

export const planById = (session: Session, id: string): Promise<PlanRow | undefined> =>
  session.db.selectFrom('plans').selectAll().where('id', '=', id).executeTakeFirst()

/** Operators may give only the first characters of a plan's hash. */
export const plansByPrefix = (session: Session, prefix: string, limit: number): Promise<PlanRow[]> =>
  session.db.selectFrom('plans').selectAll().where('id', 'like', `${prefix}%`).orderBy('id').limit(limit).execute()

export const lockPlan = (tx: Tx, id: string): Promise<PlanRow | undefined> =>
  forUpdate(tx, tx.db.selectFrom('plans').selectAll().where('id', '=', id)).executeTakeFirst()

export interface PlanFilter {
  project: string | null
  backend: string | null
  state: PlanRow['state'] | null
  /** Only plans that are waiting or approved, or have one of these ids. */
  openOr?: readonly string[]
  limit: number
}

/** Newest first. */
export const listPlans = (session: Session, filter: PlanFilter): Promise<PlanRow[]> =>
  session.db
    .selectFrom('plans')
    .selectAll()
    .$if(filter.project !== null, (query) => query.where('project', '=', filter.project as string))
    .$if(filter.backend !== null, (query) => query.where('backend', '=', filter.backend as string))
    .$if(filter.state !== null, (query) => query.where('state', '=', filter.state as PlanRow['state']))
    .$if(filter.openOr !== undefined, (query) =>
      query.where(sql<boolean>`(state in ('waiting', 'approved') or id in ${among(session, filter.openOr ?? [])})`),
    )
    .orderBy('seen_at', 'desc')
    .orderBy('id')
    .limit(filter.limit)
    .execute()

/** A backend's approved plans that are not settled yet, oldest approval first. */
export const approvedPlans = (session: Session, project: string, backend: string): Promise<PlanRow[]> =>
  session.db
    .selectFrom('plans')
    .selectAll()
    .where('project', '=', project)
    .where('backend', '=', backend)
    .where('state', '=', 'approved')
    .orderBy('approved_at')
    .orderBy('id')
    .execute()

/** An identical plan reuses its row. A settled one waits again, and an approved one stays approved. */
export const savePlan = async (tx: Tx, row: Omit<PlanRow, 'made_at' | 'seen_at'>): Promise<void> => {
  const before = await lockPlan(tx, row.id)
  if (before?.state === 'approved') return
  if (before?.state === 'waiting') {
    await tx.db.updateTable('plans').set({ seen_at: tx.now, entries: row.entries, why: row.why }).where('id', '=', row.id).execute()
    return
  }
  const fresh = { ...row, made_at: tx.now, seen_at: tx.now }
  await tx.db
    .insertInto('plans')
    .values(fresh)
    .onConflict((conflict) => conflict.column('id').doUpdateSet(fresh))
    .execute()
}

/** Deletes old plans that were never approved. */
export const dropOldPlans = async (tx: Tx, project: string, backend: string, before: number): Promise<void> => {
  await tx.db
    .deleteFrom('plans')
    .where('project', '=', project)
    .where('backend', '=', backend)
    .where('state', 'in', ['waiting', 'dropped'])
    .where('approved_by', 'is', null)
    .where('seen_at', '<', before)
    .execute()
}
