/** What a project's live leases can still cost. The project's row keeps an upper bound, so that most creates need not read them. */
import { sql } from 'kysely'
import { hourMs, toMicros } from '../model/cost.ts'
import type { AttemptId } from '../model/ids.ts'
import type { Price } from '../model/wire/index.ts'
import type { Session, Tx } from './store.ts'

/** Until their TTLs, in millionths. @param period its start and end */
export const committedCost = async (
  session: Session,
  project: string,
  currency: string,
  [start, end]: readonly [number, number],
): Promise<number> => {
  const [greatest, least] = session.dialect === 'sqlite' ? [sql`max`, sql`min`] : [sql`greatest`, sql`least`]
  const query = sql<{ micros: number; ms: number }>`select micros, cast(sum(ms) as bigint) as ms from (
      select coalesce(a.price_micros, s.quote_micros) as micros,
        ${least}(s.created_at + cast(s.ttl_seconds as bigint) * 1000, cast(${end} as bigint))
          - ${greatest}(s.created_at, cast(${start} as bigint)) as ms
      from leases s join instances i on i.id = s.instance_id left join attempts a on a.id = i.attempt_id
      where s.project = ${project} and s.state in ('provisioning', 'active') and coalesce(a.price_currency, s.quote_currency) = ${currency}
    ) live where ms > 0 group by micros`
  const { rows } = await query.execute(session.db)
  return Math.round(rows.reduce((sum, { micros, ms }) => sum + (micros * ms) / hourMs, 0))
}

/** Makes the next create in a capped project count again. Call it before locking a lease, as a create does. */
export const forgetCommitted = async (tx: Tx, project: string): Promise<void> => {
  await tx.db
    .updateTable('projects')
    .set({ committed_micros: null })
    .where('name', '=', project)
    .where('cap_micros', 'is not', null)
    .execute()
}

/** Whether one of these attempts belongs to a lease that was counted at less than this price. */
export const isUnderquoted = async (session: Session, ids: readonly AttemptId[], price: Price): Promise<boolean> => {
  const query = sql`select 1 from attempts a join instances i on i.id = a.instance_id join leases s on s.id = i.lease_id
    where a.id in (${sql.join(ids)}) and (s.quote_currency is null or s.quote_currency <> ${price.currency} or s.quote_micros < ${toMicros(price.perHour)})
    limit 1`
  return (await query.execute(session.db)).rows.length > 0
}
