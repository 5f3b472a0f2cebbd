/** Fleets (warm pools) and their instances. */
import { sql, type Selectable } from 'kysely'
import type { InstanceId, LeaseId } from '../model/ids.ts'
import type { InstanceRow } from './instances.ts'
import type { FleetsTable } from './schema/fleets.ts'
import type { Session, Tx } from './store.ts'

export type FleetRow = Selectable<FleetsTable>

export const fleetId = (project: string, name: string): string => `${project}/${name}`

export const fleetById = (session: Session, id: string): Promise<FleetRow | undefined> =>
  session.db.selectFrom('fleets').selectAll().where('id', '=', id).executeTakeFirst()

/** Also undefined for an instance without a fleet. */
export const fleetOf = async (session: Session, instance: Pick<InstanceRow, 'project' | 'fleet'>): Promise<FleetRow | undefined> =>
  instance.fleet === null ? undefined : fleetById(session, fleetId(instance.project, instance.fleet))

/** @param project null lists every project's */
export const listFleets = (session: Session, project: string | null): Promise<FleetRow[]> =>
  session.db
    .selectFrom('fleets')
    .selectAll()
    .$if(project !== null, (query) => query.where('project', '=', project as string))
    .orderBy('project')
    .orderBy('name')
    .execute()

const living = ['pending', 'provisioning', 'idle', 'busy', 'terminating'] as const

const membersOf = (session: Session, fleet: Pick<FleetRow, 'project' | 'name'>) =>
  session.db.selectFrom('instances').selectAll().where('project', '=', fleet.project).where('fleet', '=', fleet.name)

/** The fleet's instances that are not terminated. */
export const livingMembers = (session: Session, fleet: Pick<FleetRow, 'project' | 'name'>): Promise<InstanceRow[]> =>
  membersOf(session, fleet).where('state', 'in', living).execute()

/** The fleet's instances that were terminated since this time. */
export const endedMembers = (session: Session, fleet: Pick<FleetRow, 'project' | 'name'>, sinceMs: number): Promise<InstanceRow[]> =>
  membersOf(session, fleet).where('state', '=', 'terminated').where('changed_at', '>=', sinceMs).execute()

export const idleMembers = (session: Session, fleet: Pick<FleetRow, 'project' | 'name'>): Promise<InstanceRow[]> =>
  membersOf(session, fleet).where('state', '=', 'idle').where('lease_id', 'is', null).execute()

/**
 * Assigns one ready box to the lease in a guarded update, so that only one of any concurrent callers gets it. Fences off the row's worker.
 * @param wanted `liveUntil`: the box must live at least this long; `seenSince`: it must have passed a check since; `except`: excluded ids;
 * `madeFrom`: the fleet's current image and types
 */
export const takeReady = async (
  tx: Tx,
  fleet: Pick<FleetRow, 'project' | 'name'>,
  leaseId: LeaseId,
  wanted: { liveUntil: number; seenSince: number; except: readonly string[]; madeFrom: string },
): Promise<InstanceRow | undefined> => {
  const skip = tx.dialect === 'postgresql' ? sql`for update skip locked` : sql``
  const others = wanted.except.length === 0 ? sql`` : sql`and id not in (${sql.join(wanted.except)})`
  const query = sql<{ id: InstanceId }>`update instances
    set state = 'busy', lease_id = ${leaseId}, served = served + 1, changed_at = ${tx.now}, due_at = ${tx.now},
      lock_owner = null, lock_until = null, lock_fence = lock_fence + 1
    where state = 'idle' and lease_id is null and id = (select id from instances
      where project = ${fleet.project} and fleet = ${fleet.name} and state = 'idle' and lease_id is null
        and dead_at >= ${wanted.liveUntil} and checked_at > ${wanted.seenSince} ${others}
        and replace_cause is null and (made_from is null or made_from = ${wanted.madeFrom})
      order by changed_at, id limit 1 ${skip})
    returning id`
  const [taken] = (await query.execute(tx.db)).rows
  if (!taken) return undefined
  return tx.db.selectFrom('instances').selectAll().where('id', '=', taken.id).executeTakeFirst()
}

/** Makes an idle or leased fleet box due now, and fences off its worker. */
export const recheckBox = async (tx: Tx, instanceId: string): Promise<void> => {
  await tx.db
    .updateTable('instances')
    .set((set) => ({ due_at: tx.now, lock_owner: null, lock_until: null, lock_fence: set('lock_fence', '+', 1) }))
    .where('id', '=', instanceId as InstanceId)
    .where('fleet', 'is not', null)
    .where('state', 'in', ['idle', 'busy'])
    .execute()
}

/** Makes all idle boxes due, because their state is unknown after a start. */
export const recheckIdle = async (tx: Tx): Promise<void> => {
  await tx.db
    .updateTable('instances')
    .set({ due_at: tx.now })
    .where('fleet', 'is not', null)
    .where('state', '=', 'idle')
    .where('lock_owner', 'is', null)
    .execute()
}
