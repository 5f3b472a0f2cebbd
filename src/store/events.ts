/**
 * The event feed. Events are written in the transaction of the change that they report, and numbered after the commit. A follower that has
 * read up to a number has therefore missed nothing below it.
 */
import { sql } from 'kysely'
import { insertEach, rowsIn } from './bulk.ts'
import type { Session, Store, Tx } from './store.ts'
import type { EventRow, EventTargetRow, NewEvent } from './event-rows.ts'

/** "leaseevt" in ASCII, for PostgreSQL's advisory lock: one publisher at a time. */
const publisherLock = '7810765853811144308'
const batch = 500

export const appendEvents = async (tx: Tx, all: readonly NewEvent[]): Promise<void> => {
  tx.feed?.written(all)
  const events = tx.feed ? all.filter((event) => tx.feed?.stores(event.code)) : all
  if (events.length === 0) return
  await insertEach(
    tx,
    'events',
    events.map(({ targets: _, payload, ...event }) => ({ ...event, payload: JSON.stringify(payload), seq: null, at: tx.now })),
  )
  await insertEach(
    tx,
    'event_targets',
    events.flatMap((event) => event.targets.map((target) => ({ ...target, event_id: event.id }))),
  )
}

/** Excludes concurrent numbering and expiry of events. */
const alone = async (tx: Tx): Promise<void> => {
  if (tx.dialect === 'postgresql') await sql.raw(`select pg_advisory_xact_lock(${publisherLock})`).execute(tx.db)
}

const publish = async (store: Store): Promise<void> => {
  const waiting = await store.read((session) =>
    session.db.selectFrom('events').select('id').where('seq', 'is', null).limit(batch).execute(),
  )
  if (waiting.length === 0) return
  await store.write(async (tx) => {
    await alone(tx)
    await sql`update events set seq = v.seq from
      (select id, row_number() over (order by at, id) + (select coalesce(max(seq), 0) from events) as seq from
        (select id, at from events where seq is null order by at, id limit ${batch}) as waiting) as v
      where events.id = v.id`.execute(tx.db)
  })
  if (waiting.length === batch) await publish(store)
}

export interface EventFilter {
  project: string | null
  /** Only events after this number. */
  after: number
  /** Only events before this number, the newest of them; still oldest first. */
  before?: number
  limit: number
  /** An id or a name of a target; owners that no longer exist included. */
  target: string | null
  /** The ids of further targets. */
  aliases?: readonly string[]
  codes?: readonly string[]
}

/** The targets under which events name the resource with this cloud id: its box and lease, or the key of an open finding. */
export const aliasesOf = async ({ db }: Session, nativeId: string): Promise<string[]> => {
  const boxes = await db
    .selectFrom('attempts')
    .innerJoin('instances', (join) =>
      join.onRef('instances.id', '=', 'attempts.instance_id').onRef('instances.attempt_id', '=', 'attempts.id'),
    )
    .select(['instances.id', 'instances.lease_id'])
    .where('attempts.native_id', '=', nativeId)
    // The condition of the index `attempts_native`.
    .where('attempts.native_id', '<>', sql.lit(''))
    .limit(20)
    .execute()
  const suffix = `%/${nativeId.replace(/[!%_]/g, '!$&')}`
  const reported = sql<{ target_id: string }>`select distinct target_id from findings
    where target_type = 'resource' and target_id like ${suffix} escape '!' limit 20`
  const { rows } = await reported.execute(db)
  return [...boxes.flatMap(({ id, lease_id: lease }) => (lease === null ? [id] : [id, lease])), ...rows.map((row) => row.target_id)]
}

