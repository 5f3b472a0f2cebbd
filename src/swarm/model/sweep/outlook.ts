/** When prune starts on a release or on its dropped objects, by the quarantine and the plan that `admit` decided. */
import type { Blocker, Outlook } from '../../../model/explain/forecast.ts'
import { modeBlocks } from '../../../model/swarm/outlook.ts'
import { eligibleAt } from '../../../model/sweep/quarantine.ts'
import type { Admitted, Watched } from './admit.ts'

export const watchedOutlook = (one: Watched, { waiting }: Pick<Admitted, 'waiting'>, graceMs: number, now: number): Outlook => {
  const { unit, quarantine, blockedBy, blockedUntil = null } = one
  const plan = waiting?.entries.includes(one) ? waiting : null
  const needsApproval = plan !== null && (!plan.freesItself || unit.needsPerson !== null)
  const approval: Blocker[] = needsApproval ? [{ kind: 'approval', id: plan.id, what: plan.why, until: null }] : []
  const dueAt = Math.max(now, eligibleAt(quarantine, graceMs), unit.settling?.until ?? now)
  // The limits do not count a held unit, so it may need approval once its hold ends.
  const condition = unit.waitsFor === null && !one.isHeld && (plan === null || needsApproval) ? 'still-undeclared' : 'prune-waits'
  return {
    causes: [{ condition, dueAt, blockedBy: [...modeBlocks(unit), ...approval] }],
    blocks: blockedBy === null ? [] : [{ kind: one.isHeld ? 'hold' : 'freeze', what: blockedBy, until: blockedUntil }],
    next: [],
  }
}
