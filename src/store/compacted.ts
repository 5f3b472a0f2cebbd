/**
 * Replaces old instances and leases whose deletion is verified with a permanent summary row. The ledger, attempts, removals and audit log
 * are kept.
 */
import { sql } from 'kysely'
import type { Selectable } from 'kysely'
import type { InstanceId, LeaseId, Ref } from '../model/ids.ts'
import { rowsIn } from './bulk.ts'
import { lockInstances, type InstanceRow } from './instances.ts'
import { lockLeases, type LeaseRow } from './leases.ts'
import type { CompactedTable } from './schema/fleets.ts'
import type { Session, Tx } from './store.ts'

export type CompactedRow = Selectable<CompactedTable>

export const compactedByRef = (session: Session, ref: string): Promise<CompactedRow | undefined> =>
  session.db
    .selectFrom('compacted')
    .selectAll()
    .where('ref', '=', ref as Ref)
    .executeTakeFirst()

const columns = sql`ref, project, instance_id, lease_id, slug, owner, provider, backend, lease_state, created_at, ended_at, compacted_at`
const everyLease = sql<CompactedRow>`(select ${columns} from compacted union all select ${columns} from compacted_leases)`.as('ended')

export const compactedByLease = (session: Session, id: string): Promise<CompactedRow | undefined> =>
  session.db
    .selectFrom(everyLease)
    .selectAll()
    .where('lease_id', '=', id as LeaseId)
    .executeTakeFirst()

/** The newest of this slug. */
export const compactedBySlug = (session: Session, project: string | null, slug: string): Promise<CompactedRow | undefined> =>
  session.db
    .selectFrom(everyLease)
    .selectAll()
    .where('slug', '=', slug)
    .$if(project !== null, (query) => query.where('project', '=', project as string))
    .orderBy('created_at', 'desc')
    .limit(1)
    .executeTakeFirst()

/** The cursor after a page. */
export interface Cursor {
  /** ms */
  at: number
  id: string
}

const isActiveHold = (now: number) => sql`h.removed_at is null and (h.until_at is null or h.until_at > ${now})`

/**
 * An instance can be compacted if its deletion and all its removals are verified, and it has no live or retained lease, no open finding and
 * no attempt that may still produce a resource. It must also have no hold, because a hold refers to its target's row (I10).
 */
const isCompactable = (now: number) => sql`i.state = 'terminated' and i.gave_up_at is null
  and not exists (select 1 from removals r where r.instance_id = i.id and r.state <> 'gone')
  and not exists (select 1 from attempts a where a.ref = i.ref and a.outcome in ('open', 'abandoned'))
  and not exists (select 1 from findings f where f.ref = i.ref and f.state = 'open')
  and not exists (select 1 from leases s where s.id = i.lease_id and (s.state in ('provisioning', 'active') or s.due_at is not null))
  and not exists (select 1 from holds h where ${isActiveHold(now)}
    and ((h.target_type = 'lease' and h.target_id = i.lease_id) or (h.target_type = 'instance' and h.target_id = i.id)))`

const compactedOf = (instance: InstanceRow, lease: LeaseRow | undefined, now: number): CompactedRow => ({
  ref: instance.ref,
  project: instance.project,
  instance_id: instance.id,
  lease_id: lease?.id ?? null,
  slug: lease?.slug ?? instance.name,
  owner: lease?.owner ?? null,
  provider: instance.provider,
  backend: instance.backend,
  lease_state: lease?.state ?? null,
  created_at: instance.created_at,
  ended_at: Math.max(instance.terminated_at ?? 0, lease?.ended_at ?? 0),
  compacted_at: now,
})

const dropLeases = async (tx: Tx, rows: readonly Pick<CompactedRow, 'lease_id'>[]): Promise<void> => {
  const ids = rows.flatMap((row) => row.lease_id ?? [])
  if (ids.length === 0) return
  await tx.db.deleteFrom('create_requests').where('lease_id', 'in', ids).execute()
  await tx.db.deleteFrom('leases').where('id', 'in', ids).execute()
}

/**
 * Compacts one page of the leases that returned their box to its fleet before `cutoff` (ms). No instance refers to them, so `compact` never
 * reaches them.
 * @returns how many were compacted
 */
export const compactReturned = async (tx: Tx, cutoff: number, limit: number): Promise<number> => {
  const { rows } = await sql<Pick<CompactedRow, 'lease_id'>>`insert into compacted_leases (${columns})
    select g.ref, s.project, s.instance_id, s.id, s.slug, s.owner, s.provider, s.backend, s.state, s.created_at, s.ended_at, cast(${tx.now} as bigint)
    from leases s join ledger g on g.owner_id = s.instance_id
    where s.fleet is not null and s.ended_at is not null and s.ended_at < ${cutoff} and s.due_at is null
      and not exists (select 1 from instances i where i.lease_id = s.id)
      and not exists (select 1 from holds h where ${isActiveHold(tx.now)} and h.target_type = 'lease' and h.target_id = s.id)
    order by s.ended_at limit ${limit}
    on conflict do nothing returning lease_id`.execute(tx.db)
  await dropLeases(tx, rows)
  return rows.length
}

