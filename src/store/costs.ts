/** Stored prices, and their sums. */
import { sql, type RawBuilder } from 'kysely'
import { toMicros, type PricedTime } from '../model/cost.ts'
import type { AttemptId } from '../model/ids.ts'
import type { Price } from '../model/wire/index.ts'
import type { AttemptRow } from './attempts.ts'
import type { Session, Tx } from './store.ts'

export type Unpriced = Pick<AttemptRow, 'id' | 'project' | 'backend' | 'location' | 'choice' | 'host' | 'rejection'>

/** An open attempt has no placement before its first call. */
export const attemptsToPrice = (session: Session, now: number, limit: number): Promise<Unpriced[]> =>
  session.db
    .selectFrom('attempts')
    .select(['id', 'project', 'backend', 'location', 'choice', 'host', 'rejection'])
    .where('price_due_at', '<=', now)
    .where((eb) => eb.or([eb('outcome', '<>', 'open'), eb('called_at', 'is not', null)]))
    .orderBy('price_due_at')
    .limit(limit)
    .execute()

/** Skips rows that another transaction has locked, so that pricing cannot deadlock with a create or a deletion. They stay due. */
const unlocked = ({ dialect }: Tx, condition: RawBuilder<unknown>): RawBuilder<boolean> =>
  sql`id in (select id from attempts where price_micros is null and ${condition} ${sql.raw(dialect === 'sqlite' ? '' : 'for update skip locked')})`

/** A stored price is never replaced. @param retryAt null: do not retry */
export const savePrice = async (tx: Tx, ids: readonly AttemptId[], price: Price | null, retryAt: number | null): Promise<void> => {
  const columns = price && { price_micros: toMicros(price.perHour), price_currency: price.currency, price_source: price.source }
  await tx.db
    .updateTable('attempts')
    .set({ ...columns, price_due_at: retryAt })
    .where(unlocked(tx, sql`id in (${sql.join(ids)})`))
    .execute()
}

/** Makes the unpriced attempts of a backend due again. */
export const priceAgain = async (tx: Tx, project: string, backend: string): Promise<void> => {
  await tx.db
    .updateTable('attempts')
    .set({ price_due_at: 0 })
    .where(unlocked(tx, sql`backend = ${backend} and project = ${project}`))
    .execute()
}

const inProject = (alias: string, project: string | null): RawBuilder<unknown> =>
  project === null ? sql`1 = 1` : sql`${sql.ref(`${alias}.project`)} = ${project}`

export interface HourlySum {
  currency: string | null
  count: number
  micros: number
}

const hourlySums = async ({ db }: Session, from: RawBuilder<unknown>): Promise<HourlySum[]> => {
  const query = sql<HourlySum>`select a.price_currency as currency, count(*) as count,
    cast(coalesce(sum(a.price_micros), 0) as bigint) as micros from ${from} group by a.price_currency`
  return (await query.execute(db)).rows
}

/** Each live lease has its own instance. The subquery makes SQLite read instances in the order of their ids, which is much faster. */
export const leaseSums = (session: Session, project: string | null): Promise<HourlySum[]> =>
  hourlySums(
    session,
    sql`instances i left join attempts a on a.id = i.attempt_id
      where i.id in (select s.instance_id from leases s where s.state in ('provisioning', 'active') and ${inProject('s', project)})`,
  )

export const orphanSums = (session: Session, project: string | null): Promise<HourlySum[]> =>
  hourlySums(
    session,
    sql`findings f left join attempts a on a.id = f.attempt_id and f.has_machine = 1
      where f.state = 'open' and f.code in ('orphan', 'protected') and f.dismissed_at is null and ${inProject('f', project)}`,
  )

/**
 * Machine time within a period, by project, owner and price. A machine counts from its create call until its verified deletion. A fleet's
 * machine counts for the fleet, and the time of each of its leases is then moved from the fleet to the lease's owner.
 */
export const machineTimes = async (session: Session, project: string | null, from: number, to: number): Promise<PricedTime[]> => {
  const [greatest, least] = session.dialect === 'sqlite' ? [sql`max`, sql`min`] : [sql`greatest`, sql`least`]
  const [start, end] = [sql`cast(${from} as bigint)`, sql`cast(${to} as bigint)`]
  const called = sql`coalesce(a.called_at, a.opened_at)`
  const span = (since: RawBuilder<unknown>, until: RawBuilder<unknown>): RawBuilder<unknown> =>
    sql`a.price_currency as currency, a.price_micros as micros,
      ${greatest}(0, ${least}(coalesce(${until}, ${end}), ${end}) - ${greatest}(${since}, ${start})) as ms`
  const existed = sql`${inProject('i', project)} and i.created_at < ${end} and (i.terminated_at is null or i.terminated_at > ${start})`
  const query = sql<PricedTime>`with leased as (
      select i.project, i.fleet, s.owner,
        ${span(sql`${greatest}(s.created_at, ${called})`, sql`${least}(coalesce(s.ended_at, ${end}), coalesce(i.terminated_at, ${end}))`)}
      from leases s join instances i on i.id = s.instance_id join attempts a on a.id = i.attempt_id
      where s.fleet is not null and i.fleet is not null and ${existed}
    ), spans as (
      select i.project, coalesce('fleet:' || i.fleet, s.owner) as owner, ${span(called, sql`i.terminated_at`)}
      from instances i join attempts a on a.id = i.attempt_id left join leases s on s.id = i.lease_id where ${existed}
      union all select project, owner, currency, micros, ms from leased
      union all select project, 'fleet:' || fleet, currency, micros, -ms from leased
      union all select c.project, c.owner, ${span(called, sql`c.ended_at`)}
      from compacted c join attempts a on a.id = (
        select n.id from attempts n where n.ref = c.ref and n.native_id is not null order by n.number desc limit 1)
      where c.ended_at > ${start} and c.created_at < ${end} and ${inProject('c', project)}
    )
    select project, owner, currency, micros, cast(sum(ms) as bigint) as ms from spans
    group by project, owner, currency, micros having sum(ms) > 0 order by project, coalesce(owner, '')`
  return (await query.execute(session.db)).rows
}
