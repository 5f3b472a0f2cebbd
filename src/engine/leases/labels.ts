/** Adds labels to a lease. The labels on its box stay as they were at its creation. */
import { LeaseholdError } from '../../model/errors.ts'
import { keepLabel } from '../../model/labels/keep.ts'
import { checkUserLabels } from '../../model/labels/index.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { lockLeases, updateLease } from '../../store/leases.ts'
import { requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { getLease, requireManage } from './find.ts'
import { leaseNotFound, resolveLease } from './name.ts'

/**
 * An existing label never changes, because it may protect the box. An ended lease takes labels too: its usage is reported later.
 * @throws LeaseholdError not_found, forbidden, bad_request, lease_not_ready
 */
export const addLabels = async (context: EngineContext, actor: Actor, key: string, added: Record<string, string>): Promise<LeaseView> => {
  requireFull(actor)
  const keep = keepLabel(checkUserLabels(added))
  if (keep !== null)
    throw new LeaseholdError(
      'bad_request',
      `labels: "${keep}" reads as a keep label, but would not reach the box; use "leasehold hold add ${key} --reason TEXT"`,
    )
  const id = await context.store.write(async (tx) => {
    const [lease] = await lockLeases(tx, [(await resolveLease(tx, actor, key, tx.now)).id])
    if (!lease) throw leaseNotFound(key)
    requireManage(actor, lease)
    // A repeated create call must have the same parameters.
    if (lease.state === 'provisioning')
      throw new LeaseholdError('lease_not_ready', `${lease.id} is still provisioning; add labels once it is active`)
    const before = JSON.parse(lease.labels) as Record<string, string>
    const changed = Object.keys(added).find((name) => Object.hasOwn(before, name) && before[name] !== added[name])
    if (changed !== undefined)
      throw new LeaseholdError('bad_request', `labels: "${changed}" is already set on ${lease.id}; use another key`)
    const labels = JSON.stringify(checkUserLabels({ ...before, ...added }))
    await updateLease(tx, lease.id, { labels, updated_at: tx.now })
    return lease.id
  })
  return getLease(context, actor, id)
}
