/** When prune starts on a release or on its dropped objects, by the quarantine and the plan that `admit` decided. */
import type { Admitted, Watched } from '../prune/sweep/admit.ts'
import type { PruneRemoval, Unit } from '../prune/sweep/unit.ts'
import { eligibleAt } from '../sweep/quarantine.ts'
import type { Blocker, Outlook } from './forecast.ts'

const modeBlocks = ({ mode }: Unit): Blocker[] =>
  mode === 'delete' ? [] : [{ kind: 'mode', id: mode, what: 'pruning is off for it', until: null }]

/** While sweeps are blocked or cannot read the Swarm. */
export const pausedOutlook = (unit: Unit, now: number): Outlook => ({
  causes: [{ condition: 'prune-waits', dueAt: now, blockedBy: modeBlocks(unit) }],
  next: [],
})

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

export const removalOutlook = ({ state, body }: PruneRemoval, now: number): Outlook => ({
  causes: [{ condition: 'prune-continues', dueAt: Math.max(now, (state === 'scaled' ? body.until : body.retention?.until) ?? now) }],
  next: [],
})
