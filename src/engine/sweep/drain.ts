/** A deleted backend is swept until it has no managed resources. Its row and secrets are then deleted. */
import { sql } from 'kysely'
import { completeCell } from '../../model/sweep/inventory.ts'
import { lateSurfaceMs } from '../../model/sweep/index.ts'
import { readInstallation } from '../../store/installation.ts'
import type { Tx } from '../../store/store.ts'
import type { SweepWork } from './load.ts'
import type { Inspected } from './inspected.ts'

/** Whether a complete listing shows that a deleted backend has no managed resources. */
export const isDrained = (work: SweepWork, inspected: Inspected): boolean =>
  work.backend.deleted_at !== null &&
  inspected.mayBeManaged === 0 &&
  inspected.expected === 0 &&
  [...inspected.rechecks.values()].every((one) => one === null) &&
  inspected.inventory.cells.every((cell) => completeCell(inspected.inventory, cell.location, cell.kind) !== null)

/**
 * A listing is not enough: open creates, lookups and removals need the backend's configuration, and a recently closed attempt may still
 * produce a resource.
 */
export const nothingOpen = async (tx: Tx, work: SweepWork): Promise<boolean> => {
  const { project, name: backend } = work.backend
  // Ignore records that a fork left to another installation.
  const from = (await readInstallation(tx))?.held_since ?? 0
  const since = tx.now - lateSurfaceMs - work.marginMs
  const any = (rows: ReturnType<typeof sql>) => sql<number>`case when exists (select 1 from ${rows}) then 1 else 0 end`
  const ofBackend = sql`project = ${project} and backend = ${backend}`
  const query = sql<{ open: number }>`select
    ${any(sql`instances where ${ofBackend} and state <> 'terminated' and created_at >= ${from}`)}
    + ${any(sql`removals where ${ofBackend} and state not in ('gone', 'closed') and opened_at >= ${from}`)}
    + ${any(sql`attempts where ${ofBackend} and opened_at >= ${from} and (outcome = 'open' or (called_at is not null and ended_at > ${since}))`)} as open`
  return Number((await query.execute(tx.db)).rows[0]?.open) === 0
}
