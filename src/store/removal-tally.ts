/** Counts removals without scanning all of them. Rows are never deleted and ids are in time order, so old rows are counted only once. */
import { sql } from 'kysely'
import { timeHex } from '../lib/ids.ts'
import { isInState } from './removals.ts'
import type { Session, Tx } from './store.ts'

/** Longer than any transaction that opens a removal. */
const settledMs = 3_600_000
const page = 2_000

const readTally = async ({ db }: Session): Promise<{ through: string; counts: Map<string, number> }> => {
  const row = await db.selectFrom('removal_tally').selectAll().executeTakeFirst()
  return { through: row?.through ?? '', counts: new Map(JSON.parse(row?.counts ?? '[]') as [string, number][]) }
}

/**
 * Counts one more page. Concurrent replicas may overwrite each other, because each writes a self-consistent tally.
 * @returns whether there may be more
 */
export const tallyRemovals = async (tx: Tx): Promise<boolean> => {
  const { through, counts } = await readTally(tx)
  const { rows } = await sql<{ id: string; project: string }>`select id, project from removals
    where id > ${through} and id < ${`rm_${timeHex(tx.now - settledMs)}`} order by id limit ${sql.lit(page)}`.execute(tx.db)
  const last = rows.at(-1)
  if (last === undefined) return false
  for (const { project } of rows) counts.set(project, (counts.get(project) ?? 0) + 1)
  const tally = { id: 1, through: last.id, counts: JSON.stringify([...counts]) }
  await tx.db
    .insertInto('removal_tally')
    .values(tally)
    .onConflict((conflict) => conflict.column('id').doUpdateSet(tally))
    .execute()
  return rows.length === page
}

/** Counts by state, sorted by name and without zeros. @param project null: all projects */
export const countRemovals = async (session: Session, project: string | null): Promise<Record<string, number>> => {
  const { through, counts } = await readTally(session)
  const mine = project === null ? sql`` : sql`and project = ${project}`
  // One statement, so that both parts see the same snapshot.
  const { rows } = await sql<{ state: string | null; n: number }>`
    select state, count(*) as n from removals where ${isInState('open', 'gave-up', 'closed')} ${mine} group by state
    union all select null, count(*) from removals where id > ${through} ${mine}`.execute(session.db)
  const tallied = project === null ? [...counts.values()].reduce((sum, n) => sum + n, 0) : (counts.get(project) ?? 0)
  const gone = rows.reduce((sum, { state, n }) => (state === null ? sum + n : sum - n), tallied)
  const byState = rows.map(({ state, n }): [string, number] => (state === null ? ['gone', gone] : [state, n]))
  return Object.fromEntries(byState.filter(([, n]) => n > 0).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}
