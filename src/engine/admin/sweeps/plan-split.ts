/** Splits a waiting plan, so that some of its entries can be approved as a plan of their own. */
import { sha256 } from '../../../lib/sha256.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { bindRefs } from '../../../model/sweep/approval-wait.ts'
import { planId, shortPlanId } from '../../../model/sweep/limits.ts'
import { noProject } from '../../../model/sweep/plans.ts'
import type { PlannedRemoval } from '../../../model/wire/index.ts'
import { planById, type PlanRow } from '../../../store/plans.ts'
import type { Tx } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'
import { dropOutdatedPlans, loadWait, saveWait } from '../../sweep/approval-wait.ts'
import { entriesOf, writeShownPlan } from '../../sweep/approved.ts'
import { orphanLimits } from '../../sweep/load.ts'

const refuse = (plan: PlanRow, why: string): never => {
  throw new LeaseholdError('bad_request', `nothing was approved: plan ${shortPlanId(plan.id)} ${why}`)
}

/** @param key a target, or its cloud id or name if only one entry has that */
const entryNamed = (plan: PlanRow, entries: readonly PlannedRemoval[], key: string): PlannedRemoval => {
  const [entry, other] = entries.filter(({ target, name }) => [target, target.split('/').slice(2).join('/'), name].includes(key))
  const advice = `name a target from "leasehold plans ${shortPlanId(plan.id)}"`
  if (other) refuse(plan, `has several entries named "${key}"; ${advice}`)
  return entry ?? refuse(plan, `has no entry "${key}"; ${advice}`)
}

/**
 * Replaces the plan by one with the chosen entries and one with the rest, which need approval from then on. Both have the plan's creator.
 * The caller has the locks of the scope and the plan.
 * @returns the waiting plan of the chosen entries
 * @throws LeaseholdError bad_request for an unknown target or a Swarm's plan
 */
export const splitPlan = async (tx: Tx, context: EngineContext, plan: PlanRow, keys: readonly string[]): Promise<PlanRow> => {
  if (plan.project === noProject) refuse(plan, 'belongs to a Swarm, and can only be approved whole; put a hold on a release that must stay')
  const entries = entriesOf(plan)
  const chosen = new Set(keys.map((key) => entryNamed(plan, entries, key)))
  const rest = entries.filter((entry) => !chosen.has(entry))
  if (rest.length === 0) return plan
  const save = async (some: readonly PlannedRemoval[], why: string | null): Promise<string> => {
    const id = planId(some, sha256)
    const backend = { project: plan.project, name: plan.backend, provider: plan.provider }
    await writeShownPlan(tx, backend, { id, scope: plan.scope, oursInScope: plan.ours, why, madeBy: plan.made_by }, some)
    return id
  }
  const wait = await loadWait(tx, plan, orphanLimits(context))
  const refs = rest.map(({ ref }) => ref)
  await saveWait(tx, plan, bindRefs(wait, refs))
  await dropOutdatedPlans(tx, plan, ({ id }) => id === plan.id)
  // Without a reason, a plan counts as requested, and lasts in every mode.
  await save(rest, plan.why && `these entries of plan ${shortPlanId(plan.id)} were not approved`)
  const own = entries.filter((entry) => chosen.has(entry))
  return (await planById(tx, await save(own, `these entries were chosen from plan ${shortPlanId(plan.id)}`))) as PlanRow
}
