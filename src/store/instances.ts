/** Instances: the records of boxes and hosts. A row outlives its resource, until it is compacted. */
import type { MachineSpec } from '../model/provision/machine.ts'
import { sql, type Selectable, type Updateable } from 'kysely'
import { rowsIn, updateEach } from './bulk.ts'
import { instanceCondition, type ReportConditions } from './report-conditions.ts'
import type { InstanceId, Ref } from '../model/ids.ts'
import type { Services } from '../model/provision/services.ts'
import type { InstanceState } from '../model/wire/index.ts'
import type { InstancesTable } from './schema/index.ts'
import type { Session, Tx } from './store.ts'
import { closeOwners } from './ledger.ts'

export type InstanceRow = Selectable<InstancesTable>

export const instancesByIds = (session: Session, ids: readonly string[]): Promise<InstanceRow[]> => rowsIn(session, 'instances', 'id', ids)

/** The instances that these leases or attempts refer to. */
export const instancesOf = (session: Session, rows: readonly { instance_id: string }[]): Promise<InstanceRow[]> => {
  const ids = rows.map((row) => row.instance_id)
  return instancesByIds(session, ids)
}

/** Locks the rows for this transaction. */
export const lockInstances = (tx: Tx, ids: readonly string[]): Promise<InstanceRow[]> => rowsIn(tx, 'instances', 'id', ids, { lock: true })

export const updateInstance = async (tx: Tx, id: InstanceId, values: Updateable<InstancesTable>): Promise<void> => {
  await tx.db.updateTable('instances').set(values).where('id', '=', id).execute()
}

/** @param key an instance id or a ref */
export const findInstance = (session: Session, key: string): Promise<InstanceRow | undefined> =>
  session.db
    .selectFrom('instances')
    .selectAll()
    .where((where) => where.or([where('id', '=', key as InstanceId), where('ref', '=', key as Ref)]))
    .executeTakeFirst()

/** The resource kind of each instance that has a recorded resource. */
export const boundKinds = async (session: Session, ids: readonly string[]): Promise<Map<string, string>> => {
  const instances = await instancesByIds(session, ids)
  const attempts = await rowsIn(
    session,
    'attempts',
    'id',
    instances.flatMap((row) => row.attempt_id ?? []),
  )
  return new Map(attempts.flatMap((row) => (row.kind === null ? [] : [[row.instance_id, row.kind] as const])))
}

export interface InstanceFilter {
  project: string | null
  state: InstanceState | null
  report?: ReportConditions
  limit: number
}

export const listInstances = (session: Session, filter: InstanceFilter): Promise<InstanceRow[]> => {
  const report = filter.report === undefined ? null : instanceCondition(session.dialect, filter.report)
  return session.db
    .selectFrom('instances')
    .selectAll()
    .$if(filter.project !== null, (query) => query.where('project', '=', filter.project as string))
    .$if(filter.state !== null, (query) => query.where('state', '=', filter.state as InstanceState))
    .$if(report !== null, (query) => query.where(report as NonNullable<typeof report>))
    .orderBy('created_at', 'desc')
    .orderBy('id', 'desc')
    .limit(filter.limit)
    .execute()
}

/** Of an instance or a fleet. */
export const machineOf = ({ machine }: { machine: string | null }): MachineSpec => JSON.parse(machine ?? '{}') as MachineSpec

export const machineColumn = (machine: MachineSpec): string | null => (Object.keys(machine).length === 0 ? null : JSON.stringify(machine))

/** The only existing pool box or host with this name. A box that was created for a lease has its slug as a name, and is not found. */
export const unleasedByName = async ({ db }: Session, name: string, project: string | null): Promise<InstanceRow | undefined> => {
  if (!/-[0-9a-f]{6}$/.test(name)) return undefined
  const rows = await db
    .selectFrom('instances')
    .selectAll()
    .where('name', '=', name)
    .where(sql<boolean>`state <> 'terminated' and (fleet = ${name.slice(0, -7)} or host_zone is not null)`)
    .where(sql<boolean>`not exists (select 1 from leases where slug = ${name})`)
    .$if(project !== null, (query) => query.where('project', '=', project as string))
    .execute()
  return rows.length === 1 ? rows[0] : undefined
}

export const servicesOf = ({ services }: Pick<InstanceRow, 'services'>): Services => JSON.parse(services ?? '{}') as Services

const endColumns = [
  ['id', 'text'],
  ['state', 'text'],
  ['changed_at', 'bigint'],
  ['terminated_at', 'bigint'],
  ['due_at', 'bigint'],
] as const

/** Also closes their refs in the ledger, after which a sweep may find their resources orphaned. */
export const terminateInstances = async (tx: Tx, instances: readonly Pick<InstanceRow, 'id' | 'ref'>[]): Promise<void> => {
  const rows = instances.map(({ id }) => [id, 'terminated', tx.now, tx.now, null])
  const refs = instances.map(({ ref }) => ref)
  await updateEach(tx, 'instances', endColumns, rows)
  await closeOwners(tx, refs)
}
