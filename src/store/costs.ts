/** Stored prices, and their sums. */
import { sql, type RawBuilder } from 'kysely'
import { toMicros, type PricedTime } from '../model/cost.ts'
import type { AttemptId, ScopeId } from '../model/ids.ts'
import type { Price } from '../model/wire/index.ts'
import type { AttemptRow } from './attempts.ts'
import { among } from './bulk.ts'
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

export const inProject = (alias: string, project: string | null): RawBuilder<unknown> =>
  project === null ? sql`1 = 1` : sql`${sql.ref(`${alias}.project`)} = ${project}`

export interface HourlySum {
  currency: string | null
  count: number
  micros: number
}

export const orphanSums = async ({ db }: Session, project: string | null): Promise<(HourlySum & { dismissed: number })[]> => {
  const query = sql<HourlySum & { dismissed: number }>`select a.price_currency as currency,
      case when f.dismissed_at is null then 0 else 1 end as dismissed, count(*) as count, cast(coalesce(sum(a.price_micros), 0) as bigint) as micros
    from findings f left join attempts a on a.id = f.attempt_id and f.has_machine = 1
    where f.state = 'open' and f.code in ('orphan', 'protected') and ${inProject('f', project)}
    group by 1, 2`
  return (await query.execute(db)).rows
}

/** Those of these resource keys whose orphan finding is open, but dismissed. */
export const dismissedOrphans = async (session: Session, targets: readonly string[]): Promise<string[]> => {
  if (targets.length === 0) return []
  const query = sql<{ target_id: string }>`select target_id from findings where state = 'open' and code in ('orphan', 'protected')
    and target_type = 'resource' and target_id in ${among(session, targets)} and dismissed_at is not null`
  return (await query.execute(session.db)).rows.map((row) => row.target_id)
}

/** Ends the charge of an attempt's machine. @param at null: the machine has reappeared */
export const setMachineEnd = async (tx: Tx, attemptId: AttemptId, at: number | null): Promise<void> => {
  await tx.db
    .updateTable('attempts')
    .set({ machine_ended_at: at === null ? null : Math.min(at, tx.now) })
    .where('id', '=', attemptId)
    .where('outcome', '=', 'bound')
    .$if(at !== null, (query) => query.where('machine_ended_at', 'is', null))
    .execute()
}

export const endOrphanCharges = async (tx: Tx, scope: ScopeId, immutableIds: readonly string[], at: number): Promise<void> => {
  if (immutableIds.length === 0) return
  await tx.db
    .updateTable('orphan_charges')
    .set({ ended_at: Math.min(at, tx.now) })
    .where('scope', '=', scope)
    .where(sql<boolean>`immutable_id in ${among(tx, immutableIds)}`)
    .where('ended_at', 'is', null)
    .execute()
}

/**
 * Machine time by project, owner, price and period. A machine counts from its create call until its end. A fleet's machine counts for the
 * fleet, and the time of each of its leases is then moved from the fleet to the lease's owner. Compaction keeps only the last
 * owner, who then gets all of the machine's time.
 * @param bounds the start of each period and the end of the last, ascending
 * @param by also group by the value of this label of the lease
 */
export const machineTimes = async (
  session: Session,
  project: string | null,
  bounds: readonly number[],
  by?: string,
): Promise<PricedTime[]> => {
  const [greatest, least] = session.dialect === 'sqlite' ? [sql`max`, sql`min`] : [sql`greatest`, sql`least`]
  const times = bounds.map((ms) => sql`cast(${ms} as bigint)`)
  const [start, end] = [times[0], times.at(-1)]
  const periods = sql.join(times.slice(1).map((until, index) => sql`(${times[index]}, ${until})`))
  const called = sql`coalesce(a.called_at, a.opened_at)`
  const span = (since: RawBuilder<unknown>, ...ends: string[]): RawBuilder<unknown> =>
    sql`a.price_currency as currency, a.price_micros as micros, ${since} as since,
      ${least}(${end}, ${sql.join(ends.map((column) => sql`coalesce(${sql.ref(column)}, ${end})`))}) as till`
  const existed = sql`${inProject('i', project)} and i.created_at < ${end} and (i.terminated_at is null or i.terminated_at > ${start})`
  // A replaced machine counts while it exists, and afterwards if its end was recorded, which older versions did not do.
  // If its removal was closed, it counts until then, and later only as an orphan.
  const replaced = sql`a.native_id is not null
    and (a.outcome = 'bound' or a.machine_ended_at is not null or a.id in (select attempt_id from closed))`
  const valueOf = (key: string): RawBuilder<unknown> =>
    session.dialect === 'sqlite' ? sql`(select value from json_each(s.labels) where key = ${key})` : sql`s.labels::json ->> ${key}`
  const label = by === undefined ? sql`cast(null as text)` : valueOf(by)
  const query = sql<PricedTime>`with periods (since, till) as (values ${periods}), closed as (
      select attempt_id, min(closed_at) as closed_at from removals where state = 'closed' and cause = 'leftover' group by attempt_id
    ), leased as (
      select i.project, i.fleet, s.owner, ${label} as label,
        ${span(sql`${greatest}(s.created_at, ${called})`, 's.ended_at', 'i.terminated_at', 'a.machine_ended_at')}
      from leases s join instances i on i.id = s.instance_id join attempts a on a.id = i.attempt_id
      where s.fleet is not null and i.fleet is not null and ${existed}
    ), spans as (
      select i.project, coalesce('fleet:' || i.fleet, s.owner) as owner, case when i.fleet is null then ${label} end as label,
        ${span(called, 'i.terminated_at', 'a.machine_ended_at', 'closed.closed_at')}, 1 as factor
      from instances i join attempts a on a.instance_id = i.id and (a.id = i.attempt_id or ${replaced})
        left join closed on closed.attempt_id = a.id left join leases s on s.id = i.lease_id where ${existed}
      union all select project, owner, label, currency, micros, since, till, 1 from leased
      union all select project, 'fleet:' || fleet, null, currency, micros, since, till, -1 from leased
      union all select c.project, c.owner, null, ${span(called, 'c.ended_at', 'a.machine_ended_at', 'closed.closed_at')}, 1
      from compacted c join attempts a on a.ref = c.ref and (${replaced} or a.id = (
        select n.id from attempts n where n.ref = c.ref and n.native_id is not null order by n.number desc limit 1))
        left join closed on closed.attempt_id = a.id
      where c.ended_at > ${start} and c.created_at < ${end} and ${inProject('c', project)}
      union all select o.project, o.owner, null, ${span(sql`o.started_at`, 'o.ended_at')}, 1
      from orphan_charges o join attempts a on a.id = o.attempt_id
      where (o.ended_at is null or o.ended_at > ${start}) and ${inProject('o', project)}
    )
    select * from (
      select project, owner, label, currency, micros, p.since as period,
        cast(sum(factor * (${least}(m.till, p.till) - ${greatest}(m.since, p.since))) as bigint) as ms
      from spans m cross join periods p where m.since < m.till and m.since < p.till and m.till > p.since
      group by project, owner, label, currency, micros, p.since
    ) sums where ms > 0 order by project, coalesce(owner, ''), coalesce(label, ''), period`
  return (await query.execute(session.db)).rows
}
