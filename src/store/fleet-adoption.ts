/** Queries for adopting a database: the fleet boxes that the other copy may have leased. */
import { sql, type RawBuilder } from 'kysely'
import type { InstanceRow } from './instances.ts'
import { everywhere, type StopRow } from './stops.ts'
import type { Session, Tx } from './store.ts'

/** Matches boxes that existed when one of the stops began. @param more a further condition for the same stop */
const before = (stops: readonly StopRow[], more: (since: number) => RawBuilder<unknown>): RawBuilder<boolean> =>
  sql<boolean>`(${sql.join(
    stops.map(
      ({ scope, since_at: since }) =>
        sql`(instances.created_at <= ${since} and ${scope === everywhere ? sql`1 = 1` : sql`instances.scope = ${scope}`} ${more(since)})`,
    ),
    sql` or `,
  )})`

/** Boxes that predate the stop and that no live lease has, except those whose deletion began before it. */
export const unleasedMembers = async (session: Session, stops: readonly StopRow[]): Promise<InstanceRow[]> => {
  if (stops.length === 0) return []
  return session.db
    .selectFrom('instances')
    .selectAll()
    .where('fleet', 'is not', null)
    .where('state', '<>', 'terminated')
    .where((where) => where.or([where('lease_id', 'is', null), where('wiping_since', 'is not', null)]))
    .where(before(stops, (since) => sql`and (instances.state <> 'terminating' or instances.changed_at > ${since})`))
    .orderBy('id')
    .execute()
}

/** A box that is still being created cannot be sent through a wipe, so it is marked to be replaced, and is never leased. */
export const replaceUnready = async (tx: Tx, stops: readonly StopRow[]): Promise<void> => {
  if (stops.length === 0) return
  await tx.db
    .updateTable('instances')
    .set({ replace_cause: 'fleet-replaced' })
    .where('fleet', 'is not', null)
    .where('state', 'in', ['pending', 'provisioning'])
    .where('lease_id', 'is', null)
    .where(before(stops, () => sql``))
    .execute()
}

/**
 * Sends idle boxes through a wipe before they are leased, and fences off their workers. A hold delays the wipe.
 * @returns how many
 */
export const wipeIdle = async (tx: Tx, stops: readonly StopRow[]): Promise<number> => {
  if (stops.length === 0) return 0
  const result = await tx.db
    .updateTable('instances')
    .set((set) => ({
      state: 'busy',
      wiping_since: tx.now,
      changed_at: tx.now,
      due_at: tx.now,
      lock_owner: null,
      lock_until: null,
      lock_fence: set('lock_fence', '+', 1),
    }))
    .where('fleet', 'is not', null)
    .where('state', '=', 'idle')
    .where('lease_id', 'is', null)
    .where(before(stops, () => sql``))
    .executeTakeFirst()
  return Number(result.numUpdatedRows)
}

/** Boxes of active leases that predate the stop and have had no heartbeat since, including those that have expired here meanwhile. */
export const silentMembers = async (session: Session, stops: readonly StopRow[]): Promise<InstanceRow[]> => {
  if (stops.length === 0) return []
  return session.db
    .selectFrom('instances')
    .innerJoin('leases', 'leases.id', 'instances.lease_id')
    .selectAll('instances')
    .where('instances.fleet', 'is not', null)
    .where('instances.state', 'in', ['busy', 'terminating'])
    .where('instances.wiping_since', 'is', null)
    .where('leases.state', '=', 'active')
    .where(before(stops, (since) => sql`and leases.created_at <= ${since} and leases.last_touched_at <= ${since}`))
    .orderBy('instances.id')
    .execute()
}
