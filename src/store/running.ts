/** The machines that this installation created and that still exist: those of bound attempts, and orphans. */
import { sql, type RawBuilder } from 'kysely'
import type { PriceColumns } from '../model/cost.ts'
import type { MachineKind, MachineSort } from '../model/wire/cost.ts'
import { among } from './bulk.ts'
import { inProject, type HourlySum } from './costs.ts'
import type { Session } from './store.ts'
import { ownersCalled } from './owner-names.ts'

/** A hold keeps a released box from being wiped for its fleet. */
const isWipeHeld = sql`(i.wiping_since is not null and exists (select 1 from holds h where h.removed_at is null
  and h.target_id in (i.id, s.id, a.project, a.scope, i.provider || '/' || a.location || '/' || a.native_id)))`
const kind = sql`case
  when i.host_zone is not null then 'host'
  when i.state in ('terminating', 'terminated') or a.id <> coalesce(i.attempt_id, '') then
    case when exists (select 1 from removals r where r.attempt_id = a.id and r.held_by is not null and r.state not in ('gone', 'closed'))
      then 'held' else 'deleting' end
  when s.state in ('provisioning', 'active') then 'lease'
  when s.release_deletes = 0 then 'retained'
  when ${isWipeHeld} then 'held'
  when i.fleet is not null then 'pool'
  else 'deleting' end`
/** A fleet's machine belongs to its lease only while that is live, retains it or is held. */
const ofLease = sql`(s.id is not null and (i.fleet is null or s.state in ('provisioning', 'active') or s.release_deletes = 0 or ${isWipeHeld}))`
const owner = sql`case when ${ofLease} then s.owner else 'fleet:' || i.fleet end`

/** What was created before a fork belongs to the other installation. */
const exists = sql`a.native_id is not null and a.machine_ended_at is null and a.opened_at >= (select held_since from installation)`
const bound = (project: string | null): RawBuilder<unknown> =>
  sql`attempts a cross join instances i left join leases s on s.id = i.lease_id
    where a.outcome = 'bound' and i.id = a.instance_id and ${inProject('a', project)}`
const orphaned = (project: string | null): RawBuilder<unknown> =>
  sql`orphan_charges o cross join attempts a where a.id = o.attempt_id and o.ended_at is null and ${inProject('o', project)}
    and not (a.outcome = 'bound' and coalesce(a.immutable_id, '') = o.immutable_id)`

export interface MachineSum extends HourlySum {
  project: string
  kind: MachineKind
  owner: string | null
  /** 0 for a bound attempt without a machine. */
  running: number
  /** 1 if it is the attempt of a live lease. */
  leased: number
  /** 1 if it is on a dedicated host, which is billed in its place. */
  hosted: number
}

/** One pass serves the totals of both running machines and live leases. */
export const machineSums = async ({ db }: Session, project: string | null): Promise<MachineSum[]> => {
  const flag = (condition: RawBuilder<unknown>): RawBuilder<unknown> => sql`case when ${condition} then 1 else 0 end`
  const sums = sql`count(*) as count, cast(coalesce(sum(a.price_micros), 0) as bigint) as micros`
  const hosted = flag(sql`a.host is not null`)
  const query = sql<MachineSum>`
    select a.project, ${kind} as kind, ${owner} as owner, a.price_currency as currency, ${flag(exists)} as running,
      ${flag(sql`a.id = i.attempt_id and s.state in ('provisioning', 'active')`)} as leased, ${hosted} as hosted, ${sums}
    from ${bound(project)} group by 1, 2, 3, 4, 5, 6, 7
    union all select o.project, 'orphan', o.owner, a.price_currency, 1, 0, ${hosted}, ${sums} from ${orphaned(project)} group by 1, 3, 4, 7`
  return (await query.execute(db)).rows
}

export const countLiveLeases = async ({ db }: Session, project: string | null): Promise<number> => {
  const query = sql<{
    n: number
  }>`select count(*) as n from leases s where state in ('provisioning', 'active') and ${inProject('s', project)}`
  return (await query.execute(db)).rows[0]?.n ?? 0
}