export const readEvents = async (store: Store, filter: EventFilter): Promise<{ event: EventRow; targets: EventTargetRow[] }[]> => {
  await publish(store)
  return store.read(async (session) => {
    const { before } = filter
    // As an expression, the project leaves SQLite the index of the codes, which may be rare in it.
    const project = filter.codes === undefined ? sql.ref('project') : sql`project || ''`
    const found = await session.db
      .selectFrom('events')
      .selectAll()
      .where('seq', '>', filter.after)
      .$if(before !== undefined, (query) => query.where('seq', '<', before as number))
      .$if(filter.project !== null, (query) => query.where(project, '=', filter.project))
      .$if(filter.codes !== undefined, (query) => query.where('code', 'in', filter.codes as string[]))
      .$if(filter.target !== null, (query) =>
        query.where('id', 'in', (sub) =>
          sub
            .selectFrom('event_targets')
            .select('event_id')
            .where((where) =>
              where.or([
                where('event_targets.id', 'in', [filter.target as string, ...(filter.aliases ?? [])]),
                where('event_targets.name', '=', filter.target as string),
              ]),
            ),
        ),
      )
      .orderBy('seq', before === undefined ? 'asc' : 'desc')
      .limit(filter.limit)
      .execute()
    const events = before === undefined ? found : found.toReversed()
    const targets =
      events.length === 0
        ? []
        : await session.db
            .selectFrom('event_targets')
            .selectAll()
            .where(
              'event_id',
              'in',
              events.map((event) => event.id),
            )
            .execute()
    const byEvent = Map.groupBy(targets, (target) => target.event_id)
    return events.map((event) => ({ event, targets: byEvent.get(event.id) ?? [] }))
  })
}

const newestSeq = async (session: Session): Promise<number | null> => {
  const query = session.db.selectFrom('events').select((s) => s.fn.max('seq').as('seq'))
  return (await query.executeTakeFirst())?.seq ?? null
}

/** The highest sequence number, where a follower starts that wants only future events. */
export const newestEvent = async (store: Store): Promise<number> => {
  await publish(store)
  return Number((await store.read(newestSeq)) ?? 0)
}

const expiringPage = 1000

/**
 * Deletes one page of the events from before `cutoff` (ms). Ids are in time order, so events that are kept are scanned only once. The
 * newest numbered event always stays: numbering continues from it, and followers would otherwise miss new events.
 * @param after the last id of the previous page; '': start at the beginning
 * @param goes whether events with this code may be deleted
 * @returns the last id of this page; null: there are no more old events
 */
export const expireEventsAfter = async (
  store: Store,
  after: string,
  cutoff: number,
  mayDelete: (code: string) => boolean,
): Promise<string | null> => {
  const end = `ev_${Math.max(0, cutoff).toString(16).padStart(12, '0')}`
  const page = await store.read((session) =>
    session.db
      .selectFrom('events')
      .select(['id', 'code', 'at'])
      .where('id', '>', after)
      .where('id', '<', end)
      .orderBy('id')
      .limit(expiringPage)
      .execute(),
  )
  const last = page.at(-1)
  if (!last) return null
  const ids = page.filter((row) => row.at < cutoff && mayDelete(row.code)).map((row) => row.id)
  if (ids.length === 0) return last.id
  await store.write(async (tx) => {
    await alone(tx)
    const newest = await newestSeq(tx)
    const going = (await rowsIn(tx, 'events', 'id', ids)).filter((row) => row.seq === null || row.seq !== newest).map((row) => row.id)
    if (going.length === 0) return
    await tx.db.deleteFrom('event_targets').where('event_id', 'in', going).execute()
    await tx.db.deleteFrom('events').where('id', 'in', going).execute()
  })
  return last.id
}

export const lastEventAbout = ({ db }: Session, targetId: string, code: string): Promise<EventRow | undefined> =>
  db
    .selectFrom('event_targets')
    .innerJoin('events', 'events.id', 'event_targets.event_id')
    .selectAll('events')
    .where('event_targets.id', '=', targetId)
    .where(sql`events.code || ''`, '=', code)
    .orderBy('events.at', 'desc')
    .orderBy('events.id', 'desc')
    .executeTakeFirst()
