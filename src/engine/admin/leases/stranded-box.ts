/** An uncertain create, a pool's box and a dedicated host get no removal while their account is out of reach, so closing opens one first. */
import { LeaseholdError } from '../../../model/errors.ts'
import { isLive } from '../../../model/lease/index.ts'
import { attemptsOf } from '../../../store/attempts.ts'
import { unlocked } from '../../../store/due.ts'
import { instancesByIds, lockInstances, updateInstance } from '../../../store/instances.ts'
import { lockLeases } from '../../../store/leases.ts'
import { unfinishedRemovalsOf } from '../../../store/removals.ts'
import { seesProject, type Actor } from '../../actor.ts'
import { whyOutOfReach } from '../../backends/account.ts'
import type { EngineContext } from '../../context.ts'
import { resolveAbout } from '../../record.ts'
import { openRemovals } from '../../remove/open.ts'
import { removalNotFound } from './removals.ts'

/** @returns the id of the removal. @throws LeaseholdError not_found, removal_not_stopped */
export const removalOfStrandedBox = async (context: EngineContext, actor: Actor, id: string): Promise<string> => {
  const [known] = await context.store.read((session) => instancesByIds(session, [id]))
  if (!known?.scope || !seesProject(actor, known.project)) throw removalNotFound(id)
  const refusal = (why: string): LeaseholdError => new LeaseholdError('removal_not_stopped', `box ${id} was not closed: ${why}`)
  if ((await whyOutOfReach(context, known, known.scope)) === null) throw refusal(`its account can be read; see "leasehold explain ${id}"`)
  return context.store.write(async (tx) => {
    const [lease = null] = await lockLeases(tx, known.lease_id === null ? [] : [known.lease_id])
    const [instance] = await lockInstances(tx, [known.id])
    const attempt = (await attemptsOf(tx, [id])).at(-1)
    if (!instance || !attempt || instance.state === 'terminated') throw refusal('it has already ended')
    if (instance.lease_id !== known.lease_id) throw refusal('its lease changed meanwhile; retry')
    if (lease && (isLive(lease.state) || lease.release_deletes === 0)) throw refusal(`run "leasehold stop ${lease.id}" first`)
    // A worker that is looking the create up loses its lock.
    const values = { ...unlocked(null), lock_fence: instance.lock_fence + 1, wiping_since: null }
    await updateInstance(tx, instance.id, values)
    await resolveAbout(tx, 'instance', [id], 'stuck')
    await openRemovals(tx, [{ instance, lease, attempt, cause: 'account-lost', actor: actor.name }])
    const [removal] = await unfinishedRemovalsOf(tx, [attempt.id])
    if (!removal) throw removalNotFound(id)
    return removal.id
  })
}
