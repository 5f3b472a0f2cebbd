/**
 * Forks the database into a new installation without resources. Existing records remain as history, and their resources are never updated,
 * looked up or deleted. `readObstacles` and the sweep verdicts block their removal permanently; this file takes their rows out of the
 * queues and of all lists of open work.
 */
import { letterFirst, secret } from '../../lib/ids.ts'
import type { InstallationId } from '../../model/ids.ts'
import type { Place } from '../../model/installation/place.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { abandonedByForkText, isIssuedAfter } from '../../model/installation/stop.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { instancesByIds } from '../../store/instances.ts'
import { forgetApplications } from '../../store/swarm/applications.ts'
import { updateInstallation, type InstallationRow } from '../../store/installation.ts'
import { addKey } from '../../store/keys.ts'
import { endStops, listStops } from '../../store/stops.ts'
import { closeUnfinishedRemovals } from '../../store/removal-writes.ts'
import type { Tx } from '../../store/store.ts'
import { freshKey } from '../identity/keyring.ts'
import { failLiveLeases } from '../../store/leases.ts'

const parked = { due_at: null, lock_owner: null, lock_until: null } as const

type Abandoned = Pick<AttemptRow, 'id' | 'instance_id' | 'ref' | 'scope' | 'location' | 'native_id' | 'opened_at' | 'called_at'>

/** Increments the fences, so that workers on these rows write nothing. */
const endWork = async (tx: Tx, why: string, by: string): Promise<Abandoned[]> => {
  const live = await tx.db
    .updateTable('leases')
    .set((set) => ({ may_exist: 0, lock_fence: set('lock_fence', '+', 1), ...parked }))
    .where('state', 'in', ['provisioning', 'active'])
    .returning('id')
    .execute()
  const liveIds = live.map(({ id }) => id)
  await failLiveLeases(tx, liveIds, { code: 'installation_forked', error: why })
  await tx.db
    .updateTable('leases')
    .set((set) => ({ lock_fence: set('lock_fence', '+', 1), ...parked }))
    .where('due_at', 'is not', null)
    .execute()
  // Their resources are not verified as deleted, which is what `abandoned` means.
  const abandoned = await tx.db
    .updateTable('attempts')
    .set({ outcome: 'abandoned', ended_at: tx.now, error: why })
    .where((where) =>
      where.or([
        where('outcome', '=', 'open'),
        where.and([
          where('outcome', '=', 'bound'),
          where('instance_id', 'in', where.selectFrom('instances').select('instances.id').where('instances.state', '<>', 'terminated')),
        ]),
        where('id', 'in', where.selectFrom('removals').select('attempt_id').where('state', 'not in', ['gone', 'closed'])),
      ]),
    )
    .returning(['id', 'instance_id', 'ref', 'scope', 'location', 'native_id', 'opened_at', 'called_at'])
    .execute()
  await tx.db
    .updateTable('instances')
    .set((set) => ({ state: 'terminated', changed_at: tx.now, terminated_at: tx.now, lock_fence: set('lock_fence', '+', 1), ...parked }))
    .where('state', '<>', 'terminated')
    .execute()
  await closeUnfinishedRemovals(tx, by, why)
  // The applications' requests and status belong to the other installation.
  await forgetApplications(tx)
  await tx.db.updateTable('plans').set({ state: 'dropped', settled_at: tx.now }).where('state', 'in', ['waiting', 'approved']).execute()
  await tx.db.updateTable('findings').set({ state: 'resolved', resolved_at: tx.now }).where('state', '=', 'open').execute()
  return abandoned
}

/** Marks and names the attempts that began after a stop, of which the original database has no record. */
const markUnknownToOriginal = async (tx: Tx, abandoned: readonly Abandoned[]): Promise<string[]> => {
  const since = Math.min(...(await listStops(tx)).map((stop) => stop.since_at))
  const own = abandoned.filter((one) => one.called_at !== null && isIssuedAfter({ since }, one.opened_at))
  for (const { id } of own) await tx.db.updateTable('attempts').set({ error: abandonedByForkText }).where('id', '=', id).execute()
  const ids = own.map((one) => one.instance_id)
  const providers = new Map((await instancesByIds(tx, ids)).map(({ id, provider }) => [id, provider]))
  return own
    .map(({ instance_id: id, ref, scope, location, native_id: nativeId }) => {
      const provider = providers.get(id)
      return provider && nativeId ? resourceKey(provider, location, nativeId) : `ref ${ref} in ${location} of ${scope}`
    })
    .toSorted()
}

/**
 * The caller has locked the installation's row.
 * @param by the operator's name
 * @returns `left`: the boxes that neither installation will delete
 */
export const forkWithin = async (
  tx: Tx,
  row: InstallationRow,
  place: Place,
  by: string,
): Promise<{ from: InstallationId; to: InstallationId; left: string[] }> => {
  const to = letterFirst(8) as InstallationId
  const abandoned = await endWork(tx, `this database was forked from installation ${row.installation_id}, and will not delete this box`, by)
  const left = await markUnknownToOriginal(tx, abandoned)
  await updateInstallation(tx, {
    installation_id: to,
    // The other installation's lease tokens must not be valid here.
    secret: secret(''),
    former: JSON.stringify([...(JSON.parse(row.former) as string[]), row.installation_id]),
    // Records from this same millisecond also belong to the other installation.
    held_since: tx.now + 1,
    epoch: row.epoch + 1,
    place: JSON.stringify(place),
    adopted_at: null,
  })
  await addKey(tx, freshKey())
  await endStops(tx)
  return { from: row.installation_id, to, left }
}
