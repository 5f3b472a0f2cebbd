/** Cancels the pending deletion or wipe of a kept box, so that its lease can retain it. */
import { LeaseholdError } from '../../model/errors.ts'
import { decideReopen } from '../../model/keeping/reopen.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { refusalOf } from '../../model/removal/record.ts'
import { attemptById, updateAttempt } from '../../store/attempts.ts'
import { unlocked } from '../../store/due.ts'
import { lockInstances, updateInstance, type InstanceRow } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { findProject } from '../../store/projects.ts'
import { cancelUntouchedRemoval, type RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { isOperator, type Actor } from '../actor.ts'
import { holdTargetOf } from '../keeping/deadline.ts'
import { auditOperator } from '../operator-audit.ts'
import { resolveAbout } from '../record.ts'
import { resourceKeysOf } from '../remove/load.ts'

const hasWipeBegun = async ({ db }: Tx, { ref, wiping_since: since }: InstanceRow): Promise<boolean> => {
  const intents = db.selectFrom('audit').select('id').where('ref', '=', ref).where('kind', '=', 'intent')
  return (await intents.where('at', '>=', since ?? 0).executeTakeFirst()) !== undefined
}

/**
 * The intent of a delete call or wipe locks the same rows, so exactly one of the two wins. The caller has the lease's lock.
 * @returns false if nothing keeps the box, or its deletion has begun
 * @throws LeaseholdError forbidden
 */
export const reopenKept = async (tx: Tx, actor: Actor, lease: LeaseRow, removal: RemovalRow | undefined): Promise<boolean> => {
  if ((lease.state !== 'active' && lease.state !== 'released') || lease.release_deletes === 0 || lease.cancelled_at !== null) return false
  const [instance] = await lockInstances(tx, [lease.instance_id])
  if (instance?.lease_id !== lease.id) return false
  const isPending = removal ? removal.attempt_id === instance.attempt_id && removal.started_at === null : instance.wiping_since !== null
  const attempt = isPending ? await attemptById(tx, instance.attempt_id ?? '') : undefined
  if (attempt?.outcome !== 'bound' || attempt.machine_ended_at !== null) return false
  const { holds, frozenScopes } = await readObstacles(tx, tx.now)
  const target = { ...holdTargetOf(lease, attempt), ...(removal && { resourceKeys: resourceKeysOf(removal, attempt) }) }
  const block = blockedBy({ ...target, madeAt: attempt.opened_at, issuedAt: instance.created_at }, holds, frozenScopes)
  const holder = actor.onlyLease === null ? 'owner' : 'lease-token'
  const decision = decideReopen({
    block,
    hasSign: removal !== undefined && refusalOf(removal) === 'protected',
    caller: isOperator(actor) ? 'operator' : holder,
    allowsRetain: (await findProject(tx, lease.project))?.allow_retain !== 0,
  })
  if (decision === 'not-kept') return false
  const keptBy = block ?? removal?.held_by
  if (decision !== 'reopen') {
    const who = decision === 'needs-owner' ? 'its owner' : 'an operator'
    throw new LeaseholdError(
      'forbidden',
      `${lease.id} has ended, and its box is kept by ${keptBy}: ask ${who} to run "leasehold stop ${lease.id} --retain"`,
    )
  }
  if (removal ? !(await cancelUntouchedRemoval(tx, removal)) : await hasWipeBegun(tx, instance)) return false
  const busy = { ...unlocked(null), state: 'busy', wiping_since: null, changed_at: tx.now, lock_fence: instance.lock_fence + 1 } as const
  await updateInstance(tx, instance.id, busy)
  await updateAttempt(tx, attempt.id, { discard: null })
  await resolveAbout(tx, 'instance', [instance.id])
  const about = { project: lease.project, scope: attempt.scope, ref: attempt.ref }
  await auditOperator(tx, actor, about, { action: 'lease.retain', lease: lease.id, keptBy, cancelledRemoval: removal?.id ?? null })
  return true
}
