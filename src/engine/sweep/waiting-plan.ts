/** Records what a sweep leaves waiting for approval, and reports it. */
import { sha256 } from '../../lib/sha256.ts'
import { joinWait, keepsWaiting, type ApprovalWait } from '../../model/sweep/approval-wait.ts'
import type { Tx } from '../../store/store.ts'
import { reportFinding, resolveAbout, systemActor } from '../record.ts'
import { dropOutdatedPlans, planPlace, saveWait } from './approval-wait.ts'
import { entriesOf } from './approved.ts'
import type { Inspected } from './inspected.ts'
import type { SweepWork } from './load.ts'
import { countsIn, refOf, type Planned } from './plan.ts'

/** @param plan null if this sweep may delete nothing */
export const recordWaiting = async (
  tx: Tx,
  work: SweepWork,
  inspected: Inspected,
  plan: Planned | null,
  wait: ApprovalWait,
): Promise<void> => {
  const { scope, inventory, classified } = inspected
  const { project, name } = work.backend
  const place = planPlace(work.backend, scope)
  const waiting = plan?.decision.kind === 'wait' ? plan.decision : null
  const orphans = new Set(classified.flatMap(({ verdict, target }) => (verdict.kind === 'orphan' ? [target] : [])))
  await dropOutdatedPlans(tx, place, (row) => {
    const entries = entriesOf(row)
    if (row.id === waiting?.id || !entries.every(countsIn(work, inventory))) return false
    // A plan that an operator saved has no successor, so it lasts while it can delete anything.
    return (plan !== null && (row.made_by === systemActor || row.why !== null)) || !entries.some(({ target }) => orphans.has(target))
  })
  const target = { type: 'backend', id: `${project}/${name}`, name }
  if (waiting === null) {
    await saveWait(tx, place, wait)
    return resolveAbout(tx, 'backend', [target.id], 'plan-waiting')
  }
  const targets = waiting.entries.map((entry) => entry.target)
  const notified = sha256(JSON.stringify(targets))
  await saveWait(tx, place, { ...(keepsWaiting(waiting) ? joinWait(wait, waiting.entries.map(refOf), work.limits) : wait), notified })
  await reportFinding(tx, {
    code: 'plan-waiting',
    project,
    scope,
    target,
    message: `${waiting.why}, so nothing was deleted; ${waiting.whatToDo}`,
    evidence: { plan: waiting.id, targets },
    wasReported: notified === wait.notified,
  })
}