/** An expired lease stays `active` until the first delete call, which a hold can delay for good. */
export const countExpiredActive = async ({ db }: Session, project: string | null): Promise<number> => {
  const query = sql<{ n: number }>`select count(*) as n from removals r cross join leases s
    where r.state not in ('gone', 'gave-up', 'closed') and s.id = r.lease_id and s.state = 'active' and ${inProject('s', project)}`
  return (await query.execute(db)).rows[0]?.n ?? 0
}

export interface MachineRow extends PriceColumns {
  kind: MachineKind
  name: string
  project: string
  owner: string | null
  backend: string
  location: string
  native_id: string
  /** The lease's id, or else the instance's, or an orphan's resource key. */
  subject: string
  subject_type: 'lease' | 'instance' | 'resource'
  started_at: number
  attempt_id: string
  /** The resource key of a machine that is not its instance's current one. */
  stray_key: string | null
  /** `provider/location/native-id` */
  resource_key: string
  /** Null for an orphan. */
  instance_id: string | null
  scope: string
}

export interface MachineFilter {
  kind?: MachineKind
  owner?: string
  search?: string
  sort: MachineSort
  order: 'asc' | 'desc'
  limit: number
  offset: number
  /** For the order by end: the accounts (`*`: all) and the hold targets whose deletion is blocked without an end time. */
  blocked?: Blocked
}

export interface Blocked {
  scopes: readonly string[]
  targets: readonly string[]
}

const ownerName = sql`coalesce((select shown from owner_names n where n.owner = machines.owner), owner)`

const sortColumns: Record<Exclude<MachineSort, 'cost' | 'owner' | 'end'>, string> = {
  name: 'name',
  kind: 'kind',
  backend: 'backend',
  created: 'started_at',
}

export type MachineMatch = Pick<MachineFilter, 'kind' | 'owner' | 'search'>

const matching = (project: string | null, filter: MachineMatch): RawBuilder<unknown> => {
  const common = sql`a.id as attempt_id, a.scope, a.project, a.backend, a.price_micros, a.price_currency, a.price_source,
    case when a.host is not null then 1 else 0 end as hosted`
  const pattern = `%${filter.search?.toLowerCase().replace(/[!%_]/g, '!$&')}%`
  const conditions = [
    sql`1 = 1`,
    ...(filter.kind === undefined ? [] : [sql`kind = ${filter.kind}`]),
    ...(filter.owner === undefined ? [] : [sql`owner in (${ownersCalled(filter.owner)})`]),
    ...(filter.search
      ? [
          sql`lower(name || ' ' || native_id || ' ' || subject || ' ' || coalesce(owner || ' ' || ${ownerName}, '')) like ${pattern} escape '!'`,
        ]
      : []),
  ]
  return sql`(
      select ${common}, ${kind} as kind, ${owner} as owner, case when ${ofLease} then s.slug else i.name end as name, a.location, a.native_id,
        case when ${ofLease} then s.id else i.id end as subject, case when ${ofLease} then 'lease' else 'instance' end as subject_type,
        coalesce(a.called_at, a.opened_at) as started_at,
        case when a.id <> i.attempt_id then i.provider || '/' || a.location || '/' || a.native_id end as stray_key,
        i.provider || '/' || a.location || '/' || a.native_id as resource_key, i.id as instance_id, s.expires_at
      from ${bound(project)} and ${exists}
      union all select ${common}, 'orphan', o.owner, o.name, o.location, o.native_id, o.target, 'resource', coalesce(a.called_at, a.opened_at), null,
        o.target, null, null
      from ${orphaned(project)}
    ) machines where ${sql.join(conditions, sql` and `)}`
}

