/** Queries of the periodic check that the machines of active leases still exist. */
import { sql } from 'kysely'
import type { AttemptRow } from './attempts.ts'
import type { BackendRow } from './backends.ts'
import type { Session, Tx } from './store.ts'

/** A literal, so that the partial index is used. */
const isBusy = sql<boolean>`instances.state = 'busy'`

/** Backends that are due for a check and have a busy instance. */
export const backendsToCheck = ({ db }: Session, now: number): Promise<BackendRow[]> =>
  db
    .selectFrom('backends')
    .selectAll()
    .where((where) => where.or([where('check_due_at', 'is', null), where('check_due_at', '<=', now)]))
    .where((where) =>
      where.exists(
        where
          .selectFrom('instances')
          .select('instances.id')
          .whereRef('instances.project', '=', 'backends.project')
          .whereRef('instances.backend', '=', 'backends.name')
          .where(isBusy),
      ),
    )
    .execute()

export const hasLeasedMachine = async (session: Session, backend: BackendRow): Promise<boolean> =>
  (await leasedMachines(session, backend, '', 1)).length > 0

/** Takes a due check for this replica by scheduling the next one. @returns false if another replica was first */
export const claimCheck = async (tx: Tx, { project, name }: BackendRow, intervalMs: number): Promise<boolean> => {
  const { numUpdatedRows } = await tx.db
    .updateTable('backends')
    .set({ check_due_at: tx.now + intervalMs })
    .where('project', '=', project)
    .where('name', '=', name)
    .where((where) => where.or([where('check_due_at', 'is', null), where('check_due_at', '<=', tx.now)]))
    .executeTakeFirst()
  return numUpdatedRows > 0n
}

/** Brings the next check forward to `at`. */
export const checkBy = async (tx: Tx, { project, name }: BackendRow, at: number): Promise<void> => {
  await tx.db
    .updateTable('backends')
    .set({ check_due_at: at })
    .where('project', '=', project)
    .where('name', '=', name)
    .where('check_due_at', '>', at)
    .execute()
}

export interface LeasedMachine extends Pick<
  AttemptRow,
  'id' | 'instance_id' | 'members' | 'requested' | 'power' | 'discard' | 'listed_signs'
> {
  labels: string
  ref: string
  location: string
  immutable_id: string | null
  not_found_since: number | null
}

/** One page of a backend's leased and retained machines, ordered by ref. */
export const leasedMachines = ({ db }: Session, { project, name }: BackendRow, after: string, limit: number): Promise<LeasedMachine[]> =>
  db
    .selectFrom('instances')
    .innerJoin('attempts', 'attempts.id', 'instances.attempt_id')
    .innerJoin('leases', 'leases.id', 'instances.lease_id')
    .select(['instances.ref', 'attempts.location', 'attempts.immutable_id', 'instances.not_found_since'])
    .select([
      'attempts.id',
      'attempts.instance_id',
      'attempts.members',
      'attempts.requested',
      'attempts.power',
      'attempts.discard',
      'attempts.listed_signs',
      'leases.labels',
    ])
    .where('instances.project', '=', project)
    .where('instances.backend', '=', name)
    .where(isBusy)
    .where('instances.ref', '>', after as never)
    .where((where) => where.or([where('leases.state', '=', 'active'), where('leases.release_deletes', '=', 0)]))
    .orderBy('instances.ref')
    .limit(limit)
    .execute()
