/** Counts by hour. `since` and each map's keys are the starts of hours. */
import { sql, type RawBuilder } from 'kysely'
import type { Session } from './store.ts'

export const hourMs = 3_600_000

/** The expression of the indexes `leases_hours` and `removals_hours`. */
const hourOf = (column: string) => sql<number>`${sql.ref(column)} / ${sql.lit(hourMs)}`

/** With a plain `project = ?`, SQLite would prefer the index of the project, and read each row. */
export const isCountedFor = (project: string): RawBuilder<boolean> => sql`project || '' = ${project}`

export const leasesByHour = async ({ db }: Session, project: string | null, since: number): Promise<Map<number, number>> => {
  const rows = await db
    .selectFrom('leases')
    .select([hourOf('created_at').as('hour'), db.fn.countAll().as('count')])
    .where(hourOf('created_at'), '>=', since / hourMs)
    .$if(project !== null, (query) => query.where(isCountedFor(project as string)))
    .groupBy('hour')
    .execute()
  return new Map(rows.map(({ hour, count }) => [Number(hour) * hourMs, Number(count)]))
}

export interface Deletions {
  count: number
  meanMs: number
  longestMs: number
}

export const deletionsByHour = async ({ db }: Session, project: string | null, since: number): Promise<Map<number, Deletions>> => {
  const took = sql<number>`gone_at - opened_at`
  const rows = await db
    .selectFrom('removals')
    .select([hourOf('gone_at').as('hour'), db.fn.countAll().as('count'), db.fn.avg(took).as('mean'), db.fn.max(took).as('longest')])
    .where('gone_at', 'is not', null)
    .where(hourOf('gone_at'), '>=', since / hourMs)
    .$if(project !== null, (query) => query.where(isCountedFor(project as string)))
    .groupBy('hour')
    .execute()
  return new Map(
    rows.map((row) => [
      Number(row.hour) * hourMs,
      { count: Number(row.count), meanMs: Math.round(Number(row.mean)), longestMs: Number(row.longest) },
    ]),
  )
}