/** One page of the instances whose end is before `cutoff` (ms), the oldest first. */
export const readEnded = async (session: Session, cutoff: number, limit: number, after: Cursor): Promise<Cursor[]> => {
  const query = sql<Cursor>`select id, terminated_at as at from instances where terminated_at is not null and terminated_at < ${cutoff}
    and (terminated_at > ${after.at} or (terminated_at = ${after.at} and id > ${after.id})) order by terminated_at, id limit ${limit}`
  return (await query.execute(session.db)).rows
}

/**
 * Compacts those of these instances that qualify, with their leases. The ledger, attempts, removals and audit log remain, so that ownership
 * of a leftover can still be verified.
 */
export const compact = async (tx: Tx, ids: readonly string[]): Promise<number> => {
  const leaseIds = (await rowsIn(tx, 'instances', 'id', ids)).flatMap((row) => row.lease_id ?? [])
  const leases = new Map((await lockLeases(tx, leaseIds)).map((row) => [row.id, row]))
  const instances = new Map((await lockInstances(tx, ids as InstanceId[])).map((row) => [row.id, row]))
  if (instances.size === 0) return 0
  const among = sql.join([...instances.keys()].map((id) => sql`${id}`))
  const query = sql<{ id: InstanceId }>`select i.id from instances i where i.id in (${among}) and ${isCompactable(tx.now)}`
  const going = (await query.execute(tx.db)).rows.flatMap((row) => instances.get(row.id) ?? [])
  if (going.length === 0) return 0
  const rows = going.map((row) => compactedOf(row, row.lease_id === null ? undefined : leases.get(row.lease_id), tx.now))
  await tx.db
    .insertInto('compacted')
    .values(rows)
    .onConflict((conflict) => conflict.doNothing())
    .execute()
  await dropLeases(tx, rows)
  // Keep what proves ownership of a leftover (token, location, identity, times), and clear the details of the call.
  await tx.db
    .updateTable('attempts')
    .set({ error: null, called_by: null, absent_since: null, absent_count: 0 })
    .where(
      'ref',
      'in',
      rows.map((row) => row.ref),
    )
    .execute()
  await tx.db
    .deleteFrom('instances')
    .where(
      'id',
      'in',
      going.map((row) => row.id),
    )
    .execute()
  return going.length
}

/** Deletes one page of the findings that were resolved before `cutoff`. @returns how many were deleted */
export const dropResolvedFindings = async (tx: Tx, cutoff: number, limit: number): Promise<number> => {
  const page = sql`select id from findings where state = 'resolved' and resolved_at < ${cutoff} order by resolved_at limit ${limit}`
  const result = await sql`delete from findings where state = 'resolved' and id in (${page})`.execute(tx.db)
  return Number(result.numAffectedRows ?? 0)
}

/**
 * Deletes one page of the sweep reports from before `cutoff`. It keeps each backend's newest report, and those that a removal's audit
 * records refer to. A removal does not record every sweep that resumed it, so reports whose plan names removals are kept too.
 * @param after the cursor from the previous page
 * @returns the new cursor; null: there are no more old reports
 */
export const dropSweepsAfter = async (tx: Tx, cutoff: number, limit: number, after: Cursor): Promise<Cursor | null> => {
  const query = sql<{ id: string; started_at: number; kept: number }>`select s.id, s.started_at,
    case when exists (select 1 from removals r where r.scope = s.scope and r.opened_at between s.started_at and s.finished_at)
      or exists (select 1 from removals r where r.scope = s.scope and r.begun_at is not null and r.begun_at between s.started_at and s.finished_at)
      or s.certificate like '%"removals":["%'
      or not exists (select 1 from sweeps n where n.project = s.project and n.backend = s.backend and n.started_at > s.started_at)
      then 1 else 0 end as kept
    from sweeps s
    where s.started_at < ${cutoff} and s.finished_at is not null
      and (s.started_at > ${after.at} or (s.started_at = ${after.at} and s.id > ${after.id}))
    order by s.started_at, s.id limit ${limit}`
  const { rows } = await query.execute(tx.db)
  const last = rows.at(-1)
  if (!last) return null
  const going = rows.filter((row) => Number(row.kept) === 0).map((row) => row.id)
  if (going.length > 0) await tx.db.deleteFrom('sweeps').where('id', 'in', going).execute()
  return { at: last.started_at, id: last.id }
}