export const matchingSums = async (
  { db }: Session,
  project: string | null,
  filter: MachineMatch,
): Promise<(HourlySum & { hosted: number })[]> => {
  const query = sql<HourlySum & { hosted: number }>`select price_currency as currency, hosted, count(*) as count,
    cast(coalesce(sum(price_micros), 0) as bigint) as micros from ${matching(project, filter)} group by 1, 2`
  return (await query.execute(db)).rows
}

const isBlocked = (session: Session, { scopes, targets }: Blocked = { scopes: [], targets: [] }): RawBuilder<unknown> => {
  if (scopes.includes('*')) return sql`1`
  const isAmong = (column: string, values: readonly string[]): RawBuilder<unknown>[] =>
    values.length === 0 ? [] : [sql`${sql.ref(column)} in ${among(session, values)}`]
  const ofHolds = ['subject', 'instance_id', 'resource_key', 'project', 'scope'].flatMap((column) => isAmong(column, targets))
  return sql`case when ${sql.join([sql`kind = 'retained'`, ...isAmong('scope', scopes), ...ofHolds], sql` or `)} then 1 else 0 end`
}

const orderOf = ({ sort, order }: MachineFilter): RawBuilder<unknown> => {
  const direction = order === 'asc' ? sql`asc` : sql`desc`
  // Only a forecast knows a machine's end. This order takes the likeliest machines of each kind in turn.
  if (sort === 'end')
    return sql`blocked, row_number() over (partition by blocked, kind order by coalesce(expires_at, started_at) ${direction}, native_id, subject)`
  // Currencies are not compared, but taken in turn.
  if (sort === 'cost')
    return sql`price_micros is null, row_number() over (partition by price_currency order by price_micros ${direction}, native_id, subject), price_currency`
  return sql`${sort === 'owner' ? ownerName : sql.ref(sortColumns[sort])} ${direction} nulls last`
}

export const listMachineRows = async (
  session: Session,
  project: string | null,
  filter: MachineFilter,
): Promise<(MachineRow & { blocked: number })[]> => {
  const query = sql<MachineRow & { blocked: number }>`
    select * from (select *, ${isBlocked(session, filter.blocked)} as blocked from ${matching(project, filter)}) machines
    order by ${orderOf(filter)}, native_id, subject limit ${filter.limit} offset ${filter.offset}`
  return (await query.execute(session.db)).rows
}

/** @param keys ids of leases or instances, or resource keys */
export const machinesNamed = async (session: Session, project: string | null, keys: readonly string[]): Promise<MachineRow[]> => {
  if (keys.length === 0) return []
  const named = among(session, keys)
  const query = sql<MachineRow>`select * from ${matching(project, {})}
    and (subject in ${named} or instance_id in ${named} or resource_key in ${named})`
  return (await query.execute(session.db)).rows
}

/** The machines of these attempts that a sweep has listed, and that are not their instance's own, as resource keys by instance. */
export const listedDuplicates = async (
  session: Session,
  attempts: readonly { id: string; instance_id: string }[],
): Promise<Map<string, string[]>> => {
  if (attempts.length === 0) return new Map()
  const ids = attempts.map(({ id }) => id)
  const query = sql<{ instance_id: string; target: string }>`select a.instance_id, o.target from ${orphaned(null)}
    and o.attempt_id in ${among(session, ids)} order by o.target`
  const byInstance = Map.groupBy((await query.execute(session.db)).rows, (row) => row.instance_id)
  return new Map([...byInstance].map(([id, rows]) => [id, rows.map(({ target }) => target)]))
}

export type MachineOwner = MachineRow & { owner_instance_id: string; owner_lease_id: string | null }

/** Every machine, with the box record and lease that it was created for. An orphan has those too. */
export const machineOwners = async (session: Session, project: string | null): Promise<MachineOwner[]> => {
  const query = sql<MachineOwner>`select m.*, a.instance_id as owner_instance_id, i.lease_id as owner_lease_id
    from (select * from ${matching(project, {})}) m join attempts a on a.id = m.attempt_id left join instances i on i.id = a.instance_id
    order by m.name, m.native_id`
  return (await query.execute(session.db)).rows
}
