/** Cancels a plan: its waiting and approved entries, and its removals that have made no delete call (I8). */
import { LeaseholdError } from '../../../model/errors.ts'
import type { PlanView } from '../../../model/wire/index.ts'
import { appendEvents } from '../../../store/events.ts'
import { restartQuarantineOf } from '../../../store/findings.ts'
import { lockPlan, type PlanRow } from '../../../store/plans.ts'
import type { RemovalRow } from '../../../store/removals.ts'
import { lockScope } from '../../../store/scopes.ts'
import type { Tx } from '../../../store/store.ts'
import { requireApprover, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { event, resolveAbout } from '../../record.ts'
import { loadWait, saveWait } from '../../sweep/approval-wait.ts'
import { orphanLimits } from '../../sweep/load.ts'
import { droppedOf, entriesOf, planTargets } from '../../sweep/approved.ts'
import { eachBounded } from '../../../lib/bounded.ts'
import { auditOperator, requireReason } from '../../operator-audit.ts'
import { getPlan, planNotFound, resolvePlan } from './plans.ts'
import { untouchedByPlan, withdrawRemoval } from '../leases/removal-review.ts'
import { noProject, projectOf } from '../../../model/sweep/plans.ts'

const atOnce = 4

/** Drops the pending entries, so that no sweep starts them. */
const settle = async (
  tx: Tx,
  actor: Actor,
  row: PlanRow,
  waiting: readonly string[],
  untouched: readonly RemovalRow[],
  reason: string,
): Promise<void> => {
  const pending = new Set(JSON.parse(row.pending) as string[])
  const by = `${actor.name}: ${reason}`
  const dropped = [
    ...droppedOf(row),
    ...entriesOf(row).flatMap(({ target }) => (pending.has(target) ? [{ target, by, isCancelled: true }] : [])),
  ]
  const isWhole = row.state !== 'begun' && dropped.length === entriesOf(row).length
  await tx.db
    .updateTable('plans')
    .set({ state: isWhole ? 'dropped' : 'begun', pending: '[]', dropped: JSON.stringify(dropped), settled_at: row.settled_at ?? tx.now })
    .where('id', '=', row.id)
    .execute()
  // An orphan that needs approval anyway keeps its quarantine, so that the next sweep has a plan for it.
  const ids = entriesOf(row).flatMap(({ target, ref, findingID }) =>
    pending.has(target) && !waiting.includes(ref) ? (findingID ?? []) : [],
  )
  await restartQuarantineOf(tx, ids)
  // The next sweep reports any plan that is then waiting.
  if (row.state === 'waiting') await resolveAbout(tx, 'backend', [`${row.project}/${row.backend}`], 'plan-waiting')
  const payload = { pending: pending.size, begun: untouched.length, reason }
  const closed = new Set<string>(untouched.map(({ ref }) => ref))
  const orphans = row.project === noProject ? [] : entriesOf(row).filter(({ target, ref }) => pending.has(target) || closed.has(ref))
  const targets = [...planTargets(row), ...orphans.map(({ target, name }) => ({ type: 'resource', id: target, name }))]
  await appendEvents(tx, [event(tx, 'plan.dropped', payload, { project: projectOf(row), actor: actor.name, targets })])
  const about = { project: projectOf(row), scope: row.scope }
  await auditOperator(tx, actor, about, {
    action: 'drop-plan',
    plan: row.id,
    backend: row.backend,
    was: row.state,
    targets: [...pending],
    reason,
  })
}

/**
 * Drops the pending entries and closes the removals that have made no delete call. Their quarantine starts from zero, unless they
 * still need approval. Removals that have called the provider continue; a freeze stops them.
 * @throws LeaseholdError forbidden, not_found, bad_request, plan_not_waiting if nothing can be cancelled any more
 */
export const dropPlan = async (context: EngineContext, actor: Actor, key: string, reason: string): Promise<PlanView> => {
  requireApprover(actor)
  const why = requireReason(reason)
  const { id } = await context.store.read((session) => resolvePlan(session, actor, key))
  const began = await context.store.write(async (tx) => {
    const known = await resolvePlan(tx, actor, id)
    // Sweeps of the account take the same lock to plan.
    await lockScope(tx, known.scope)
    const row = await lockPlan(tx, id)
    if (!row) throw planNotFound(key)
    const untouched = (await untouchedByPlan(tx, row.project)).get(id) ?? []
    const isOver = row.state === 'begun' || row.state === 'dropped'
    if (row.state === 'begun' && row.project === noProject)
      throw new LeaseholdError(
        'plan_not_waiting',
        `plan ${id} has already started; "leasehold hold add TARGET" restores a release that is not deleted yet`,
      )
    if (isOver && untouched.length === 0)
      throw new LeaseholdError('plan_not_waiting', `plan ${id} is ${row.state}, and none of its removals can be cancelled any more`)
    // A plan of an earlier version is the only record that its resources need approval.
    const wait = await loadWait(tx, row, row.project === noProject ? context.limits : orphanLimits(context))
    await saveWait(tx, row, wait)
    await settle(tx, actor, row, [...wait.keys, ...(wait.bound ?? [])], untouched, why)
    return untouched.map((one) => one.id)
  })
  await eachBounded(began, atOnce, async (removal) => {
    try {
      await withdrawRemoval(context, actor, removal, `plan ${id} was dropped: ${why}`)
    } catch (error) {
      // This removal has just called the provider, so it continues.
      if (!(error instanceof LeaseholdError && error.code === 'removal_not_stopped')) throw error
    }
  })
  return getPlan(context, actor, id)
}
